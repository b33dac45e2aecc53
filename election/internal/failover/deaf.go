package failover

import "holdfast/election/internal/group"

// restsOnSilence reports whether the reason for c is that somebody is not heard. A deaf leader (Answers.Deaf) commits no
// such command, because the fault is probably at its own machine. An operator's requests do not pass through here.
func restsOnSilence(g *group.Group, c group.Command) bool {
	unreachable := func(why *group.Stall) bool { return why != nil && why.Kind == group.Unreachable }
	lowers := func(n int) bool { return n < min(g.Holders.N, g.Settings.WriteAcks) }
	switch c := c.(type) {
	case *group.Seal:
		return c.Cause == group.ForODown || c.Fewer > g.Attempt.Fewer || unreachable(c.Stall)
	case *group.Switch:
		return unreachable(c.Stall)
	case *group.Choose:
		return lowers(c.N) && g.Attempt.Cause != group.ForForce
	case *group.Change:
		return lowers(c.N)
	case *group.Forget:
		return true
	}
	return false
}
