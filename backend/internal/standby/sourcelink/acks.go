package sourcelink

import "sync"

// maxAcks bounds the positions that wait for their confirmation. Beyond it, acknowledgements become coarser.
const maxAcks = 1024

// acks translates the confirmed offset of the group's own stream into an offset of the source's stream.
type acks struct {
	mu      sync.Mutex
	waiting []ack
	source  uint64 // the last result of confirm
}

// ack says that the own stream up to one offset contains the source's stream up to another.
type ack struct{ own, source uint64 }

func (a *acks) add(next ack) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.waiting = append(a.waiting[:min(len(a.waiting), maxAcks-1)], next)
}

// confirm returns the offset of the source that may be acknowledged, given the confirmed offset of the own stream.
func (a *acks) confirm(own uint64) uint64 {
	a.mu.Lock()
	defer a.mu.Unlock()
	for len(a.waiting) > 0 && a.waiting[0].own <= own {
		a.source, a.waiting = a.waiting[0].source, a.waiting[1:]
	}
	return a.source
}
