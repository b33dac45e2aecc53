package probe

import (
	"errors"
	"slices"
	"strings"

	"holdfast/backend/protocol"
)

// ErrMisdirected is wrapped in the error for a host name that has led to the wrong node.
var ErrMisdirected = errors.New("leads to another node of the group")

// Roster is what the raft log says about the probed node and its group.
type Roster struct {
	NodeID string // the ID that is recorded under the probed address; "" if there is none yet
	Addrs  string // the addresses of all nodes; separated by spaces, so that a Tuning stays comparable
}

// isNeighbor reports whether the node that has answered at addr belongs under another address of the group. That
// happens when a node takes over the IP address that DNS still gives for addr. The leader would otherwise count
// one process as two nodes, and record it under a name that soon leads elsewhere.
//
// A node whose disk has moved to the host at addr announces addr, and is accepted. So is the recorded node,
// whatever it announces, because addr may be an alias.
func (r Roster) isNeighbor(addr string, h protocol.HelloReply) bool {
	recorded := r.NodeID != "" && h.NodeID == r.NodeID
	return !recorded && h.Announced != addr && slices.Contains(strings.Fields(r.Addrs), h.Announced)
}
