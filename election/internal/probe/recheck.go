package probe

import (
	"context"
	"errors"
	"time"

	"holdfast/backend/protocol"
)

// recheckPeriod is how often a probe rechecks the identity of a node that rejects it.
const recheckPeriod = time.Second

// errReplaced closes a connection when the node at the address no longer matches the HELLO reply
// received on connecting.
var errReplaced = errors.New("probe: another node is at the address now, or the node has joined a group since this sentinel connected; reconnecting")

// retryLogin periodically repeats a login that the node refused, because the node may receive a new
// password later than this sentinel. Once the login succeeds, it returns errLogin, which makes the
// probe reconnect.
func (p *Probe) retryLogin(ctx context.Context) error {
	if p.authRejected == "" || time.Since(p.rechecked) < recheckPeriod {
		return nil
	}
	p.rechecked = time.Now()
	if err := p.line.Drain(); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, p.tuningInUse.Timeout)
	defer cancel()
	if _, err := p.askHello(ctx, p.conn); err != nil || p.authRejected != "" {
		return err
	}
	return errLogin
}

// recheck handles a node that rejected a probe because it belongs to another group or other sentinels.
// A stale DNS record may have led to that node, and a sentinel that does not know its group ID yet
// cannot detect this when it connects. So recheck dials the address again. If the address no longer
// leads to that node, it returns an error, which makes the probe reconnect.
func (p *Probe) recheck(ctx context.Context) error {
	r := protocol.RefusalOf(p.refusal)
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
