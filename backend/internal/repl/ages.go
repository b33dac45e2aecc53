package repl

import (
	"sort"
	"sync"
	"time"
)

// Ages records when a stream reached its recent offsets, so that a replica's lag can be expressed in
// seconds. The owner samples the end of the stream at a regular interval, which sets the precision. It
// is safe for concurrent use.
type Ages struct {
	mu    sync.Mutex
	noted []mark // samples, in increasing order of both offset and time
}

type mark struct {
	offset uint64
	at     time.Time
}

// marksKept is the number of samples kept. A longer lag is reported as the age of the oldest sample.
const marksKept = 600

// Note records a sample: the stream had reached the given offset at the given time.
func (a *Ages) Note(offset uint64, now time.Time) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if n := len(a.noted); n > 0 {
		switch last := a.noted[n-1].offset; {
		case offset == last:
			return
		case offset < last: // the node's data was replaced
			a.noted = a.noted[:0]
		case n == marksKept:
			a.noted = a.noted[:copy(a.noted, a.noted[1:])]
		}
	}
	a.noted = append(a.noted, mark{offset, now})
}

// Age returns how long ago the replication stream grew past the given offset, or 0 if it has not done
// so yet.
func (a *Ages) Age(offset uint64, now time.Time) time.Duration {
	a.mu.Lock()
	defer a.mu.Unlock()
	i := sort.Search(len(a.noted), func(i int) bool { return a.noted[i].offset > offset })
	if i == len(a.noted) {
		return 0
	}
	return max(0, now.Sub(a.noted[i].at))
}
