package election

import (
	"testing"
	"time"

	"holdfast/election/internal/failover"
	"holdfast/election/internal/group"
)

func TestProposedVerdictsCountUntilSettled(t *testing.T) {
	var s shortcuts
	g := &group.Group{Master: group.Master{RunID: "m"}, Verdicts: map[string]group.Verdict{"s1": {RunID: "m", Down: true}}}
	votes := func() int { return s.withVerdicts(g).Votes(func(string) bool { return true }) }
	settled := s.proposeVerdicts(&group.Judge{RunID: "m", Down: map[string]bool{"s2": true}})
	during := votes()
	settled(group.ErrStale)
	if during != 2 || votes() != 1 {
		t.Errorf("%d votes during the proposal, %d after it has failed", during, votes())
	}
}

func TestOnlyNewsIsDelayed(t *testing.T) {
	var s shortcuts
	began := time.Now()
	for _, x := range []struct {
		after    time.Duration
		command  group.Command
		proposed bool
	}{
		{0, &group.See{}, false}, {newsDelay / 2, &group.See{}, false}, {newsDelay, &group.See{}, true},
		{2 * newsDelay, &group.See{}, false}, {2 * newsDelay, &group.Seal{}, true},
	} {
		plan, a := failover.Plan{Actions: []failover.Action{failover.Commit{Command: x.command}}}, &failover.Answers{Committing: true}
		s.delayNews(&plan, a, began.Add(x.after))
		if (len(plan.Actions) == 1) != x.proposed || a.Committing != x.proposed {
			t.Errorf("%T after %v: %v", x.command, x.after, plan.Actions)
		}
	}
}
