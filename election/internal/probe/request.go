package probe

import (
	"cmp"
	"time"

	"holdfast/backend/protocol"
	"holdfast/election/internal/pipeline"
)

// ping sends PING, and later reports the reply. A Holdfast node is sent the request set by SendInPlaceOfPing instead,
// if there is one. While a ping is open, only news is sent at once. A repetition follows the reply.
func (p *Probe) ping() {
	ask := p.inPlaceOfPing.Load()
	open := p.line.Pings()
	p.pingDue = open > 1 || open == 1 && ask == p.lastAsk
	if p.pingDue {
		return
	}
	p.lastAsk = ask
	if ask == nil || !p.native {
		p.line.Send([]string{"PING"}, p.tuningInUse.Timeout, pipeline.Exchange{IsPing: true, Take: p.takePong})
	} else {
		p.line.Send(ask.Args(p.hello), p.tuningInUse.Timeout, pipeline.Exchange{IsPing: true, Take: p.takeProbe})
	}
}

func (p *Probe) takePong(r pipeline.Reply) error {
	if r.Broken == nil {
		p.refusal = nil
		p.report(Report{Kind: Replied, Text: r.Value.Text, Took: r.Took})
	}
	return r.Broken
}

func (p *Probe) takeProbe(r pipeline.Reply) error {
	if r.Broken != nil {
		return r.Broken
	}
	p.refusal = r.Refused
	report := Report{Kind: Probed, Err: r.Refused, Took: r.Took}
	if r.Refused == nil {
		report.Probe, report.Err = protocol.ParseProbeReply(r.Value)
	}
	if report.Probe != nil {
		report.RunID = report.Probe.RunID
	}
	p.report(report)
	return nil
}

// info sends INFO if the polling interval has passed, and later reports the reply.
func (p *Probe) info() {
	period := cmp.Or(p.tuningInUse.InfoPeriod, infoPeriod)
	if p.infoOften.Load() {
		period = min(period, infoPeriodInTrouble)
	}
	if p.infoOpen || time.Since(p.lastInfo) < period {
		return
	}
	p.lastInfo, p.infoOpen = time.Now(), true
	args := []string{"INFO"}
	if p.native { // Redis takes several sections only from 7.0 on
		args = append(args, "default", "journal")
	}
	p.line.Send(args, p.tuningInUse.Timeout, pipeline.Exchange{Take: func(r pipeline.Reply) error {
		p.infoOpen = false
		if r.Broken == nil && r.Refused == nil {
			p.report(Report{Kind: Informed, Text: r.Value.Text})
		}
		return r.Broken
	}})
}

// request sends one request that was queued by Send, and later reports its outcome.
func (p *Probe) request(q request) {
	p.line.Send(q.r.Args(p.hello), p.tuningInUse.Timeout, pipeline.Exchange{Take: func(r pipeline.Reply) error {
		p.report(Report{Kind: Answered, Token: q.token, Value: r.Value, Err: cmp.Or(r.Broken, r.Refused)})
		return r.Broken
	}})
}
