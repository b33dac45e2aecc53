package status

import (
	"cmp"
	"encoding/json"
	"io"
	"time"

	"holdfast/cmd/internal/view"
	"holdfast/election/verdict"
)

// report is all that status says. The text is printed from it alone, so the JSON lacks nothing. Scripts depend on
// the JSON names, which docs/operations.md lists.
type report struct {
	*verdict.Verdicts // nil without Holdfast's sentinels
	verdict.Digest
	Latency verdict.Latency `json:"latency"` // as in Verdicts, but for every back end

	At      time.Time `json:"at"`
	Healthy bool      `json:"healthy"`
	BackEnd string    `json:"backend"`
	State   string    `json:"state"`
	Error   string    `json:"error,omitempty"` // why State is unknown
	Waits   string    `json:"waits,omitempty"`
	Master  string    `json:"master"`

	Group        string         `json:"group"`
	Epoch        uint64         `json:"epoch"`
	WriteAcks    int            `json:"writeAcks"`
	Degraded     bool           `json:"degraded"`
	LastFailover *view.Failover `json:"lastFailover,omitempty"`

	Nodes     []nodeRow     `json:"nodes"`
	Sentinels []sentinelRow `json:"sentinels"`
	Proxies   []proxyRow    `json:"proxies"`
	Shards    []view.Shard  `json:"shards,omitempty"` // as the first proxy that is up sees them
	Notes     notes         `json:"notes"`
}

// newReport returns a report that knows only some findings. Its lists are empty, because a script cannot iterate over null.
func newReport(found findings) *report {
	return &report{
		Digest: verdict.NewDigest(found, time.Now()), At: time.Now().UTC(), BackEnd: unknownBackEnd, State: "unknown",
		Nodes: []nodeRow{}, Sentinels: []sentinelRow{}, Proxies: []proxyRow{}, Notes: notes{},
	}
}

// write prints r in the form that o selects.
func (r *report) write(w io.Writer, o Options) error {
	switch {
	case o.JSON:
		return json.NewEncoder(w).Encode(r)
	case r.Verdicts != nil:
		printGroup(w, r, o.Terminal)
	default:
		printEndpoint(w, r)
	}
	return nil
}

// reportFailure returns err, which has kept status from asking any component. A script also gets it as JSON.
func reportFailure(w io.Writer, o Options, err error) error {
	if !o.JSON {
		return err
	}
	r := newReport(nil)
	r.Error = err.Error()
	return cmp.Or(r.write(w, o), err)
}
