package protocol

// The kinds of conditions about the nodes' copies of the data. The first two are kinds of Event too.
const (
	KindCopiesDiffer      = "copies"
	KindOwnChanges        = "own-changes"
	KindComparisonOverdue = "comparison-overdue"
)

// Comparison is the reply to HOLDFAST COMPARE with a ticket, as JSON.
type Comparison struct {
	Progress string `json:"progress,omitempty"` // empty once the comparison has ended
	Error    string `json:"error,omitempty"`    // why it has no result

	Master    string   `json:"master,omitempty"`
	Equal     []string `json:"equal,omitempty"`     // the replicas that have the master's data
	Differing []string `json:"differing,omitempty"` // those that have other data
	Absent    []string `json:"absent,omitempty"`    // the nodes that took no part
	Advice    string   `json:"advice,omitempty"`    // what follows from a difference

	Keys []DifferingKey `json:"keys,omitempty"` // some of those that the user may read
}

// DifferingKey names a key that is not the same at all nodes. A negative DB stands for the function libraries.
type DifferingKey struct {
	DB   int    `json:"db"`
	Name []byte `json:"name"`
}
