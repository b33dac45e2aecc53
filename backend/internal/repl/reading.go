package repl

import (
	"context"
	"math"
	"slices"
	"sync/atomic"
	"time"
)

// A replica acknowledges nothing while a client's slow read holds its engine. It sends REPLCONF READING
// instead, many times a second, so that its master can tell it from a replica that is gone.

// readingFor is how long a replica counts as reading after its last REPLCONF READING.
const readingFor = 500 * time.Millisecond

// TellReading asks for a REPLCONF READING to be sent to the master. It does not block.
func (l *Link) TellReading() {
	select {
	case l.reading <- struct{}{}:
	default:
	}
}

// reportReading sends a REPLCONF READING after each TellReading until ctx ends. It does not take
// Link.applyLock, whose holder is waiting for the engine. It ignores errors: the next read reports a
// broken connection.
func (l *Link) reportReading(ctx context.Context, u *upstream) {
	for u.master.KnowsMachines {
		select {
		case <-l.reading:
			_ = u.write([]byte("*2\r\n$8\r\nREPLCONF\r\n$7\r\nREADING\r\n"))
		case <-ctx.Done():
			return
		}
	}
}

// lastReport is the time of the latest REPLCONF READING. It is safe for concurrent use.
type lastReport struct{ at atomic.Pointer[time.Time] }

func (r *lastReport) note() {
	now := time.Now()
	r.at.Store(&now)
}

func (r *lastReport) age() time.Duration {
	if at := r.at.Load(); at != nil {
		return time.Since(*at)
	}
	return math.MaxInt64
}

// noteReading records the replica's REPLCONF READING.
func (f *feed) noteReading() {
	f.reading.note()
	pairs, _ := f.holder.c.Pairs()
	if slices.ContainsFunc(pairs, func(h Holders) bool { return slices.Contains(h.Members, f.hello.Incarnation) }) {
		f.holder.c.reading.note()
	}
}

// SinceReading returns how long ago a member of a write quorum last reported that a slow read delays its
// acknowledgements.
func (c *Confirm) SinceReading() time.Duration { return c.reading.age() }
