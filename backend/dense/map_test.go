package dense

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"holdfast/backend/netio/testkit"
)

// model applies each change to a Map and to a Go map.
type model struct {
	*testing.T
	random *rand.Rand
	keys   int // the keys are the numbers below this
	got    Map[int, int]
	want   map[int]int
}

// change puts a random key with the given probability, and deletes it otherwise.
func (m *model) change(puts float64) (key int) {
	key = m.random.IntN(m.keys)
	old, had := m.want[key]
	if value, has := m.got.Lookup(key); value != old || has != had {
		m.Fatalf("Lookup(%d) = %d, %v; want %d, %v", key, value, has, old, had)
	}
	if m.random.Float64() < puts {
		m.want[key] = m.random.Int()
		if m.got.Put(key, m.want[key]) == had {
			m.Fatalf("Put(%d) returns %v", key, had)
		}
	} else {
		delete(m.want, key)
		if value, has := m.got.Take(key); value != old || has != had {
			m.Fatalf("Take(%d) = %d, %v; want %d, %v", key, value, has, old, had)
		}
	}
	if m.got.Len() != len(m.want) {
		m.Fatalf("Len() = %d, want %d", m.got.Len(), len(m.want))
	}
	return key
}

// changeWhileIterating checks that an iteration visits each entry that stays exactly once, and no deleted one.
func (m *model) changeWhileIterating(puts float64, depth int) {
	due := maps.Clone(m.want)
	for key, value := range m.got.All {
		if _, isDue := due[key]; !isDue || value != m.want[key] {
			m.Fatalf("the iteration visits %d with the value %d", key, value)
		}
		delete(due, key)
		changed := m.change(puts)
		if _, stays := m.want[changed]; !stays {
			delete(due, changed)
		}
		if depth > 0 && len(due) == 0 {
			m.changeWhileIterating(puts, depth-1)
		}
	}
	if len(due) > 0 {
		m.Fatalf("the iteration misses %d entries", len(due))
	}
}

func (m *model) compareWithFreshCopy() {
	if got := maps.Collect(m.got.All); !maps.Equal(got, m.want) {
		m.Fatalf("has %v, want %v", got, m.want)
	}
	if got, fresh := m.got.Bytes(), m.got.Clone().Bytes(); fresh > 0 && got > 2*fresh {
		m.Fatalf("%d entries take %d bytes, and %d in a fresh copy", m.got.Len(), got, fresh)
	}
	if m.got.Len() == 0 {
		return
	}
	visited := 0 // by the lookups of all keys
	for key := range m.want {
		for l := *m.got.t.bucket(hashOf(key)); l != end; l = m.got.t.slots.at(l.index()).next {
			visited++
		}
	}
	if visited > 3*m.got.Len()+200 {
		m.Fatalf("the buckets of %d keys have %d entries", m.got.Len(), visited)
	}
}

func TestMapAfterAnyHistory(t *testing.T) {
	for seed := range testkit.Histories[uint64](100) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			random := rand.New(rand.NewPCG(seed, 0))
			m := model{T: t, random: random, keys: 1 + random.IntN(2<<random.IntN(12)), want: map[int]int{}}
			for range 12 {
				puts := []float64{0, 0.02, 0.5, 1}[random.IntN(4)]
				for range random.IntN(5 * m.keys) {
					m.change(puts)
				}
				m.compareWithFreshCopy()
				m.changeWhileIterating(puts, 1)
				m.compareWithFreshCopy()
			}
		})
	}
}

func TestLookupOfBytesDoesNotAllocate(t *testing.T) {
	var m Map[string, int]
	key := []byte(strings.Repeat("k", 100))
	m.Put(string(key), 1)
	if allocations := testing.AllocsPerRun(10, func() { m.Get(View(key)) }); allocations > 0 {
		t.Errorf("%v allocations", allocations)
	}
}

func TestIndexDropsEmptySets(t *testing.T) {
	var x Index[string, int]
	x.Add("a", 1)
	x.Add("a", 2)
	x.Add("b", 1)
	x.Remove("a", 1)
	x.Remove("b", 1)
	x.Remove("c", 1)
	if members := slices.Collect(x.Of("a").All); x.Len() != 1 || !slices.Equal(members, []int{2}) {
		t.Errorf("%d keys, and a has %v", x.Len(), members)
	}
}

func TestReuseDropsLargeSlices(t *testing.T) {
	if s := Reuse(make([]byte, maxReused)); len(s) != 0 || cap(s) != maxReused {
		t.Errorf("a small slice has the length %d and the capacity %d", len(s), cap(s))
	}
	if s := Reuse(make([]int64, 1, maxReused)); s != nil {
		t.Errorf("a large slice keeps the capacity %d", cap(s))
	}
}

// BenchmarkMap compares a Map with a Go map. Each round deletes a key, adds another, and looks up a third.
func BenchmarkMap(b *testing.B) {
	for _, size := range []int{4, 1000, 1_000_000} {
		keys := make([]string, 2*size)
		for i := range keys {
			keys[i] = fmt.Sprint("user:profile:", i)
		}
		run := func(name string, put, remove, get func(string)) {
			b.Run(fmt.Sprint(name, "/", size), func(b *testing.B) {
				for _, key := range keys[:size] {
					put(key)
				}
				for i := 0; b.Loop(); i++ {
					remove(keys[i%len(keys)])
					put(keys[(i+size)%len(keys)])
					get(keys[7*i%len(keys)])
				}
			})
		}
		var ours Map[string, int]
		run("dense", func(k string) { ours.Put(k, 1) }, func(k string) { ours.Delete(k) }, func(k string) { ours.Get(k) })
		builtin := map[string]int{}
		run("builtin", func(k string) { builtin[k] = 1 }, func(k string) { delete(builtin, k) }, func(k string) { _ = builtin[k] })
	}
}
