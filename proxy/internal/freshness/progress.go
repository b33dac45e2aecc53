package freshness

import (
	"sync/atomic"

	"holdfast/backend/protocol"
)

// Progress is the latest replication position that a node's process is known to have reached. All event
// loops share it.
type Progress struct {
	RunID string
	at    atomic.Pointer[epochOffset] // the position reached; nil if unknown

	SlowReads atomic.Int32 // number of connections with an unanswered fresh read that may be slow
}

type epochOffset struct {
	epoch  uint64
	offset atomic.Uint64
}

// Advance records that the node has reached p. Older positions are ignored.
func (r *Progress) Advance(p protocol.Position) {
	for {
		was := r.at.Load()
		switch {
		case was != nil && was.epoch > p.Epoch:
			return
		case was != nil && was.epoch == p.Epoch:
			Raise(&was.offset, p.Offset)
			return
		}
		next := &epochOffset{epoch: p.Epoch}
		next.offset.Store(p.Offset)
		if r.at.CompareAndSwap(was, next) {
			return
		}
	}
}

// position returns the newest position; false if nothing is known.
func (r *Progress) position() (p protocol.Position, known bool) {
	at := r.at.Load()
	if at == nil {
		return p, false
	}
	return protocol.Position{Epoch: at.epoch, Offset: at.offset.Load()}, true
}

// Covers reports whether the node is known to have reached the given replication position, and to be in the given
// epoch. An epoch of 0 means that the proxy has no sentinels, and matches any epoch.
func (r *Progress) Covers(need protocol.Position, epoch uint64) bool {
	known, _ := r.position()
	return covers(known, need, epoch)
}

func covers(known, need protocol.Position, epoch uint64) bool {
	if known == (protocol.Position{}) || epoch != 0 && known.Epoch != epoch {
		return false
	}
	return !known.Before(need)
}
