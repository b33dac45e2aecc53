package workload

import (
	"math/rand/v2"
	"sync"
	"time"
)

const (
	burstLength = 10 * time.Millisecond
	lullLength  = 5 * time.Second // with lulls, all clients are silent in every second period of this length
)

// pace decides when the clients act.
type pace struct {
	mix     Mix
	stopped chan struct{}

	mu       sync.Mutex
	wake     chan struct{} // closed and replaced by each burst
	burstEnd time.Time
}

func newPace(mix Mix) *pace {
	return &pace{mix: mix, stopped: make(chan struct{}), wake: make(chan struct{})}
}

func (p *pace) stop() { close(p.stopped) }

func (p *pace) burst() {
	p.mu.Lock()
	defer p.mu.Unlock()
	close(p.wake)
	p.wake, p.burstEnd = make(chan struct{}), time.Now().Add(burstLength)
}

// think waits for a client's next action, and reports whether there is one.
func (p *pace) think(r *rand.Rand) bool {
	p.mu.Lock()
	wake, bursting := p.wake, time.Now().Before(p.burstEnd)
	p.mu.Unlock()
	select {
	case <-time.After(p.pause(r, bursting)):
	case <-wake:
		time.Sleep(upTo(r, burstLength/2)) // some requests come before the fault, and some after it
	case <-p.stopped:
	}
	return !isClosed(p.stopped)
}

func (p *pace) pause(r *rand.Rand, bursting bool) time.Duration {
	if bursting || r.IntN(4) == 0 { // stale data shows only just after a write
		return upTo(r, 2*time.Millisecond)
	}
	pause := upTo(r, p.mix.think*8/3)
	if p.mix.has(lulls) && (uint64(time.Now().Add(pause).UnixNano())+p.mix.seed)/uint64(lullLength)%2 == 0 {
		pause += lullLength
	}
	return pause
}

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}
