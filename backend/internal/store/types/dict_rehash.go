package types

// A Dict grows and shrinks by incremental rehashing, as in Redis's dict.c: each operation moves a few
// buckets to a second table. A new entry goes to the second table only if its bucket has moved. So a lookup searches
// one bucket, and the second table's pages come into use one after the other. Otherwise each of the first thousands of
// operations on a large table would cause a page fault.

// maxSparsity is the number of buckets per entry above which a table shrinks.
const maxSparsity = 4

// removalStep is the number of buckets that each removal moves. A rehash then ends before half of the
// entries are gone, so that a bulk removal cannot leave a few entries in a huge table.
const removalStep = 4

// step moves one bucket of a rehash in progress.
func (d *Dict) step() { d.Rehash(1) }

// Rehash moves up to n buckets of a rehash in progress and reports whether more remain. The node calls
// it from a timer, so that a rehash also finishes on an idle server. If the arena has no space to
// continue, it returns false, so that no caller waits for the rehash.
func (d *Dict) Rehash(n int) (more bool) { return d.moved >= 0 && d.rehash(n) }

// Pause stops rehashing until Resume, so that entries keep their places while
// a caller steps through buckets. Calls nest.
func (d *Dict) Pause() { d.paused++ }

// Resume ends a Pause.
func (d *Dict) Resume() { d.paused-- }

// Expand makes the table ready for n entries, for a loader that knows how many
// will come. It does nothing when entries exist, or when there is no space.
func (d *Dict) Expand(n int) {
	if d.Len() == 0 && d.moved < 0 && n > len(d.tables[0].buckets) {
		if t, ok := d.newTable(bucketsFor(n)); ok {
			d.freeTable(&d.tables[0])
			d.tables[0] = t
		}
	}
}

// makeRoom ensures that a table exists, and starts growing it at a load factor of 1. It fails only if the
// first table cannot be allocated.
func (d *Dict) makeRoom() bool {
	t := &d.tables[0]
	if len(t.buckets) == 0 {
		var ok bool
		*t, ok = d.newTable(minBuckets)
		return ok
	}
	if d.moved < 0 && t.used >= len(t.buckets) && d.mayGrow(bucketsFor(t.used+1)) {
		d.startRehash(bucketsFor(t.used + 1))
	}
	return true
}

// mayGrow reports whether the table may grow to the given number of buckets. Growth must not exceed
// the memory limit of Arena.SetTableLimit unless the load factor is above 1.618, as in Redis (dict.c,
// _dictExpandIfNeeded).
func (d *Dict) mayGrow(buckets int) bool {
	limit, t := d.a.tableLimit, &d.tables[0]
	return limit == 0 || d.a.allocated+int64(buckets)*4 <= limit || t.used*1000 > len(t.buckets)*1618
}

// shrink starts to make the table smaller when it has become sparse.
func (d *Dict) shrink() { d.ShrinkBelow(maxSparsity) }

// ShrinkBelow starts to make the table smaller if it has more than n buckets for each entry, and
// otherwise to scatter it if it is crowded.
func (d *Dict) ShrinkBelow(n int) {
	t := &d.tables[0]
	switch {
	case d.moved >= 0 || d.paused > 0:
	case t.used == 0:
		d.freeTable(t)
	case d.sparserThan(n), t.scattered && t.used <= fewEntries:
		d.startRehash(bucketsFor(t.used))
	case t.crowded:
		d.startRehash(len(t.buckets))
	}
}

// sparserThan reports whether the table could be smaller and has more than n buckets for each entry.
func (d *Dict) sparserThan(n int) bool {
	buckets := len(d.tables[0].buckets)
	return buckets > minBuckets && d.Len()*n < buckets
}

func (d *Dict) startRehash(buckets int) {
	t, ok := d.newTable(buckets)
	if !ok {
		return
	}
	t.scattered = d.needsScattering(buckets)
	if t.scattered && d.positions == nil {
		d.positions = &positionSet{a: d.a}
	}
	d.tables[1] = t
	d.moved = 0
}

// rehash implements Rehash. It visits at most 10*n empty buckets, so that one
// call stays short even in a sparse table.
func (d *Dict) rehash(n int) (more bool) {
	if d.paused > 0 {
		return true
	}
	from, to := &d.tables[0], &d.tables[1]
	joinsChains := len(to.buckets) < len(from.buckets) || from.scattered // growth only splits them
	for empty := n * 10; n > 0 && d.moved < len(from.buckets); d.moved++ {
		if d.moved%warmBuckets == 0 { // in a large table, cache misses dominate the cost of moving entries
			d.warmFirst(from.buckets[d.moved:])
		}
		e := from.buckets[d.moved]
		if e == 0 {
			if empty--; empty == 0 {
				n = 0
			}
			continue
		}
		if from.scattered != to.scattered && !d.movePositions(e, to) {
			return false
		}
		n--
		from.buckets[d.moved] = 0
		for e != 0 {
			en := d.at(e)
			next := en.next
			b := &to.buckets[d.slot(to, d.hash(d.Key(e)))]
			en.next, *b = *b, e
			from.used--
			to.used++
			if joinsChains {
				d.checkChain(to, e)
			}
			e = next
		}
	}
	if d.moved == len(from.buckets) {
		d.freeTable(from)
		*from, *to = *to, table{}
		d.moved = -1
		d.shrink() // entries may have been deleted during the rehash
	}
	return d.moved >= 0
}

func bucketsFor(n int) int {
	b := minBuckets
	for b < n {
		b *= 2
	}
	return b
}

func (d *Dict) newTable(buckets int) (table, bool) {
	r := d.a.AllocZero(buckets * 4)
	if r == 0 {
		return table{}, false
	}
	return table{ref: r, buckets: refs(d.a, r, buckets)}, true
}

func (d *Dict) freeTable(t *table) {
	d.a.Free(t.ref)
	*t = table{}
}
