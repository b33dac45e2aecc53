package types

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
)

// inScanOrder returns n keys in the order in which SCAN visits them.
func inScanOrder(d *Dict, n int) (keys [][]byte) {
	for i := range n {
		keys = append(keys, fmt.Append(nil, "key", i))
	}
	slices.SortFunc(keys, func(a, b []byte) int { return cmp.Compare(position(d.hash(a)), position(d.hash(b))) })
	return keys
}

func longestChain(d *Dict) (longest int) {
	for _, t := range d.Tables() {
		longest = max(longest, len(t.Chains)-1)
	}
	return longest
}

// A scan may move between a node with a scattered table and one that has only plain tables, as release 0.5.0 does.
func TestScanSeesWhatStaysWhileTablesAreScattered(t *testing.T) {
	a := newTestArena(t)
	keys := inScanOrder(NewDict(a), 20_000)
	rng := rand.New(rand.NewPCG(7, 8))
	states := map[[3]bool]bool{}
	for round := range 60 {
		d, plain := NewDict(a), NewDict(a)
		plain.Expand(256 << rng.IntN(8))
		from := rng.IntN(len(keys) - 1000)
		stay := slices.Concat(keys[from:from+rng.IntN(200)], [][]byte{[]byte("elsewhere")})
		var extra [][]byte
		for _, key := range stay {
			d.Put(key, nil)
			plain.Put(key, nil)
			plain.tables[0].crowded = false
		}
		seen := map[string]bool{}
		for cursor, calls := uint64(0), 0; calls == 0 || cursor != 0; calls++ {
			node := d
			if round%2 == 0 && rng.IntN(3) == 0 {
				node = plain
			}
			states[[3]bool{node.tables[0].scattered, node.tables[1].scattered, node.moved >= 0}] = true
			cursor = node.Scan(cursor, func(e Ref) { seen[string(node.Key(e))] = true })
			if calls > 100_000 {
				t.Fatalf("round %d: the scan does not end", round)
			}
			if calls > 200 {
				continue
			}
			for range rng.IntN(100) {
				switch phase := (calls/50 + round) % 3; {
				case phase == 0:
					extra = append(extra, keys[from+200+len(extra)%800])
					d.Put(extra[len(extra)-1], nil)
				case phase == 1:
					extra = append(extra, fmt.Append(nil, "even", len(extra)))
					d.Put(extra[len(extra)-1], nil)
				case len(extra) > 0:
					d.Delete(extra[0])
					extra = extra[1:]
				}
			}
		}
		for _, key := range stay {
			if !seen[string(key)] {
				t.Fatalf("round %d: %s was not visited", round, key)
			}
		}
		d.Clear()
	}
	if len(states) != 6 {
		t.Errorf("the scans met only these kinds of tables and rehashes: %v", states)
	}
}

// The bounds must hold at every moment of a copy and of a cleanup, not only once the node is idle.
func TestScanOrderKeepsChainsShortAndTablesSmall(t *testing.T) {
	a := newTestArena(t)
	d := NewDict(a)
	keys := inScanOrder(d, 30_000)
	check := func(i int) {
		if i%499 != 0 {
			return
		}
		if n := longestChain(d); n > 50 || d.Overhead() > 80*d.Len()+2000 {
			t.Fatalf("%d entries have a chain of %d, and %d bytes of tables", d.Len(), n, d.Overhead())
		}
	}
	for i, key := range keys {
		d.Put(key, nil)
		check(i)
	}
	for i, key := range keys {
		d.Remove(d.Peek(key))
		check(i)
	}
	if a.Allocated() != 0 {
		t.Errorf("%d bytes are left", a.Allocated())
	}
}

// The background continues a rehash of the keys, but begins none.
func TestLastInsertionBeginsTheScattering(t *testing.T) {
	d := NewDict(newTestArena(t))
	for _, key := range inScanOrder(d, 5000)[:100] {
		d.Put(key, nil)
		d.Rehash(1 << 20)
		if d.tables[0].crowded {
			t.Fatalf("a table of %d entries stays crowded", d.Len())
		}
	}
}

func TestScatteredTableBecomesPlainAgain(t *testing.T) {
	d := NewDict(newTestArena(t))
	crowd := inScanOrder(d, 5000)[:100]
	for _, key := range crowd {
		d.Put(key, nil)
	}
	if !d.scattered() {
		t.Fatal("the table is not scattered")
	}
	for i := 0; d.scattered() && i < 1<<21; i++ { // once in fifty, a resize stays scattered by chance
		d.Put(fmt.Append(nil, i), nil)
	}
	if d.scattered() || d.positions.memory() != 0 {
		t.Errorf("%d evenly spread entries keep %d bytes of positions", d.Len(), d.positions.memory())
	}
}

func TestEntriesMayShareAPosition(t *testing.T) {
	a, err := NewArena(HashKey{}) // every key has the hash 0
	if err != nil {
		t.Fatal(err)
	}
	defer a.Close()
	d := NewDict(a)
	for i := range 100 {
		d.Put(fmt.Append(nil, i), nil)
	}
	for i := range 100 {
		visits := 0
		scanDict(d, 0, 1000, func(Ref) { visits++ })
		if visits != d.Len() || d.Random() == 0 {
			t.Fatalf("%d visits of %d entries", visits, d.Len())
		}
		d.Delete(fmt.Append(nil, i))
	}
}

func TestScatteredDictIsCompactedAndRunsOutOfSpace(t *testing.T) {
	a := newTestArena(t)
	a.limit = 60
	d := NewDict(a)
	keys := inScanOrder(d, 100_000)
	n := slices.IndexFunc(keys, func(key []byte) bool { return d.Insert(key, 0) == 0 })
	if n < 100 || !d.scattered() {
		t.Fatalf("%d entries fit", n)
	}
	for steps := 0; d.Rehash(100); steps++ {
		if steps > n {
			t.Fatal("a rehash without space never reports its end")
		}
	}
	for i, key := range keys[:n] {
		if i%3 != 0 && !d.Delete(key) {
			t.Fatalf("entry %d is missing", i)
		}
	}
	for at := new(CompactCursor); !NewCompactor(a, 100).Dict(d, at, func(_, _ Ref) {}); {
	}
	visits := 0
	scanDict(d, 0, n, func(Ref) { visits++ })
	if visits != (n+2)/3 {
		t.Errorf("%d visits of %d entries", visits, d.Len())
	}
	d.Clear()
	if a.Allocated() != 0 {
		t.Errorf("%d bytes are left", a.Allocated())
	}
}

// A second visit would make the callers of Scan delete or free an entry twice.
func TestScanVisitsOnceAfterScatteringRanOutOfSpace(t *testing.T) {
	d := NewDict(newTestArena(t))
	for _, key := range inScanOrder(d, 5000) {
		if d.Put(key, nil); d.scattered() {
			break
		}
	}
	d.Each(func(e Ref) bool { return d.positions.add(position(d.hash(d.Key(e)))) }) // as a failed movePositions leaves some
	visits := 0
	scanDict(d, 0, 1000, func(Ref) { visits++ })
	if d.tables[0].scattered || visits != d.Len() {
		t.Errorf("%d visits of %d entries", visits, d.Len())
	}
}

// Eviction must find every key, and a draw must not need many more attempts than in a new table.
func TestSamplesAndDrawsAfterACleanup(t *testing.T) {
	for _, order := range []string{"Scan", "Each"} {
		for _, left := range []int{300, 1100, 2500} {
			d := NewDict(newTestArena(t))
			keys := inScanOrder(d, 8000)
			for _, i := range rand.Perm(len(keys)) {
				d.Put(keys[i], nil)
			}
			d.Rehash(1 << 20)
			if order == "Each" {
				keys = nil
				d.Each(func(e Ref) bool {
					keys = append(keys, slices.Clone(d.Key(e)))
					return true
				})
			}
			for _, key := range keys[left:] {
				d.Delete(key)
			}
			d.Rehash(1 << 20)
			hits := map[Ref]int{}
			for range 50 * left {
				visits := 0
				d.Sample(5, func(e Ref) {
					hits[e]++
					visits++
				})
				if visits < 5 {
					t.Fatalf("%s, %d: a sample has %d entries", order, left, visits)
				}
			}
			if lots := drawLots + int(d.tables[0].extraLots); len(hits) != left || lots > 3*drawLots {
				t.Errorf("%s: %d of %d entries were sampled, and draws need %d lots", order, len(hits), left, lots)
			}
		}
	}
}
