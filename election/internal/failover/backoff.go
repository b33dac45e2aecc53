package failover

import (
	"time"

	"holdfast/election/internal/group"
)

// These constants bound the pause between two failovers that replace a slow master.
const (
	firstBackoff = time.Minute
	lastBackoff  = 16 * time.Minute
	calmFor      = 10 * time.Minute // quiet time after which the backoff resets to firstBackoff
)

// backoff enforces a pause between failovers that replace a slow master. The slowness may come from
// the clients' load, which would slow down the next master too. The rules:
//
//  1. The pause after the first failover for slowness is firstBackoff. It doubles with each further
//     failover.
//  2. The pause is committed to the raft log with the failover, so it also applies to the next leader.
//     That leader counts from the entry's timestamp, but never waits longer than the full pause on its
//     own clock.
//  3. If the new master is slow during the pause and recovers by itself, the pause starts again. A load
//     that keeps returning thus causes only one failover, while a master that never recovers is still
//     replaced.
type backoff struct {
	committed group.Backoff
	until     time.Time // when the pause ends, on this leader's clock
	slow      bool      // the master was slow at the previous call of observe
}

// observe updates the end of the pause between failovers. The parameter committed is the pause stored
// in the raft log, and slow says whether the master is slow now. If the master recovers during the
// pause, the pause starts again.
func (b *backoff) observe(committed group.Backoff, slow bool, now time.Time) {
	if !committed.Since.Equal(b.committed.Since) {
		*b = backoff{committed: committed, until: now.Add(committed.For - max(now.Sub(committed.Since), 0))}
	}
	if b.slow && !slow && b.left(now) > 0 {
		b.until = now.Add(committed.For)
	}
	b.slow = slow
}

// left returns the time that remains before a slow master may be replaced again.
func (b *backoff) left(now time.Time) time.Duration { return max(b.until.Sub(now), 0) }

// next returns how long further failovers for slowness must wait if a slow master is replaced now.
func (b *backoff) next(now time.Time) time.Duration {
	if now.Sub(b.until) >= calmFor {
		return firstBackoff
	}
	return min(2*b.committed.For, lastBackoff)
}
