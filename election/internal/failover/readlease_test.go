package failover

import (
	"testing"
	"time"

	"holdfast/backend/protocol"
	"holdfast/election/internal/group"
)

// The master a has crashed, and only b has sealed.
func TestReadLeaseLeft(t *testing.T) {
	now := time.Now()
	var g *group.Group
	seal := func(addr, runID string) func(*Answers) {
		return func(a *Answers) { a.node(addr).sealedEpoch, a.node(addr).sealed.RunID = 5, runID }
	}
	for name, c := range map[string]struct {
		learn func(*Answers)
		waits bool
	}{
		"the master refuses connections": {func(a *Answers) { a.Lost("a", true, now) }, true},
		"the master has restarted":       {seal("a", "a2"), true},
		"the master has sealed":          {seal("a", "a"), false},
		"the master has drained":         {func(a *Answers) { a.drained.epoch = 4 }, false},
		"the master is down":             {func(a *Answers) { a.Judged("a", true) }, false},
		"the other replica has sealed":   {seal("c", "c"), false},
		"it was lost a moment ago":       {func(a *Answers) { a.Lost("c", false, now.Add(-2*time.Second)) }, true},
		"it was lost long ago":           {func(a *Answers) { a.Lost("c", false, now.Add(-time.Minute)) }, false},
		"only the leader has lost it":    {func(a *Answers) { g.Nodes["c"] = group.Node{Up: true}; a.Lost("c", false, now.Add(-time.Minute)) }, true},
		"a lease has passed":             {func(a *Answers) { a.phase.at = now.Add(-protocol.MaxReadLease) }, false},
	} {
		var a *Answers
		g, a = sealedGroup(group.Holders{N: 1, Members: []string{"b"}}, []string{"a"}, sealedAs{addr: "b", epoch: 4})
		a.phase.at = now
		c.learn(a)
		if left := (&step{g: g, a: a, now: now}).oldReadsLeft(); left > 0 != c.waits {
			t.Errorf("%s: the leader waits for %v", name, left)
		}
	}
}
