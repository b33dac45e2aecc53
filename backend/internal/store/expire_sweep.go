package store

import (
	"math"
	"slices"

	"holdfast/backend/internal/store/types"
)

// ActiveExpire examines about limit keys that may have expired and deletes those that have. It also deletes up to limit
// expired hash fields. It reports whether more may have expired. On a replica it deletes nothing, because the master
// expires keys and fields.
func (s *Store) ActiveExpire(limit int) (more bool) {
	if s.expiry != ExpiryDelete {
		return false
	}
	more = s.activeExpireKeys(limit)
	return s.activeExpireFields(limit) || more
}

// ExpireAll deletes every expired key and hash field, and returns the number of expired keys. On a
// replica it does nothing, since the master does that.
func (s *Store) ExpireAll() (gone int) {
	before := s.Stats.Expired
	s.ActiveExpire(math.MaxInt)
	return int(s.Stats.Expired - before)
}

// NextExpiry returns a time in Unix ms before which no key or hash field expires.
func (s *Store) NextExpiry() int64 {
	next := int64(never)
	for _, db := range s.dbs {
		if db.Expires() > 0 {
			next = min(next, db.ks.ttl.earliest)
		}
		if at, e := db.ks.hashes.First(); e != 0 {
			next = min(next, at)
		}
	}
	return next
}

// StaleShare estimates which fraction of the keys with an expiry have expired, but are not deleted yet.
func (s *Store) StaleShare() float64 {
	const samples = 100
	all, stale := 0, 0 // in hundredths of keys
	for _, db := range s.dbs {
		x := &db.ks.ttl
		all += samples * x.n
		if x.n == 0 || x.earliest >= s.now {
			continue
		}
		for range samples {
			if db.past(x.random()) {
				stale += x.n
			}
		}
	}
	return float64(stale) / float64(max(all, 1))
}

// activeExpireKeys is the part of ActiveExpire for keys. The databases take turns, so that a backlog in one does not
// delay the others.
func (s *Store) activeExpireKeys(limit int) (more bool) {
	for range s.dbs {
		s.sweep = (s.sweep + 1) % len(s.dbs)
		for db := s.dbs[s.sweep]; db.ks.ttl.earliest < s.now; {
			if limit -= db.sweep(limit); limit <= 0 {
				return true
			}
		}
	}
	return false
}

// sweep continues a pass over the expiry index that deletes the expired keys. It stops at the end of the pass, or when
// it has examined about limit keys, and returns their number.
//
// A sweep goes from the last block to the first. Entries move only in that direction, so it misses none, and new keys do
// not prolong it.
func (db *DB) sweep(limit int) (examined int) {
	x := &db.ks.ttl
	if x.unswept == 0 {
		x.unswept = len(x.pieces) * ttlPieceBlocks
	}
	for x.unswept > 0 && examined < limit {
		i := (x.unswept - 1) / ttlPieceBlocks
		if x.pieces[i].earliest < db.s.now {
			examined += db.sweepPiece(i, limit-examined)
		} else {
			x.unswept = i * ttlPieceBlocks
		}
	}
	if x.unswept == 0 {
		x.earliest = never
		for _, p := range x.pieces {
			x.earliest = min(x.earliest, p.earliest)
		}
	}
	db.s.Stats.Swept += int64(examined)
	return examined
}

// sweepPiece is like sweep for piece i. The piece is not freed meanwhile, because the slots before it stay in use.
func (db *DB) sweepPiece(i, limit int) (examined int) {
	x := &db.ks.ttl
	p, first := x.piece(i), i*ttlPieceBlocks
	for x.unswept > first && examined < limit {
		x.unswept--
		if block := x.unswept - first; p.earliest[block] < db.s.now {
			used := min(max(x.n-x.unswept*ttlBlockSlots, 0), ttlBlockSlots)
			db.sweepBlock(p.entries[block*ttlBlockSlots:][:used], &p.earliest[block])
			examined += used
		}
	}
	x.pieces[i].earliest = slices.Min(p.earliest[:])
	return examined
}

// sweepBlock deletes the expired entries of a block, and sets its earliest time to that of the others.
func (db *DB) sweepBlock(entries []types.Ref, earliest *int64) {
	var expiries [ttlBlockSlots]int64
	for i, e := range entries { // a loop this short lets its cache misses overlap
		expiries[i], _ = db.ks.trailer(e)
	}
	*earliest = never
	for i, e := range slices.Backward(entries) { // a deletion changes only its own slot and the last of the index
		if expiries[i] < db.s.now {
			db.expireNow(e)
		} else {
			*earliest = min(*earliest, expiries[i])
		}
	}
}
