package failover

import (
	"testing"
	"time"

	"holdfast/election/internal/group"
)

// The master a is down. The replies of b and c to SEAL have arrived 50 ms ago, and only b is a holder.
func TestOldReadsLeft(t *testing.T) {
	const ms = time.Millisecond
	now := time.Now()
	var g *group.Group
	var a *Answers
	quiet := func(d time.Duration) { a.node("b").sealed.Quiet = d }
	unseal := func() { a.node("c").sealedEpoch = 0 }
	forReads := func() { a.Verified(Lease{For: 300 * ms, until: now.Add(200 * ms), forReads: true}, true) }
	for name, c := range map[string]struct {
		learn func()
		want  time.Duration
	}{
		"the holder does not say":         {func() {}, 250 * ms},
		"it has had input lately":         {func() { quiet(100 * ms) }, 150 * ms},
		"it has long had none":            {func() { quiet(time.Second) }, 0},
		"a replica has not sealed":        {unseal, 550 * ms},
		"that one is a Redis":             {func() { unseal(); a.node("c").plain = true }, 250 * ms},
		"the master has drained":          {func() { unseal(); a.drained.epoch = 4 }, 0},
		"it has sealed":                   {func() { a.node("a").sealedEpoch, a.node("a").sealed.RunID = 5, "a" }, 0},
		"its next process has sealed":     {func() { a.node("a").sealedEpoch, a.node("a").sealed.RunID = 5, "a2" }, 250 * ms},
		"it has exited":                   {func() { a.NoteProcessExit("a", now) }, 0},
		"its read lease may outlive it":   {func() { unseal(); a.NoteProcessExit("a", now.Add(-100*ms)) }, 200 * ms},
		"it needs no acknowledgements":    {func() { g.Holders.N = 0 }, 0},
		"it has a lease for reads":        {func() { quiet(time.Hour); forReads() }, 200 * ms},
		"it may have an earlier leader's": {func() { quiet(time.Hour); a.lease.since = now }, 300 * ms},
		"only if the policy is strict":    {func() { quiet(time.Hour); a.lease.since, g.Settings.Strict = now, false }, 0},
	} {
		g, a = sealedGroup(group.Holders{N: 1, Members: []string{"b"}}, []string{"a"}, sealedAs{addr: "b", epoch: 4}, sealedAs{addr: "c", epoch: 4})
		a.node("b").sealedAt, a.node("c").sealedAt = now.Add(-50*ms), now.Add(-50*ms)
		a.Judged("a", true)
		c.learn()
		if left := (&step{g: g, a: a, now: now}).oldReadsLeft(); left != c.want {
			t.Errorf("%s: the leader waits for %v, want %v", name, left, c.want)
		}
	}
}
