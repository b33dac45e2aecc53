package store

import (
	"crypto/sha1"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"strings"
	"testing"

	"holdfast/backend/internal/store/types"
	"holdfast/backend/netio/testkit"
)

var compactSeeds = flag.Uint64("compact.seeds", 2, "random histories in the tests of compaction")

// churn changes a store at random: keys of every type and encoding, and a few large collections.
type churn struct {
	*rand.Rand
	s       *Store
	growing bool
}

func (c *churn) change() {
	db, kind, add := c.s.DB(c.IntN(2)), c.IntN(7), c.growing != (c.IntN(10) == 0)
	key, n := fmt.Append(nil, kind, ":", c.IntN(300)), 1+c.IntN(3)
	switch op := c.IntN(1000); {
	case op < 200:
		key, n = fmt.Append(nil, kind, ":large"), 60
		if op == 0 {
			db.Copy(key, db, b("copy")) // the former copy is freed lazily
		}
	case op < 202:
		c.s.SwapDB(0, 1)
	case op < 204:
		c.s.DB(2).Flush()
	case op < 230:
		db.Move(key, c.s.DB(2), key)
	case op < 400:
		db.SetExpire(key, c.s.Now()+1+c.Int64N(1000))
	case !add:
		db.Delete(key)
	}
	for range n {
		c.edit(db, key, kind, add)
	}
	c.s.Tidy(5)
}

func (c *churn) edit(db *DB, key []byte, kind int, add bool) {
	i := c.IntN(5000)
	element := fmt.Append(nil, i, strings.Repeat("x", i%5*20))
	switch kind {
	case 0:
		if add {
			db.Set(key, element, KeepExpire)
		}
	case 1:
		h, _ := db.MakeHash(key)
		if h.Delete(element); add {
			h.Set(element, make([]byte, c.IntN(70)))
		}
		h.Done(true)
	case 2, 3:
		if kind == 3 {
			element = fmt.Append(nil, i)
		}
		s, _ := db.MakeSet(key, element, 1)
		if s.Remove(element); add {
			s.Add(element)
		}
		s.Done(true)
	case 4:
		z, _ := db.MakeZSet(key, 1, len(element))
		if z.Remove(element); add {
			z.Put(element, float64(c.IntN(3)))
		}
		z.Done(true)
	case 5:
		l, _ := db.MakeList(key)
		if add {
			l.Push(types.Side(i%2 == 0), element)
		} else if l.Len() > 0 {
			l.RemoveRange(i%l.Len(), 1)
		}
		l.Done(true)
	case 6:
		s, _ := db.MakeStream(key)
		c.editStream(&s.Stream, element, add)
		s.Done(add)
	}
}

func (c *churn) editStream(s *types.Stream, value []byte, add bool) {
	group, consumer := fmt.Append(nil, c.IntN(2)), fmt.Append(nil, c.IntN(8))
	s.AddGroup(group, types.StreamID{}, 0)
	g, _ := s.Group(group)
	id := types.StreamID{Ms: s.Info().Last.Ms + 1}
	if !add {
		id.Ms = c.Uint64N(id.Ms)
		s.Delete(id)
		g.Acknowledge(id)
		return
	}
	s.Append(id, [][]byte{b("f"), value})
	g.AddConsumer(consumer, 0)
	owner, _ := g.Consumer(consumer)
	g.Deliver(types.Pending{ID: id, Consumer: owner, Count: 1})
}

// digests has the digest of each key, with what Digest leaves out: the expiry, the backward links of
// trees, and consumer groups.
type digests map[string][DigestSize]byte

func (all digests) put(db int, key []byte, v Value, expire int64) error {
	d := digester{sha: sha1.New()}
	sum, rest := d.entry(key, v, false), fmt.Append(nil, expire)
	switch v.Type {
	case ZSet:
		z := v.ZSet()
		z.Each(0, z.Len(), true, func(m []byte, _ float64) bool { rest = append(rest, m...); return true })
	case Stream:
		s := v.Stream()
		for e := s.Entries(types.StreamID{}, types.MaxStreamID, true); e.Next(); {
			rest = e.ID.Append(rest)
		}
		s.EachGroup(func(g types.Group) bool { rest = appendGroup(rest, g); return true })
	}
	d.mix(&sum, rest)
	all[fmt.Sprint(db, "/", string(key))] = sum
	return nil
}

func appendGroup(text []byte, g types.Group) []byte {
	g.EachConsumer(func(c types.Consumer) bool {
		c.EachPending(types.StreamID{}, func(id types.StreamID) bool {
			p, ok := g.FindPending(id)
			text = fmt.Appendf(id.Append(text), "%s%s%t", g.Name(), c.Name(), ok && p.Consumer == c)
			return true
		})
		return true
	})
	return text
}

func digestsOf(t *testing.T, s *Store) digests {
	all := digests{}
	for _, db := range s.dbs {
		ks := db.ks
		ks.dict.Each(func(e types.Ref) bool {
			if ks.expireOf(e) != 0 {
				if _, slot := ks.trailer(e); *ks.ttl.at(slot) != e {
					t.Fatalf("the index of expiries has lost %s", ks.dict.Key(e))
				}
			}
			return all.put(db.index, ks.dict.Key(e), ks.value(e), ks.expireOf(e)) == nil
		})
	}
	return all
}

func compactWhole(s *Store) (steps int) {
	for s.Tidy(1000) {
	}
	for steps = 1; !s.Compact(100); {
		steps++
	}
	return steps
}

// Two stores get the same changes. One is compacted and walked in between.
func TestCompactionChangesNothing(t *testing.T) {
	testkit.Long(t)
	for seed := range testkit.Histories(*compactSeeds) {
		s, twin := newTestStore(t), newTestStore(t)
		both := []*churn{{Rand: rand.New(rand.NewPCG(seed, 1)), s: s}, {Rand: rand.New(rand.NewPCG(seed, 1)), s: twin}}
		want := digests{}
		for round := range 4 {
			walked := digests{}
			w, _ := s.StartWalk(walked.put)
			for i := 0; i < 6000 || s.Walking(); i++ {
				for _, c := range both {
					c.growing = round%2 == 0
					c.change()
				}
				s.Compact(i % 100)
				w.Step(200)
			}
			if !maps.Equal(walked, want) {
				t.Fatalf("seed %d, round %d: the snapshot differs", seed, round)
			}
			if want = digestsOf(t, twin); !maps.Equal(digestsOf(t, s), want) {
				t.Fatalf("seed %d, round %d: the data differs", seed, round)
			}
		}
		// One pass reaches every block. The first one also frees tables, which leaves new holes.
		before := twin.FragmentedMemory()
		compactWhole(twin)
		compactWhole(twin)
		if after := twin.FragmentedMemory(); before == 0 || after > 0 || s.Stats.Compact.Moved == 0 || !maps.Equal(digestsOf(t, twin), want) {
			t.Errorf("seed %d: %d of %d fragmented bytes are left, or the data differs; %+v", seed, after, before, s.Stats.Compact)
		}
		s.Close()
		twin.Close()
	}
}

func TestScanSurvivesCompaction(t *testing.T) {
	s := newTestStore(t)
	db := s.DB(0)
	for i := range 20_000 {
		db.Set(fmt.Append(nil, i), b("v"), NoExpire)
	}
	for i := range 20_000 {
		if i%10 != 0 {
			db.Delete(fmt.Append(nil, i))
		}
	}
	seen := map[string]bool{}
	for cursor, first := uint64(0), true; first || cursor != 0; first = false {
		cursor = db.Scan(cursor, 10, func(key []byte, _ Type) { seen[string(key)] = true })
		s.Compact(100)
	}
	if len(seen) != 2000 || s.Stats.Compact.Moved < 1000 {
		t.Errorf("%d keys were seen while %d moved", len(seen), s.Stats.Compact.Moved)
	}
}

func TestLargeCollectionsAreCompactedInSteps(t *testing.T) {
	for kind := 1; kind < 7; kind++ {
		c := churn{Rand: rand.New(rand.NewPCG(1, 1)), s: newTestStore(t)}
		c.s.Space().Limits.ListMaxListpackSize, c.s.Space().Limits.StreamNodeMaxEntries = 2, 2
		for range 5000 {
			c.edit(c.s.DB(0), b("key"), kind, true)
		}
		if steps := compactWhole(c.s); steps < 15 {
			t.Errorf("kind %d took %d steps", kind, steps)
		}
	}
}
