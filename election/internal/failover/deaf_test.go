package failover

import (
	"testing"

	"holdfast/election/internal/group"
)

func TestWhatRestsOnSilence(t *testing.T) {
	g := &group.Group{Holders: group.Holders{N: 2}}
	g.Settings.WriteAcks = 1 // an operator has just lowered it
	unreachable := &group.Stall{Kind: group.Unreachable}
	for c, want := range map[group.Command]bool{
		&group.Seal{Cause: group.ForODown}:                  true,
		&group.Seal{Stall: unreachable}:                     true,
		&group.Seal{Fewer: 1}:                               true,
		&group.Switch{Stall: unreachable}:                   true,
		&group.Choose{N: 0}:                                 true,
		&group.Change{N: 0}:                                 true,
		&group.Forget{}:                                     true,
		&group.Seal{Stall: &group.Stall{Kind: group.Stuck}}: false,
		&group.Switch{}:                                     false,
		&group.Choose{N: 1}:                                 false,
		&group.Change{N: 1}:                                 false,
	} {
		if got := restsOnSilence(g, c); got != want {
			t.Errorf("%T %+v: got %t", c, c, got)
		}
	}
}
