package floating

import (
	"maps"
	"sync"
	"time"

	"holdfast/election/topology"
)

// outsideView holds what the sentinels have lately found out about this machine and the holder. It is safe for
// concurrent use.
type outsideView struct {
	mu        sync.Mutex
	found     map[topology.FloatingPort]time.Time // when a sentinel last reported that state of a port
	doubtedAt time.Time                           // when a sentinel last said that the holder fails
}

// findingLasts is short, because each reply repeats a sentinel's findings, and an old PortOpen delays a move.
const findingLasts = calmInterval * 3 / 2

func (o *outsideView) hear(r topology.FloatingReply, now time.Time) {
	o.mu.Lock()
	defer o.mu.Unlock()
	maps.DeleteFunc(o.found, func(_ topology.FloatingPort, at time.Time) bool { return now.Sub(at) > findingLasts })
	for _, p := range r.Ports {
		o.found[p] = now
	}
	if r.HolderFails {
		o.doubtedAt = now
	}
}

func (o *outsideView) doubtsHolder(now time.Time) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return now.Sub(o.doubtedAt) < callTimeout
}

// port returns the best state in which any sentinel finds a port: one that fails alone has a fault of its own. A port
// that clients keep entering is not silent, but at worst crowded, and the crowd would follow the address.
func (o *outsideView) port(number uint16, entered bool) topology.FloatingPort {
	o.mu.Lock()
	defer o.mu.Unlock()
	best := topology.FloatingPort{Number: number}
	for p := range o.found {
		if p.Number == number && !(entered && p.State == topology.PortSilent) {
			best.State = max(best.State, p.State)
		}
	}
	return best
}
