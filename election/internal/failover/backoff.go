package failover

import (
	"time"

	"holdfast/election/internal/group"
)

// The pause between two failovers for slowness.
const (
	firstBackoff = time.Minute
	lastBackoff  = 16 * time.Minute
	calmFor      = 10 * time.Minute // after a pause; then the next one is firstBackoff again
)

// backoff keeps failovers for slowness apart. Their cause may be the clients' load, which follows the
// master wherever it goes. The rules:
//
//  1. After such a failover the next one waits for firstBackoff, and each further one twice as long.
//  2. The pause is committed with the failover, so it binds the next leader too. That one goes by the
//     time of the entry, but never waits for longer than the pause on its own clock.
//  3. If the new master is slow during the pause and recovers by itself, the pause starts again. So a
//     slow command that is retried costs one failover, and one that never ends is still dealt with.
type backoff struct {
	committed group.Backoff
	until     time.Time // on this leader's clock
	slow      bool      // the master was slow at the last turn
}

// observe takes the committed pause and the master's current state.
func (b *backoff) observe(committed group.Backoff, slow bool, now time.Time) {
	if !committed.Since.Equal(b.committed.Since) {
		*b = backoff{committed: committed, until: now.Add(committed.For - max(now.Sub(committed.Since), 0))}
	}
	if b.slow && !slow && b.left(now) > 0 {
		b.until = now.Add(committed.For)
	}
	b.slow = slow
}

// left returns how long the next failover for slowness has to wait.
func (b *backoff) left(now time.Time) time.Duration { return max(b.until.Sub(now), 0) }

// next returns the pause after a failover that begins now.
func (b *backoff) next(now time.Time) time.Duration {
	if now.Sub(b.until) >= calmFor {
		return firstBackoff
	}
	return min(2*b.committed.For, lastBackoff)
}
