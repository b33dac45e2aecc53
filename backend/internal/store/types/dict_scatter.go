package types

import "math/bits"

// An entry's position is its place in SCAN order: the low 32 bits of its hash, reversed. Cursors are
// positions, so every node and every release must keep this order.
//
// In a plain table, each bucket holds one range of positions, and SCAN needs no index. But a client that
// copies or deletes entries in SCAN order leaves entries with adjacent positions only. In a table that
// is sized for their number, they would share a few long chains.
//
// A Dict that meets such a chain therefore rehashes into a scattered table, which chooses the bucket by
// hashing the position again. Lookups and random draws then work as in any other table, and SCAN reads
// the order from Dict.positions. A later resize returns to a plain table if the positions have evened out.

// fewEntries is the number of entries up to which a table is always plain. Even in one chain they are not
// worth the memory of a positionSet.
const fewEntries = 10

// position converts a hash or a cursor to a position.
func position(h uint64) uint32 { return bits.Reverse32(uint32(h)) }

// cursorAt converts a position to a cursor, which is also the part of a hash that selects a bucket.
func cursorAt(p uint32) uint64 { return uint64(bits.Reverse32(p)) }

// bucketRange returns the positions [from, end) that share a bucket with p in a plain table of the given size.
func bucketRange(p uint32, buckets int) (from uint32, end uint64) {
	width := uint64(1) << 32 >> bits.TrailingZeros(uint(buckets))
	from = p &^ uint32(width-1)
	return from, uint64(from) + width
}

// slot returns the index of the bucket for the hash h in table t.
func (d *Dict) slot(t *table, h uint64) int {
	if t.scattered {
		h = d.a.hashKey.scatter(uint32(h))
	}
	return int(h) & (len(t.buckets) - 1)
}

func (d *Dict) scattered() bool { return d.tables[0].scattered || d.tables[1].scattered }

// checkChain marks table t as crowded if it is plain, and the chain that begins at e is too long.
func (d *Dict) checkChain(t *table, e Ref) {
	for length := 1; e != 0; length++ {
		if length > fewEntries && length > t.chainLimit() {
			t.crowded = !t.scattered
			return
		}
		e = d.at(e).next
	}
}

// chainLimit returns the length of the longest chain that chance explains, which grows with the table's size and load.
func (t *table) chainLimit() int {
	limit := 9 + bits.Len(uint(len(t.buckets)))/3
	if t.used > len(t.buckets) {
		limit += 5
	}
	return limit
}

// needsScattering reports whether the entries would crowd a plain table of the given size.
func (d *Dict) needsScattering(buckets int) (crowded bool) {
	const samples, longChain = 32, 7
	if d.Len() <= fewEntries {
		return false
	}
	if t := &d.tables[0]; !t.scattered {
		return t.crowded
	}
	d.Sample(samples, func(e Ref) {
		from, end := bucketRange(position(d.hash(d.Key(e))), buckets)
		chain := 0
		d.positions.each(from, func(p uint32) bool {
			if uint64(p) >= end {
				return false
			}
			chain++
			return chain < longChain
		})
		crowded = crowded || chain == longChain
	})
	return crowded
}

// movePositions updates d.positions for a chain that is about to move between a plain and a scattered
// table. It returns false if there is no space.
func (d *Dict) movePositions(chain Ref, to *table) bool {
	for e := chain; e != 0; e = d.at(e).next {
		p := position(d.hash(d.Key(e)))
		if !to.scattered {
			d.positions.remove(p)
		} else if !d.positions.add(p) {
			return false
		}
	}
	return true
}

// forgetPosition removes the position of an unlinked entry from d.positions, unless another entry has it too.
func (d *Dict) forgetPosition(e Ref) {
	p := position(d.hash(d.Key(e)))
	shared := false
	d.visitPosition(p, func(Ref) { shared = true })
	if !shared {
		d.positions.remove(p)
	}
}

// visitPosition visits the entries at position p if they are in a scattered table. After movePositions has
// failed, d.positions also has some that are still in a plain one.
func (d *Dict) visitPosition(p uint32, visit func(e Ref)) {
	t, bucket := d.home(cursorAt(p))
	if !t.scattered {
		return
	}
	for e := *bucket; e != 0; e = d.at(e).next {
		if position(d.hash(d.Key(e))) == p {
			visit(e)
		}
	}
}

// scanScattered implements Scan if a table is scattered. During a rehash from or to a plain table, it
// covers the positions of one plain bucket.
func (d *Dict) scanScattered(cursor uint64, visit func(e Ref)) uint64 {
	plain := d.tables[0].buckets
	if d.tables[0].scattered {
		plain = d.tables[1].buckets
	}
	if d.moved < 0 || d.tables[0].scattered == d.tables[1].scattered {
		return d.scanPositions(position(cursor), visit)
	}
	d.visitBucket(plain, cursor, visit)
	_, end := bucketRange(position(cursor), len(plain))
	d.positions.each(position(cursor), func(p uint32) bool {
		if uint64(p) >= end {
			return false
		}
		d.visitPosition(p, visit)
		return true
	})
	return nextCursor(cursor, len(plain))
}

// scanPositions visits the entries of a few positions, and returns the cursor of the next one.
func (d *Dict) scanPositions(from uint32, visit func(e Ref)) (next uint64) {
	left := 5 // enough to spread the cost of finding the first, and half of SCAN's default COUNT
	d.positions.each(from, func(p uint32) bool {
		if left == 0 {
			next = cursorAt(p)
			return false
		}
		left--
		d.visitPosition(p, visit)
		return true
	})
	return next
}
