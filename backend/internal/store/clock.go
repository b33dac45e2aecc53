package store

import (
	"math/rand/v2"

	"holdfast/backend/internal/store/types"
)

// Each key has a 24-bit access clock for eviction, as in Redis's evict.c. With LRU it holds the time
// of the last access, in seconds. With LFU it holds a logarithmic access counter and the time of the
// counter's last decay, in minutes.
const (
	lfuInit = 5 // a new key's counter, so that it is not evicted at once
	lfuMax  = 255
)

// LFU reports whether an LFU eviction policy is set. If so, the store tracks how often each key is
// accessed; otherwise it tracks when each key was last accessed.
func (s *Store) LFU() bool { return s.evict.Order == LFU }

func (s *Store) seconds() uint32 { return uint32(s.accessed/1000) & metaClock }
func (s *Store) minutes() uint32 { return uint32(s.accessed/60_000) & 0xffff }

// maxSetBack is how many seconds an access may lie in the future, as it does after a failover to a master whose clock is
// behind. Without this allowance, the keys that were read last would seem the oldest.
const maxSetBack = 24 * 60 * 60

// elapsed returns now-then on a clock that wraps after mask, or 0 if then is ahead of now by at most setBack.
func elapsed(then, now, mask, setBack uint32) uint32 {
	if (then-now)&mask <= setBack {
		return 0
	}
	return (now - then) & mask
}

// newClock returns the initial LRU time, or the initial LFU counter and decay time, for a new key.
func (s *Store) newClock() uint32 {
	if s.LFU() {
		return s.minutes()<<8 | lfuInit
	}
	return s.seconds()
}

// SetTouch sets whether lookups count as accesses (CLIENT NO-TOUCH), and returns the former setting. By default they do.
func (s *Store) SetTouch(on bool) (was bool) {
	was, s.untouched = !s.untouched, !on
	return was
}

// Touches returns how many lookups have counted as accesses.
func (s *Store) Touches() uint64 { return s.touches }

// Access counts an access to key if it exists. Unlike Touch, it counts no hit or miss, and deletes no expired key.
func (db *DB) Access(key []byte) {
	if e := db.ks.dict.Peek(key); e != 0 {
		db.access(e)
	}
}

// access records an access to entry e for eviction, by updating its LRU time or LFU counter.
func (db *DB) access(e types.Ref) {
	if db.s.untouched {
		return
	}
	db.s.touches++
	meta := db.ks.dict.Meta(e)
	clock := db.s.seconds()
	if db.s.LFU() {
		clock = db.s.minutes()<<8 | uint32(lfuCount(db.s.decayed(meta), db.s.evict.LogFactor))
	}
	if meta&metaClock == clock {
		return
	}
	db.ks.dict.SetMeta(e, meta&^metaClock|clock)
	if f := db.s.Hooks.Accessed; f != nil && db.s.expiry != ExpiryIgnore {
		counter := uint8(0)
		if db.s.LFU() && uint8(clock) > db.s.decayed(meta) {
			counter = uint8(clock)
		}
		f(db.index, db.ks.dict.Key(e), counter)
	}
}

// decayed returns the LFU counter in meta, decremented once for every lfu-decay-time minutes since the
// last access.
func (s *Store) decayed(meta uint32) uint8 {
	if s.evict.DecayTime == 0 {
		return uint8(meta)
	}
	idle := elapsed(meta>>8, s.minutes(), 0xffff, maxSetBack/60)
	return uint8(max(int(meta&0xff)-int(idle)/s.evict.DecayTime, 0))
}

// lfuCount returns the counter after an access. The higher the counter, the less likely it rises.
func lfuCount(n uint8, logFactor int) uint8 {
	if n == lfuMax {
		return n
	}
	if rand.IntN(lfuStep(n, logFactor)) == 0 {
		n++
	}
	return n
}

// lfuStep returns how many accesses it takes on average to raise the counter n.
func lfuStep(n uint8, logFactor int) int { return max(int(n)-lfuInit, 0)*logFactor + 1 }

// Idle returns how many seconds ago key was last accessed, for OBJECT IDLETIME. The result is
// meaningless under an LFU eviction policy.
func (db *DB) Idle(key []byte) (seconds int64, ok bool) {
	e := db.find(key)
	if e == 0 {
		return 0, false
	}
	return int64(min(db.s.idle(db.ks.dict.Meta(e)), maxIdleSeconds)), true
}

// Frequency returns key's logarithmic access counter, for OBJECT FREQ. The result is meaningful only
// under an LFU eviction policy.
func (db *DB) Frequency(key []byte) (n int, ok bool) {
	e := db.find(key)
	if e == 0 {
		return 0, false
	}
	return int(db.s.decayed(db.ks.dict.Meta(e))), true
}

// idle returns the seconds since a key's last access. meta must hold an LRU time, not an LFU counter.
func (s *Store) idle(meta uint32) uint32 { return elapsed(meta, s.seconds(), metaClock, maxSetBack) }

// SetIdle sets the last access of key to the given number of seconds ago (RESTORE IDLETIME).
func (db *DB) SetIdle(key []byte, seconds int64) {
	if e := db.find(key); e != 0 {
		db.ks.setMeta(e, metaClock, (db.s.seconds()-uint32(min(seconds, maxIdleSeconds)))&metaClock)
	}
}

// SetFrequency sets key's access counter, 0 to 255 (RESTORE FREQ).
func (db *DB) SetFrequency(key []byte, n int) {
	if e := db.find(key); e != 0 {
		db.ks.setMeta(e, metaClock, db.s.minutes()<<8|uint32(n&0xff))
	}
}
