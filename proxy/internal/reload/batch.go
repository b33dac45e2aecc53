package reload

import "net"

// BatchID is the ID of the Client message that announces a batch of clients, and of the answer to it. No client has it.
const BatchID = -1

// BatchItem is one message in a batch of clients that must move together. It describes either a client (Member) or a
// connection to the master that clients share (Link), and has the file descriptors attached.
type BatchItem struct {
	Set    Set
	Member *Member
	Link   *Link

	Conns []net.Conn `json:"-"` // the attached connections; set only in the receiving process
}

func (i *BatchItem) connections() int {
	if i.Link != nil {
		return i.Link.NodeQueue.connections()
	}
	return i.Member.Client.connections()
}

// Set identifies, during a reload, one of the old process's sets of node connections.
type Set struct {
	Key
	Place
}

// Place distinguishes the old process's queue sets that have the same user, protocol and database. Loop is the index of
// the event loop, and Stripe is the index among that loop's parallel sets.
type Place struct{ Loop, Stripe int }

// Member is a client in a batch.
type Member struct {
	Client         *Client
	Shared         []Shared
	Redirect       int64 // ID of the client's CLIENT TRACKING REDIRECT target; 0 if none
	RedirectBroken bool
	Replay         []byte // the requests of the open MULTI, to be queued again
}

// Shared describes, for a reload, one subscription that a client has on a connection shared with
// other subscribers. Set identifies the set that owns the connection.
type Shared struct {
	Set  Set
	Kind int // an index of Names
	Name []byte
}

// Link is a connection to a master that clients share.
type Link struct {
	Role      LinkRole
	NodeQueue *NodeQueue `json:"Upstream"` // the name in JSON is that of earlier releases
	Names     Names      // the channels and patterns of a shared subscriber connection
}

// LinkRole is the purpose of a node connection that is passed to the new process in a reload.
type LinkRole int

// The roles of a Link.
const (
	MasterLink LinkRole = iota
	DryRunLink
	BroadcastLink
	IdleLink // an idle dedicated connection in the pool
)
