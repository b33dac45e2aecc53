package store

import "math"

// ExpireCycle is one round of the search for expired keys in all databases. Like Redis's
// activeExpireCycle, it checks a small sample of keys at a time, and stays with a database while more
// than Acceptable percent of a sample have expired. The round can be split into steps, between which
// commands may run.
type ExpireCycle struct {
	Sample     int // number of keys to check per sample
	Acceptable int // move to the next database if at most this percentage of a sample has expired

	Looked  int // keys looked at so far
	Expired int // expired keys deleted so far

	done int // databases that are finished
}

// ActiveExpire continues expiry cycle c: it checks about max keys and deletes the expired ones, and it
// deletes up to max expired hash fields. It returns false when the cycle is complete. On a replica it
// deletes nothing, because the master expires keys and fields.
func (s *Store) ActiveExpire(c *ExpireCycle, max int) (more bool) {
	if s.expiry != ExpiryDelete {
		return false
	}
	more = s.activeExpireKeys(c, max)
	return s.activeExpireFields(max) || more
}

func (s *Store) activeExpireKeys(c *ExpireCycle, max int) (more bool) {
	for c.done < len(s.dbs) {
		db := s.dbs[s.sweep%len(s.dbs)]
		n := min(c.Sample, db.ks.ttl.n)
		gone := db.expireSample(n)
		c.Looked += n
		c.Expired += gone
		if gone*100 <= n*c.Acceptable {
			s.sweep++
			c.done++
		}
		if max -= n; max <= 0 {
			return c.done < len(s.dbs)
		}
	}
	return false
}

// ExpireAll deletes every expired key and hash field, and returns the number of expired keys. On a
// replica it does nothing, since the master does that.
func (s *Store) ExpireAll() (gone int) {
	if s.expiry != ExpiryDelete {
		return 0
	}
	for _, db := range s.dbs {
		gone += db.expireSample(db.ks.ttl.n)
	}
	s.activeExpireFields(math.MaxInt)
	return gone
}

// expireSample checks the next n keys in the expiry index, deletes those that have expired, and
// returns how many it deleted.
func (db *DB) expireSample(n int) (gone int) {
	x := &db.ks.ttl
	var left, alive int64
	for range n {
		if x.next >= x.n {
			x.next = 0
		}
		if x.n == 0 {
			break
		}
		e := *x.at(uint32(x.next))
		if db.past(e) {
			db.expireNow(e) // moves another entry into this slot, so x.next must not advance
			gone++
			continue
		}
		left += db.ks.expireOf(e) - db.s.now
		alive++
		x.next++
	}
	if alive > 0 {
		db.ks.averageTTL(left / alive)
	} else if x.n == 0 {
		db.ks.avgTTL = 0
	}
	return gone
}

// averageTTL adds a sample, in ms, to the running average of the keys' time to live. The sample has a
// weight of 1/50, as in Redis.
func (ks *keyspace) averageTTL(ms int64) {
	if ks.avgTTL == 0 {
		ks.avgTTL = ms
	}
	ks.avgTTL += (ms - ks.avgTTL) / 50
}
