package failover

import (
	"testing"
	"time"

	"holdfast/election/internal/group"
)

// The last master is a. The node that differs has the best priority, and is chosen if it does not report that.
func TestChoiceAvoidsDataThatDiffers(t *testing.T) {
	type change func(g *group.Group, a *Answers)
	type at map[string]int64
	acks := func(n, wanted int) change {
		return func(g *group.Group, _ *Answers) { g.Holders.N, g.Settings.WriteAcks = n, wanted }
	}
	restart := func(_ *group.Group, a *Answers) {
		for _, n := range a.nodes {
			n.sealed.RunID, n.sealed.Restarted = n.sealed.RunID+"2", true
		}
	}
	loading := func(g *group.Group, a *Answers) { restart(g, a); a.node("c").sealed.Recovering = true }
	equal, behind, masterAhead := at{"b": 9, "c": 9}, at{"b": 9, "c": 8}, at{"a": 10, "b": 8, "c": 9}
	for _, c := range []struct {
		name          string
		offsets       at
		differs, want string
		change        change
	}{
		{"equal", equal, "b", "c", nil},
		{"it alone may have acknowledged a write", behind, "b", "b", nil},
		{"both had to acknowledge", behind, "b", "c", acks(2, 2)},
		{"it is no holder", behind, "b", "c", func(g *group.Group, _ *Answers) { g.Holders.Members = []string{"c"} }},
		{"write-acks 0", equal, "b", "c", acks(0, 0)},
		{"write-acks 0, ahead", behind, "b", "b", acks(0, 0)},
		{"lowered", at{"a": 9, "c": 9}, "a", "c", acks(0, 1)},
		{"lowered, ahead", masterAhead, "a", "a", acks(0, 1)},
		{"the master has unacknowledged writes", masterAhead, "a", "c", nil},
		{"a holder is missing", at{"a": 10, "c": 9}, "a", "a", nil},
		{"the log is a copy", masterAhead, "a", "a", func(_ *group.Group, a *Answers) { a.Restored = true }},
		{"the log lacks holders", masterAhead, "a", "a", func(_ *group.Group, a *Answers) { a.node("a").sealed.Data.Holders = "10:1:d" }},
		{"all have restarted", at{"a": 9, "b": 9, "c": 9}, "b", "a", restart},
		{"the other is loading", equal, "b", "", loading},
		{"new sentinels", equal, "b", "c", func(g *group.Group, _ *Answers) { g.Opened, g.Attempt.Prefer = group.Master{}, "b" }},
		{"both differ", equal, "b", "b", func(_ *group.Group, a *Answers) { a.node("c").sealed.Differs = true }},
		{"the other is down", equal, "b", "b", func(_ *group.Group, a *Answers) { a.node("c").down = true }},
		{"the other stops", equal, "b", "b", func(_ *group.Group, a *Answers) { a.node("c").sealed.Stopping = true }},
		{"the other's disk fails", equal, "b", "b", func(_ *group.Group, a *Answers) { a.node("c").faultSince = time.Unix(1, 0) }},
		{"the switchover's candidate is gone", at{"a": 9, "b": 9}, "b", "b", func(g *group.Group, _ *Answers) { g.Attempt.Prefer = "c" }},
	} {
		t.Run(c.name, func(t *testing.T) {
			var answers []sealedAs
			for addr, offset := range c.offsets {
				answers = append(answers, sealedAs{addr: addr, epoch: 4, offset: offset})
			}
			g, a := sealedGroup(group.Holders{Version: 3, N: 1, Members: []string{"b", "c"}}, []string{"a"}, answers...)
			g.Settings.Strict, g.Nodes[c.differs] = false, group.Node{Addr: c.differs, Priority: 1}
			if c.change != nil {
				c.change(g, a)
			}
			usual, reason := choose(g, a, time.Second)
			if usual == nil || usual.Addr != c.differs {
				t.Fatalf("without the report: %+v %s", usual, reason)
			}
			a.node(c.differs).sealed.Differs = true
			got, reason := choose(g, a, time.Second)
			if got == nil && c.want == "" { // the wait has a limit
				c.want = c.differs
				got, reason = choose(g, a, restartGrace)
			}
			if got == nil || got.Addr != c.want || got.Loss != usual.Loss || got.N != usual.N {
				t.Errorf("got %+v %s, want %q", got, reason, c.want)
			}
		})
	}
}
