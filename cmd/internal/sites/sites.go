// Package sites implements `holdfast follow` and `holdfast promote`.
//
// The groups keep all state, and their masters make all decisions that safety depends on. The commands check what
// they can beforehand, send HOLDFAST SITE, and report what happens. So each may be interrupted and repeated.
package sites

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"strings"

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

// Dial connects to the other side as this machine's node would, and logs in.
func (p *Pair) Dial(ctx context.Context, addr string) (*client.Conn, error) {
	return peer.Connect(ctx, p.Node, addr)
}

// other returns the other side. Its master is found as this machine's node would find it.
func (p *Pair) other(name protocol.SitePeer) *Group {
	return &Group{dialMaster: func(ctx context.Context) (*client.Conn, error) {
		addr, err := peer.Find(ctx, p.Node, name)
		if err != nil {
			return nil, err
		}
		return p.Dial(ctx, addr)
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

// nameOf returns a peer's addresses as `holdfast follow` takes them.
func nameOf(p protocol.SitePeer) string {
	return cmp.Or(strings.Join(p.Addrs, ","), strings.Join(p.Nodes, ","))
}
