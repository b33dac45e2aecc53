package failover

import (
	"testing"
	"time"

	"holdfast/backend/protocol"
	"holdfast/election/internal/group"
)

// Each way in which a master answers probes and serves no write counts toward the reported pause.
func TestStalled(t *testing.T) {
	const long = 7 * time.Second
	now, unreachable := time.Unix(1000, 0), &group.Stall{Kind: group.Unreachable}
	for name, c := range map[string]struct {
		change func(a *Answers, m *node)
		why    *group.Stall
		want   time.Duration
	}{
		"a planned switchover":      {func(_ *Answers, m *node) { m.probe.Vitals.Held = time.Millisecond }, nil, 0},
		"a command":                 {func(_ *Answers, m *node) { m.probe.Vitals.Held = long }, nil, long},
		"a script":                  {func(_ *Answers, m *node) { m.probe.ScriptFor = long }, nil, long},
		"a full disk":               {func(_ *Answers, m *node) { m.probe.Disk.Stops, m.faultSince = true, now.Add(-long) }, nil, long},
		"a disk that is not needed": {func(_ *Answers, m *node) { m.faultSince = now.Add(-long) }, nil, 0},
		"the leader's check":        {func(a *Answers, _ *node) { a.progress.check.outage.For = long }, unreachable, long},
		"a proxy's report": {func(a *Answers, _ *node) {
			a.OutageReported(protocol.Outage{RunID: "run", For: long}, "s1", 1, now)
		}, unreachable, long},
	} {
		g, a := &group.Group{Master: group.Master{Addr: "a", RunID: "run"}}, NewAnswers(1, now)
		a.node("a").probe = &protocol.ProbeReply{SealReply: protocol.SealReply{RunID: "run"}}
		c.change(a, a.node("a"))
		if got := a.Stalled(g, c.why, now); got != c.want {
			t.Errorf("%s: %v, want %v", name, got, c.want)
		}
	}
}
