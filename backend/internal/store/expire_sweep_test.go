package store

import (
	"fmt"
	"math"
	"math/big"
	"math/rand/v2"
	"testing"

	"holdfast/backend/internal/store/types"
	"holdfast/backend/netio/testkit"
)

const dayMs = daySeconds * 1000

// expireDue deletes all that has expired in small steps, and returns how many keys it examined.
func expireDue(t *testing.T, s *Store) (examined int64) {
	t.Helper()
	const limit = 100
	began := s.Stats.Swept
	for more := true; more; {
		before := s.Stats.Swept
		more = s.ActiveExpire(limit)
		if step := s.Stats.Swept - before; step >= limit+ttlBlockSlots {
			t.Fatalf("one step examined %d keys", step)
		}
	}
	return s.Stats.Swept - began
}

// checkExpiries compares what the index says of the keys with the keys themselves. It returns how many have expired.
func checkExpiries(t *testing.T, s *Store) (expired int) {
	t.Helper()
	next := s.NextExpiry()
	for _, db := range s.dbs {
		x, keys, sum := &db.ks.ttl, 0, new(big.Int)
		db.ks.dict.Each(func(e types.Ref) bool {
			if db.ks.expireOf(e) == 0 {
				return true
			}
			expire, slot := db.ks.trailer(e)
			i := int(slot / ttlPieceSlots)
			block, piece := x.piece(i).earliest[slot%ttlPieceSlots/ttlBlockSlots], x.pieces[i].earliest
			if ordered := next <= piece && piece <= block && block <= expire; !ordered || *x.at(slot) != e {
				t.Fatalf("slot %d expires at %d; earliest: %d in its block, %d in its piece, %d in all", slot, expire, block, piece, next)
			}
			keys++
			sum.Add(sum, big.NewInt(expire))
			if expire < s.Now() {
				expired++
			}
			return true
		})
		mean := sum.Div(sum, big.NewInt(int64(max(keys, 1)))).Int64()
		if want := max(mean-s.Now(), 0); db.Expires() != keys || db.AvgTTL() != want {
			t.Fatalf("%d keys with an average TTL of %d, want %d with %d", db.Expires(), db.AvgTTL(), keys, want)
		}
	}
	return expired
}

// Whatever commands do between its steps, a sweep leaves no expired key.
func TestSweepAfterRandomHistories(t *testing.T) {
	for seed := range testkit.Histories(uint64(40)) {
		s, rng := newTestStore(t), rand.New(rand.NewPCG(seed, 3))
		for range 20 {
			names, deleting := 1+rng.IntN(4*ttlPieceSlots), rng.IntN(3) == 0
			lifetimes := []int64{1 + rng.Int64N(50), 1 + rng.Int64N(2000), dayMs, math.MaxInt64 / 2}[:1+rng.IntN(4)]
			for range rng.IntN(6000) {
				db, key := s.DB(rng.IntN(5)/4), fmt.Append(nil, rng.IntN(names))
				if deleting {
					db.Delete(key)
				} else {
					changeExpiry(rng, db, key, s.Now()+lifetimes[rng.IntN(len(lifetimes))])
				}
				if rng.IntN(100) == 0 {
					stepInBackground(rng, s)
				}
			}
			checkExpiries(t, s)
			s.SetNow(s.Now() + rng.Int64N(200))
			expireDue(t, s)
			if left := checkExpiries(t, s); left > 0 || s.NextExpiry() < s.Now() {
				t.Fatalf("seed %d: %d expired keys are left", seed, left)
			}
		}
	}
}

func changeExpiry(rng *rand.Rand, db *DB, key []byte, expire int64) {
	switch rng.IntN(12) {
	case 0:
		db.SetExpire(key, expire)
	case 1:
		db.Persist(key)
	case 2:
		db.Append(key, make([]byte, rng.IntN(100)))
	case 3:
		db.Move(key, db.s.DB(1-db.index), key)
	case 4:
		db.Copy(key, db, fmt.Append(nil, "copy", rng.IntN(100)))
	default:
		db.Set(key, make([]byte, rng.IntN(40)), expire)
	}
}

func stepInBackground(rng *rand.Rand, s *Store) {
	switch rng.IntN(8) {
	case 0:
		s.SwapDB(0, 1)
	case 1:
		s.Compact(1000)
	case 2:
		s.Tidy(100)
	case 3:
		s.SetNow(s.Now() - rng.Int64N(5))
	default:
		s.SetNow(s.Now() + rng.Int64N(10))
		s.ActiveExpire(1 + rng.IntN(50))
	}
}

// The work of a sweep depends on how many lifetimes have ended, and not on the keys that live beside them.
func TestWorkOfSweeps(t *testing.T) {
	const keys, ticks, period = 32_000, 20, 100
	const perTick = 100
	set := func(db *DB, name string, i int, lifetime int64) {
		db.Set(fmt.Append(nil, name, i), b("v"), db.s.Now()+lifetime)
	}
	long := func(int) int64 { return dayMs }
	for _, c := range []struct {
		name     string
		lifetime func(i int) int64
		tick     func(s *Store, n int)
		most     int64 // keys examined in all ticks
	}{
		{"only long lifetimes", long, nil, 0},
		{"a mass expiry", func(int) int64 { return period }, nil, keys},
		{"a short lifetime in every block", func(i int) int64 {
			if i%ttlBlockSlots == 0 {
				return int64(i) * ticks * period / keys
			}
			return dayMs
		}, nil, 2 * keys},
		{"short lifetimes after long ones", long, func(s *Store, n int) {
			for i := range perTick {
				set(s.DB(0), "short", n*perTick+i, 3*period)
			}
		}, 2 * ticks * perTick},
		{"short lifetimes in another database", long, func(s *Store, n int) {
			for i := range perTick {
				set(s.DB(1+n%3), "short", i, period/2)
			}
		}, ticks * perTick},
		{"lifetimes that are cut short", long, func(s *Store, n int) {
			for i := range perTick {
				set(s.DB(0), "key", i*keys/perTick+n, period/2)
			}
		}, ticks * perTick * ttlBlockSlots},
		{"lifetimes that are constantly extended", func(int) int64 { return 10 * period }, func(s *Store, n int) {
			for i := n % 4; i < keys; i += 4 {
				set(s.DB(0), "key", i, 10*period)
			}
		}, 2 * keys},
	} {
		t.Run(c.name, func(t *testing.T) {
			s, examined := newTestStore(t), int64(0)
			for i := range keys {
				set(s.DB(0), "key", i, c.lifetime(i))
			}
			for n := range ticks {
				if c.tick != nil {
					c.tick(s, n)
				}
				s.SetNow(s.Now() + period)
				examined += expireDue(t, s)
			}
			if left := checkExpiries(t, s); left > 0 || examined > c.most {
				t.Errorf("%d expired keys are left; %d keys were examined, want at most %d", left, examined, c.most)
			}
		})
	}
}

func TestBacklogInOneDatabaseDoesNotDelayAnother(t *testing.T) {
	s := newTestStore(t)
	for i := range 3000 {
		s.DB(1).Set(fmt.Append(nil, i), b("v"), s.Now()+1)
	}
	s.DB(3).Set(b("k"), b("v"), s.Now()+2)
	s.SetNow(s.Now() + 3)
	if share := s.StaleShare(); share != 1 {
		t.Errorf("a share of %v has expired, want all", share)
	}
	s.ActiveExpire(100)
	s.ActiveExpire(100)
	if s.DB(3).Len() != 0 {
		t.Error("the key waits for the other database")
	}
}

// After a burst the index is as large as a fresh one, which takes less than 5 bytes for a key.
func TestExpiryIndexShrinks(t *testing.T) {
	const burst = 20 * ttlPieceSlots
	for _, staying := range []int{0, 1, ttlPieceSlots, burst / 2} {
		s := newTestStore(t)
		used, fresh := s.DB(0), s.DB(1)
		for i := range burst {
			used.Set(fmt.Append(nil, "short", i), b("v"), s.Now()+1)
			if i < staying {
				used.Set(fmt.Append(nil, i), b("v"), s.Now()+dayMs)
				fresh.Set(fmt.Append(nil, i), b("v"), s.Now()+dayMs)
			}
		}
		s.SetNow(s.Now() + 2)
		expireDue(t, s)
		s.Tidy(1)
		_, got := used.Overhead()
		_, want := fresh.Overhead()
		if got != want || want > 5*staying+ttlPieceBytes {
			t.Errorf("the index of %d keys takes %d bytes, and a fresh one %d", staying, got, want)
		}
	}
}
