package store

import (
	"math"
	"slices"

	"holdfast/backend/internal/store/types"
)

// Order is the criterion by which Evict chooses a key.
type Order uint8

// The orders of maxmemory-policy.
const (
	LRU    Order = iota // the least recently used key
	LFU                 // the key with the fewest accesses
	TTL                 // the key that expires next
	Random              // any key
)

// Eviction holds the settings of Evict, in Redis's terms.
type Eviction struct {
	Order     Order
	Volatile  bool // Evict deletes only keys that have an expiry
	Samples   int  // maxmemory-samples, at least 1
	LogFactor int  // lfu-log-factor: the higher, the slower counters rise
	DecayTime int  // lfu-decay-time in minutes; 0: counters never fall
}

// DefaultEviction returns Redis's defaults for a server that evicts.
func DefaultEviction() Eviction {
	return Eviction{Order: LRU, Samples: 5, LogFactor: 10, DecayTime: 1}
}

// SetEviction sets the eviction policy, which also decides whether keys record an LRU time or an LFU
// counter. The values recorded for existing keys are not converted; later accesses replace them.
func (s *Store) SetEviction(e Eviction) {
	if e.Order != s.evict.Order || e.Volatile != s.evict.Volatile {
		s.pool.forget() // candidates scored under the old policy cannot be compared with new ones
	}
	s.evict = e
}

// Evict deletes one key, the best candidate among those that it has looked at, and reports it to
// Hooks.Evicted. ok is false if no key may be evicted.
func (s *Store) Evict() (ok bool) {
	db, e := s.victim()
	if e == 0 {
		return false
	}
	s.Stats.Evicted++
	if f := s.Hooks.Evicted; f != nil {
		f(db.index, db.ks.dict.Key(e))
	}
	db.remove(e)
	db.ks.dict.ShrinkBelow(3) // sooner than usual, because empty buckets take the place of keys
	return true
}

// victim chooses the key to evict, as Redis does (evict.c). It samples a few keys of every database,
// keeps the best candidates of all samples so far in a pool, and returns the best candidate that still
// exists.
func (s *Store) victim() (*DB, types.Ref) {
	if s.evict.Order == Random {
		return s.anyVictim()
	}
	// The first sample may be turned away by better candidates that turn out to be gone. That empties the
	// pool, which then accepts the second.
	for range 2 {
		for _, db := range s.dbs {
			db.sample(s.evict.Samples)
		}
		for c, ok := s.pool.take(); ok; c, ok = s.pool.take() {
			db := s.dbs[c.db]
			if e := db.ks.dict.Peek(c.key); e != 0 && db.mayEvict(e) {
				return db, e
			}
		}
	}
	return nil, 0
}

// anyVictim returns a random key. It takes the databases in turn.
func (s *Store) anyVictim() (*DB, types.Ref) {
	for range s.dbs {
		s.pool.turn++
		db := s.dbs[s.pool.turn%len(s.dbs)]
		switch {
		case db.evictable() == 0:
		case s.evict.Volatile:
			return db, db.ks.ttl.random()
		default:
			return db, db.ks.dict.Random()
		}
	}
	return nil, 0
}

// Evictable reports whether Evict would find a key.
func (s *Store) Evictable() bool {
	return slices.ContainsFunc(s.dbs, func(db *DB) bool { return db.evictable() > 0 })
}

// evictable returns how many keys the policy allows to evict.
func (db *DB) evictable() int {
	if db.s.evict.Volatile {
		return db.ks.ttl.n
	}
	return db.ks.dict.Len()
}

func (db *DB) mayEvict(e types.Ref) bool {
	return !db.s.evict.Volatile || db.ks.dict.Meta(e)&metaTTL != 0
}

// sample offers about n random keys to the pool of eviction candidates.
func (db *DB) sample(n int) {
	n = min(n, db.evictable())
	if !db.s.evict.Volatile {
		db.ks.dict.Sample(n, db.offer)
		return
	}
	for range n {
		db.offer(db.ks.ttl.random())
	}
}

func (db *DB) offer(e types.Ref) {
	db.s.pool.offer(db.index, db.ks.dict.Key(e), db.score(e))
}

// score says how suitable an entry is for eviction: the higher, the better.
func (db *DB) score(e types.Ref) uint64 {
	switch meta := db.ks.dict.Meta(e); db.s.evict.Order {
	case LFU:
		return lfuMax - uint64(db.s.decayed(meta))
	case TTL:
		return math.MaxUint64 - uint64(db.ks.expireOf(e))
	default:
		return uint64(db.s.idle(meta))
	}
}

// evictionPool keeps the best candidates for eviction that were sampled, the best one last.
type evictionPool struct {
	best []candidate
	turn int // round-robin counter that selects the database for random eviction
}

type candidate struct {
	score uint64
	db    int
	key   []byte // a copy, because the key may be deleted meanwhile
}

const poolSize = 16

// offer adds a key to the eviction candidates if the pool has room, or if the key's score is higher
// than the lowest score in the pool.
func (p *evictionPool) offer(db int, key []byte, score uint64) {
	at, _ := slices.BinarySearchFunc(p.best, score, func(c candidate, score uint64) int {
		if c.score < score {
			return -1
		}
		return 1
	})
	if at == 0 && len(p.best) == poolSize || p.has(db, key) {
		return
	}
	spare := candidate{}
	switch {
	case len(p.best) == poolSize: // the pool is full: drop the worst candidate and reuse its key buffer
		spare = p.best[0]
		copy(p.best, p.best[1:at])
		at--
	case len(p.best) < cap(p.best):
		p.best = p.best[:len(p.best)+1]
		spare = p.best[len(p.best)-1]
		copy(p.best[at+1:], p.best[at:])
	default:
		p.best = slices.Insert(p.best, at, spare)
	}
	p.best[at] = candidate{score, db, append(spare.key[:0], key...)}
}

func (p *evictionPool) has(db int, key []byte) bool {
	return slices.ContainsFunc(p.best, func(c candidate) bool { return c.db == db && string(c.key) == string(key) })
}

// take removes the best candidate and returns it. Its key is valid until the next offer.
func (p *evictionPool) take() (c candidate, ok bool) {
	if len(p.best) == 0 {
		return c, false
	}
	last := len(p.best) - 1
	c, p.best = p.best[last], p.best[:last]
	return c, true
}

func (p *evictionPool) forget() { p.best = p.best[:0] }
