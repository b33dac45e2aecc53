package store

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"testing"

	"holdfast/backend/internal/store/types"
	"holdfast/backend/netio/testkit"
)

// between is a FrozenReader that calls itself wherever a snapshot lets commands run.
type between func()

func (f between) Pace(int) { f() }
func (between) Assist(int) {}

// frozenElements walks a store and counts the elements of its large collections.
func frozenElements(s *Store, meanwhile between) map[string]int {
	all := map[string]int{}
	w, _ := s.StartWalk(func(int, []byte, Value, int64) error { return nil })
	f := w.FreezeLarge(meanwhile, 1<<30)
	for s.Walking() {
		if w.Step(1000); f.Len() == 0 {
			continue
		}
		k := f.First()
		readFrozen(k.Value, func(parts ...any) { all[fmt.Sprintf("%d %s %x", k.DB, k.Key, parts)]++ })
		for !f.ReleaseFirst(100) {
		}
	}
	return all
}

func readFrozen(value types.Frozen, note func(parts ...any)) {
	switch v := value.(type) {
	case *types.FrozenHash:
		v.Each(func(field, value []byte) { note(field, value) })
	case *types.FrozenSet:
		v.Each(func(member []byte) { note(member) })
	case *types.FrozenZSet:
		v.Each(func(member []byte, score float64) { note(member, score) })
	case *types.FrozenList:
		v.EachNode(func(lp types.Listpack) { note(lp) })
	case *types.StreamImage:
		v.EachNode(func(id types.StreamID, lp types.Listpack) { note(id, lp) })
		for _, g := range v.Groups {
			g.EachPending(func(id types.StreamID, consumer []byte, _ int64, _ uint64) { note(g.Name, id, consumer) })
		}
	}
}

// A snapshot reads large values in slices, between which they are changed and compacted.
func TestCompactionLeavesFrozenValuesAlone(t *testing.T) {
	testkit.Long(t)
	for seed := range *compactSeeds {
		s := newTestStore(t)
		c := churn{Rand: rand.New(rand.NewPCG(seed, 2)), s: s, growing: true}
		for range 3000 {
			c.change()
		}
		want := frozenElements(s, func() {})
		c.growing = false
		got := frozenElements(s, func() {
			if c.IntN(4) == 0 {
				c.change()
				s.Compact(100)
			}
		})
		if !maps.Equal(got, want) || len(want) < 10_000 || s.Stats.Compact.Moved < 1000 {
			t.Fatalf("seed %d: read %d elements while %d blocks moved, want the same %d", seed, len(got), s.Stats.Compact.Moved, len(want))
		}
		s.Close()
	}
}
