package probe

import (
	"cmp"
	"context"
	"time"

	"holdfast/backend/protocol"
)

// ping sends PING and reports the reply. A Holdfast node is sent the request set by SendInPlaceOfPing
// instead, if there is one.
func (p *Probe) ping(ctx context.Context) error {
	ask := p.inPlaceOfPing.Load()
	if ask == nil || !p.native {
		v, _, broken := p.do(ctx, []string{"PING"})
		if broken != nil {
			return broken
		}
		p.report(Report{Kind: Replied, Text: v.Text})
		return p.retryLogin(ctx)
	}
	v, refused, broken := p.do(ctx, ask.Args(p.hello))
	if broken != nil {
		return broken
	}
	r := Report{Kind: Probed, Err: refused}
	if refused == nil {
		r.Probe, r.Err = protocol.ParseProbeReply(v)
	}
	if r.Probe != nil {
		r.RunID = r.Probe.RunID
	}
	p.report(r)
	return p.recheck(ctx, refused)
}

// info sends INFO and reports the reply, if the polling interval has passed.
func (p *Probe) info(ctx context.Context) error {
	period := cmp.Or(p.tuningInUse.InfoPeriod, infoPeriod)
	if p.infoOften.Load() {
		period = min(period, infoPeriodInTrouble)
	}
	if time.Since(p.lastInfo) < period {
		return nil
	}
	p.lastInfo = time.Now()
	args := []string{"INFO"}
	if p.native { // Redis takes several sections only from 7.0 on
		args = append(args, "default", "journal")
	}
	v, refused, broken := p.do(ctx, args)
	if broken != nil {
		return broken
	}
	if refused == nil {
		p.report(Report{Kind: Informed, Text: v.Text})
	}
	return nil
}

// request sends one request that was queued by Send, and reports its outcome.
func (p *Probe) request(ctx context.Context, q request) error {
	v, refused, broken := p.do(ctx, q.r.Args(p.hello))
	err := refused
	if broken != nil {
		err = broken
	}
	p.report(Report{Kind: Answered, Token: q.token, Value: v, Err: err})
	return broken
}
