// Package sites implements `holdfast follow` and `holdfast promote`.
//
// The groups keep all state, and their masters make all decisions that safety depends on. The commands learn of a
// refusal beforehand by a dry run, check what no master can see, send HOLDFAST SITE, and report what happens. So each
// may be interrupted and repeated.
package sites

import (
	"context"
	"fmt"
	"io"

	"holdfast/backend/client"
	"holdfast/backend/peer"
	"holdfast/backend/protocol"
	"holdfast/cmd/internal/view"
	"holdfast/conf"
)

// Pair is what a command works on: the operator's group, and the way to its peer.
type Pair struct {
	Own  *Group
	Node *conf.NodeConfig // of this machine, for its source-* settings
	Out  io.Writer

	Survey func() view.Group // asks all nodes and sentinels of the own group
}

// other returns the other side. Its master is found as this machine's node would find it.
func (p *Pair) other(name protocol.SitePeer) *Group {
	return &Group{dialMaster: func(ctx context.Context) (*client.Conn, error) {
		conn, _, err := peer.ConnectMaster(ctx, p.Node, name)
		return conn, err
	}}
}

// PromoteOptions are the flags of `holdfast promote`.
type PromoteOptions struct {
	Force          bool // take writes although the source is not fenced
	NoWayBack      bool // the source need not follow afterwards
	WritersStopped bool // nothing writes to a server that cannot be fenced
	Back           bool // return the writes to the server that follows the group
}

func (p *Pair) say(format string, args ...any) { fmt.Fprintf(p.Out, format+"\n", args...) }
