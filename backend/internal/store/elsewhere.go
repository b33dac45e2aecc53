package store

import (
	"math/rand/v2"

	"holdfast/backend/internal/store/types"
)

// Accesses counts, for eviction, what Hooks.Accessed has reported on another node. It looks up several keys at once,
// so that their cache misses overlap.
type Accesses struct {
	Levels bool // the counters are the other node's current ones, whether or not they have risen

	s        *Store
	ago      int64 // seconds
	db, n    int
	keys     [types.PeekBatch][]byte
	counters [types.PeekBatch]uint8
}

// lfuHorizon is the age in seconds from which an access no longer counts under LFU, where it would count as a new one.
const lfuHorizon = 300

// AccessedElsewhere begins a batch of accesses that happened at the given time, in Unix ms.
func (s *Store) AccessedElsewhere(at int64) Accesses {
	return Accesses{s: s, ago: max(s.accessed/1000-at/1000, 0)}
}

// Add adds an access to the batch. key must stay valid until Flush.
func (a *Accesses) Add(db int, key []byte, counter uint8) {
	if db != a.db || a.n == len(a.keys) {
		a.Flush()
	}
	a.db, a.keys[a.n], a.counters[a.n] = db, key, counter
	a.n++
}

// Flush counts the accesses of the batch. It skips keys and databases that do not exist.
func (a *Accesses) Flush() {
	s, keys := a.s, a.keys[:a.n]
	if a.n = 0; a.db >= len(s.dbs) {
		return
	}
	ks, entries := s.dbs[a.db].ks, s.dbs[a.db].ks.dict.PeekAll(keys)
	for i, e := range entries[:len(keys)] {
		if e == 0 {
			continue
		}
		switch meta := ks.dict.Meta(e); {
		case s.LFU() && a.ago < lfuHorizon:
			ks.setMeta(e, metaClock, s.minutes()<<8|uint32(a.merge(s.decayed(meta), a.counters[i])))
		case !s.LFU() && a.ago < int64(s.idle(meta)):
			ks.setMeta(e, metaClock, (s.seconds()-uint32(a.ago))&metaClock)
		}
	}
}

func (a *Accesses) merge(n, theirs uint8) uint8 {
	if a.Levels {
		return max(lfuCount(n, a.s.evict.LogFactor), theirs)
	}
	return lfuMerge(n, theirs, a.s.evict.LogFactor)
}

// lfuMerge returns the counter n after the accesses that it takes, on average, to raise another node's counter by one
// to theirs. That is n+1 if both counters were equal. If they were not, as after a restart, adding one would be biased.
func lfuMerge(n, theirs uint8, logFactor int) uint8 {
	if theirs == 0 {
		return n
	}
	for accesses := lfuStep(theirs-1, logFactor); accesses > 0 && n < lfuMax; n++ {
		step := lfuStep(n, logFactor)
		if accesses < step && rand.IntN(step) >= accesses {
			break
		}
		accesses -= step
	}
	return n
}
