package probe

import (
	"context"
	"errors"
	"time"

	"holdfast/backend/protocol"
)

// recheckPeriod is how often a probe asks who is at the address of a node that refuses it.
const recheckPeriod = time.Second

// errReplaced ends a connection whose HELLO is out of date.
var errReplaced = errors.New("probe: another node is at the address now, or the node has joined a group")

// recheck returns an error if a node that obeys other sentinels is not what its address leads to any
// more. Sentinels that do not know their group's id yet cannot refuse a stranger, and the connection
// to it would outlast the stale DNS record by which it was made.
func (p *Probe) recheck(ctx context.Context, refused error) error {
	r := protocol.RefusalOf(refused)
	if r != protocol.WrongGroup && r != protocol.OtherSentinels || time.Since(p.rechecked) < recheckPeriod {
		return nil
	}
	p.rechecked = time.Now()
	conn, hello, err := p.dial(ctx, p.opt.Addr)
	if err == nil {
		conn.Close()
	}
	if timedOut(err) || hello != nil && hello.RunID == p.hello.RunID && hello.Group == p.hello.Group {
		return nil
	}
	p.control = ""
	return errReplaced
}
