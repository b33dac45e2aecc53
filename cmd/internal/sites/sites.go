// Package sites implements `holdfast follow` and `holdfast promote`.
//
// The groups keep all state, and their masters make all decisions that safety depends on. The commands check what
// they can beforehand, send HOLDFAST SITE, and report what happens. So each may be interrupted and repeated.
package sites

import (
	"context"
	"fmt"
	"io"

	"holdfast/backend/client"
)

// Pair is what a command works on: the operator's group, and the way to its peer.
type Pair struct {
	Own *Group
	// Dial connects to the other side with this machine's source-* settings, and logs in.
	Dial func(ctx context.Context, addr string) (*client.Conn, error)
	Out  io.Writer
}

// PromoteOptions are the flags of `holdfast promote`.
type PromoteOptions struct {
	Force          bool // take writes although the source is not fenced
	NoWayBack      bool // the source need not follow afterwards
	WritersStopped bool // nothing writes to a server that cannot be fenced
	Back           bool // return the writes to the server that follows the group
}

func (p *Pair) say(format string, args ...any) { fmt.Fprintf(p.Out, format+"\n", args...) }
