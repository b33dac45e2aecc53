package failover

import (
	"strings"
	"testing"
	"time"

	"holdfast/backend/netio/testkit"
	"holdfast/backend/protocol"
	"holdfast/election/internal/group"
)

// attemptsIn counts the attempts that a leader begins within the given time, if every attempt ends with the
// same master. trouble keeps up the cause at each turn, by changing the group or the master's reply.
func attemptsIn(long time.Duration, trouble func(g *group.Group, a *Answers, master *protocol.ProbeReply, now time.Time)) (count int, reason string) {
	g := &group.Group{
		Name: "m", ID: "id", Phase: group.Stable, Epoch: 4, Master: group.Master{Addr: "a", RunID: "a"}, Nodes: map[string]group.Node{},
		Holders: group.Holders{Version: 3, N: 1, Members: []string{"b", "c"}}, LastVersion: 3,
		Settings: group.Settings{Quorum: 1, WriteAcks: 1, DownAfter: time.Second, FailoverTimeout: time.Second},
	}
	began := time.Unix(1000, 0)
	a := NewAnswers(1, began)
	for _, addr := range []string{"a", "b", "c"} {
		g.Nodes[addr] = group.Node{Addr: addr, RunID: addr, Incarnation: addr, Control: addr, Priority: 100, Up: true, Native: true}
		a.Connected(addr, addr, &protocol.HelloReply{RunID: addr})
	}
	for now := began; now.Sub(began) < long; now = now.Add(10 * time.Millisecond) {
		for addr := range g.Nodes {
			p := answerOf(g, addr)
			if p.Promised, p.DataEpoch = g.Epoch, g.Epoch; addr == "a" {
				trouble(g, a, p, now)
			}
			a.Probed(addr, p, nil, now)
		}
		for _, action := range Step(g, a, now).Actions {
			c, _ := action.(Commit)
			switch c := c.Command.(type) {
			case *group.Seal:
				g.Epoch, count, a.recheck = c.Epoch, count+1, recheck{}
			case *group.Explain:
				g.Reason = c.Reason
			}
			a.Committing = false
		}
	}
	return count, g.Reason
}

func TestFailoversWithoutProgressBackOff(t *testing.T) {
	testkit.Long(t)
	reportDown := func(g *group.Group, a *Answers, _ *protocol.ProbeReply, now time.Time) {
		g.Verdicts = map[string]group.Verdict{"s": {RunID: "a", Down: true}}
		a.Heard("s", false, now)
		a.Rechecked("s", "a", true)
	}
	for name, c := range map[string]struct {
		trouble     func(*group.Group, *Answers, *protocol.ProbeReply, time.Time)
		in10s, in5m int
		reason      string
	}{
		"sentinels cannot reach the master": {reportDown, 2, 8, "a failover has not helped"},
		"the master keeps losing its role": {func(_ *group.Group, _ *Answers, p *protocol.ProbeReply, _ time.Time) {
			p.Role = protocol.RoleNone
		}, 8, 81, ""},
		"a node keeps promising higher epochs": {func(g *group.Group, _ *Answers, p *protocol.ProbeReply, _ time.Time) {
			g.Phase, p.Promised = group.Sealing, g.Epoch+1
		}, 8, 81, "tried again after a pause"},
		"every promotion fails": {func(g *group.Group, _ *Answers, _ *protocol.ProbeReply, _ time.Time) {
			g.Phase, g.Next = group.Promoting, &group.Holders{N: 1}
		}, 8, 81, "tried again after a pause"},
	} {
		t.Run(name, func(t *testing.T) {
			if got, reason := attemptsIn(10*time.Second, c.trouble); got != c.in10s || !strings.Contains(reason, c.reason) {
				t.Errorf("%d attempts in 10 s, want %d; the group says %q", got, c.in10s, reason)
			}
			if got, _ := attemptsIn(5*time.Minute, c.trouble); got != c.in5m {
				t.Errorf("%d attempts in 5 minutes, want %d", got, c.in5m)
			}
		})
	}
	t.Run("a master that the leader has lost too is replaced at once", func(t *testing.T) {
		got, _ := attemptsIn(time.Second, func(g *group.Group, a *Answers, p *protocol.ProbeReply, now time.Time) {
			reportDown(g, a, p, now)
			a.Judged("a", true)
		})
		if got != 50 { // one turn asks the sentinels again, and the next one seals
			t.Errorf("%d attempts", got)
		}
	})
}
