package types

import (
	"math"
	"math/bits"
	"math/rand/v2"
)

// Parameters of Dict.Random, which picks an entry from a window of adjacent buckets.
const (
	drawWidth    = 16   // maximum number of adjacent buckets (the window) that Random examines in one attempt
	drawExpected = 12   // average number of entries that the window is sized to contain
	drawLots     = 32   // Random picks among this many entries of a window, plus table.extraLots
	drawAttempts = 1000 // a draw needs 3 to 8 attempts on average
)

// Random returns a uniformly random entry, or 0 if the Dict is empty. It uses rejection sampling: it
// picks a random window of buckets, sized for the load factor, and a random index (the lot), and
// retries if the window has no entry with that index. Without the retry, entries with few neighbours
// would be favoured. If the last lot hits, a window may hold more entries than there are lots, so
// their number grows.
func (d *Dict) Random() Ref {
	n := d.Len()
	if n == 0 {
		return 0
	}
	d.step()
	t := &d.tables[0]
	small, large := t.buckets[max(d.moved, 0):], d.tables[1].buckets
	slots := len(small) + len(large)
	width := min(max(slots*drawExpected/n, 1), slots, drawWidth)
	lots := drawLots + int(t.extraLots)
	for range drawAttempts {
		from, rest := bits.Mul64(rand.Uint64(), uint64(slots))
		lot, _ := bits.Mul64(rest, uint64(lots))
		e := d.draw(small, large, int(from), width, int(lot))
		if e == 0 {
			continue
		}
		if int(lot) == lots-1 {
			t.extraLots = uint16(min(lots+lots/4-drawLots, math.MaxUint16))
		}
		return e
	}
	return d.nth(rand.IntN(n))
}

// nth returns entry number i in the order of Each, counting from 0.
func (d *Dict) nth(i int) (found Ref) {
	d.Each(func(e Ref) bool {
		found = e
		i--
		return i >= 0
	})
	return found
}

// Search returns the first entry that satisfies wanted, starting at a random position, or 0 if there is
// none. It is for callers whose draws have failed because nearly all entries have expired. wanted must
// not make changes.
func (d *Dict) Search(wanted func(e Ref) bool) (found Ref) {
	visit := func(e Ref) {
		if wanted(e) {
			found = e
		}
	}
	for cursor, ends := rand.Uint64(), 0; found == 0 && ends < 2; {
		cursor = d.Scan(cursor, visit)
		if cursor == 0 {
			ends++
		}
	}
	return found
}

// draw returns the entry with index lot among the entries in the buckets [from, from+width), or 0 if
// there are too few entries. The arrays small and large are treated as one circular array of buckets.
// The first entries of all buckets are counted before the rest of their collision chains. So usually
// only the bucket arrays are read, and any further memory reads are independent of each other.
func (d *Dict) draw(small, large []Ref, from, width, lot int) Ref {
	var chains [drawWidth]Ref
	n := 0
	for i := from; width > 0; width-- {
		e := bucketOf(small, large, i)
		chains[n%drawWidth] = e
		if e != 0 {
			n++
		}
		if i++; i == len(small)+len(large) {
			i = 0
		}
	}
	if lot < n {
		return chains[lot]
	}
	lot -= n
	for i, e := range chains[:n] {
		chains[i] = d.at(e).next
	}
	for _, e := range chains[:n] {
		for ; e != 0; e = d.at(e).next {
			if lot == 0 {
				return e
			}
			lot--
		}
	}
	return 0
}

// bucketOf returns bucket i of the concatenation of the two bucket arrays.
func bucketOf(small, large []Ref, i int) Ref {
	if i < len(small) {
		return small[i]
	}
	return large[i-len(small)]
}

// Sample calls visit for at least n entries, or as many as the Dict has. It takes the whole chains of
// adjacent buckets from a random position. These are not independent draws, but are good enough for
// statistics and much cheaper. If the buckets there are empty, it draws the rest with Random. An entry
// may be visited twice. visit must not make changes.
func (d *Dict) Sample(n int, visit func(e Ref)) {
	n = min(n, d.Len())
	if n == 0 {
		return
	}
	d.step()
	small, large := d.tables[0].buckets[max(d.moved, 0):], d.tables[1].buckets
	total := len(small) + len(large)
	i := rand.IntN(total)
	for steps := n * 10; n > 0 && steps > 0; steps-- {
		for e := bucketOf(small, large, i); e != 0; e = d.at(e).next {
			visit(e)
			n--
		}
		if i++; i == total {
			i = 0
		}
	}
	for ; n > 0; n-- {
		visit(d.Random())
	}
}
