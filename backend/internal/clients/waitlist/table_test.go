package waitlist

import (
	"math/rand/v2"
	"slices"
	"testing"
)

// mover waits for an element in one of its keys, and moves it to another key, like BLMOVE with several sources.
type mover struct {
	id   int
	from []int
	to   int
}

// lists holds the number of elements of each key, and records whom it serves.
type lists struct {
	lengths [6]int
	served  []int
}

func (l *lists) exists(key int) bool { return l.lengths[key] > 0 }

// run runs the command of m, and returns the key from which it has taken an element.
func (l *lists) run(m *mover) (from int, served bool) {
	i := slices.IndexFunc(m.from, l.exists)
	if i < 0 {
		return 0, false
	}
	l.lengths[m.from[i]]--
	l.lengths[m.to]++
	l.served = append(l.served, m.id)
	return m.from[i], true
}

// reference applies the first three rules in the plainest way.
type reference struct {
	lists
	waiting []*mover
	ready   []int
}

func (r *reference) changed(key int) {
	awaited := slices.ContainsFunc(r.waiting, func(m *mover) bool { return slices.Contains(m.from, key) })
	if awaited && !slices.Contains(r.ready, key) {
		r.ready = append(r.ready, key)
	}
}

func (r *reference) remove(m *mover) {
	r.waiting = slices.DeleteFunc(r.waiting, func(other *mover) bool { return other == m })
}

func (r *reference) serve() {
	for len(r.ready) > 0 {
		key := r.ready[0]
		r.ready = r.ready[1:]
		for _, m := range slices.Clone(r.waiting) {
			if slices.Contains(m.from, key) && r.exists(key) {
				from, _ := r.run(m)
				r.changed(from)
				r.changed(m.to)
				r.remove(m)
			}
		}
	}
}

func TestOrderOfService(t *testing.T) {
	for seed := range uint64(200) {
		var (
			table  Table[int, *mover]
			got    lists
			want   reference
			waits  = map[*mover]*Wait[int, *mover]{}
			random = rand.New(rand.NewPCG(seed, 0))
		)
		key := func() int { return random.IntN(len(got.lengths)) }
		for id := range 200 {
			switch n := random.IntN(10); {
			case n < 7:
				m := &mover{id, []int{key(), key(), key()}[random.IntN(3):], key()}
				if !slices.ContainsFunc(m.from, got.exists) {
					waits[m] = table.Add(m, m.from, false)
					want.waiting = append(want.waiting, m)
				}
			case n == 7 && len(want.waiting) > 0:
				m := want.waiting[random.IntN(len(want.waiting))]
				table.Remove(waits[m])
				want.remove(m)
			default:
				for range random.IntN(12) {
					k, length := key(), random.IntN(4)/3
					got.lengths[k], want.lengths[k] = length, length
					table.Changed(k)
					want.changed(k)
				}
			}
			want.serve()
			table.Serve(got.exists, func(m *mover, _ int) bool {
				if from, served := got.run(m); served {
					table.Changed(from)
					table.Changed(m.to)
					table.Remove(waits[m])
				}
				return true
			})
			if !slices.Equal(got.served, want.served) {
				t.Fatalf("seed %d: serves %v, want %v", seed, got.served, want.served)
			}
		}
	}
}

func TestClientsThatLeaveDuringServiceAreSkipped(t *testing.T) {
	var table Table[string, int]
	var waits []*Wait[string, int]
	for client := range 4 {
		waits = append(waits, table.Add(client, []string{"k"}, client == 1))
	}
	if all, orGone := table.Keys(); all != 1 || orGone != 1 {
		t.Errorf("Keys() = %d, %d", all, orGone)
	}
	var tried []int
	table.Changed("k")
	table.Serve(func(string) bool { return true }, func(client int, _ string) bool {
		tried = append(tried, client)
		table.Remove(waits[client])
		table.Remove(waits[client+1])
		return true
	})
	if all, orGone := table.Keys(); all != 0 || orGone != 0 || !slices.Equal(tried, []int{0, 2}) {
		t.Errorf("has tried %v, and Keys() = %d, %d", tried, all, orGone)
	}
}
