package election

import "time"

const (
	unsteadyFor      = 10 * time.Second
	standBackSeconds = 2
)

// candidacy decides when this sentinel leaves an election to the others: while it is deaf, and after it has won back
// a leadership that it had just lost. A starved leader is the first to know that the post is free, and so would keep
// winning and losing it. A poor leader is better than none, so the others get only standBackSeconds.
type candidacy struct{ lost, regained time.Time }

// note records that this sentinel has begun or ceased to lead.
func (c *candidacy) note(led, leads bool, now time.Time) {
	if led {
		c.lost = now
	}
	if leads && now.Sub(c.lost) < unsteadyFor {
		c.regained = now
	}
}

func (c *candidacy) standsBack(deaf bool, leaderlessSeconds int, now time.Time) bool {
	return (deaf || now.Sub(c.regained) < unsteadyFor) && leaderlessSeconds < standBackSeconds
}
