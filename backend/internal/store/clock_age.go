package store

import "holdfast/backend/internal/store/types"

// A key's LRU time wraps after 194 days, and its LFU time after 45. A key that nobody has used for that long would
// seem to be in use, and others would be evicted in its place. AgeClocks moves such times forward before they wrap.
//
// It leaves out the last day before the wrap, which has the keys that were used just before the clock was set back.
const (
	daySeconds = 24 * 60 * 60
	dayMinutes = 24 * 60

	maxIdleSeconds = 180 * daySeconds // under LRU, all keys that are older count as this old
	maxIdleMinutes = 40 * dayMinutes  // under LFU, the decay of an older key is stored in its counter

	keysPerAgeStep = 1 << 14 // a table has at most about 8 buckets for each key, so a pass takes less than two days
)

// AgeClocks visits a few keys of each database, and keeps their access times from wrapping. Call it every second.
func (s *Store) AgeClocks() {
	for _, db := range s.dbs {
		ks := db.ks
		for left := ks.dict.Len(); left > 0; left -= keysPerAgeStep {
			ks.ageCursor = ks.dict.Scan(ks.ageCursor, func(e types.Ref) {
				if clock, old := s.agedClock(ks.dict.Meta(e)); old {
					ks.setMeta(e, metaClock, clock)
				}
			})
		}
	}
}

// agedClock reports whether the access time in meta is about to wrap, and returns the clock that replaces it.
func (s *Store) agedClock(meta uint32) (clock uint32, old bool) {
	if !s.LFU() {
		idle := s.idle(meta)
		return (s.seconds() - maxIdleSeconds) & metaClock, idle > maxIdleSeconds && idle < metaClock-daySeconds
	}
	idle := int((s.minutes() - meta>>8) & 0xffff)
	uncounted := idle // minutes that have not lowered the counter yet
	if s.evict.DecayTime > 0 {
		uncounted %= s.evict.DecayTime
	}
	since := (s.minutes() - uint32(min(uncounted, maxIdleMinutes))) & 0xffff
	return since<<8 | uint32(s.decayed(meta)), idle > maxIdleMinutes && idle < 0xffff-dayMinutes
}
