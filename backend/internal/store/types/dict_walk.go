package types

import (
	"math/bits"
	"unsafe"
)

// ScanBuckets is the number of buckets that a command may scan for each entry that it was asked for. That is
// enough for the sparsest table, and limits the cost of a range that a cleanup in SCAN order has emptied.
const ScanBuckets = maxSparsity + 1

// Scan calls visit for the entries of some buckets and returns the next cursor. Cursor 0 starts and
// ends a scan. It gives SCAN's guarantee: an entry that exists throughout the scan is visited at least
// once, and the table may change between calls. The cursor counts with its bits reversed (Pieter
// Noordhuis's dictScan), so that the buckets a bucket splits into, or merges from, are adjacent in the
// order of the walk.
//
// visit may overwrite a value in place and call SetMeta, but must not otherwise change the Dict.
func (d *Dict) Scan(cursor uint64, visit func(e Ref)) uint64 {
	if d.Len() == 0 {
		return 0
	}
	if d.scattered() {
		return d.scanScattered(cursor, visit)
	}
	small, large := d.tables[0].buckets, d.tables[1].buckets
	if len(large) == 0 {
		d.visitBucket(small, cursor, visit)
		return nextCursor(cursor, len(small))
	}
	if len(small) > len(large) {
		small, large = large, small
	}
	d.visitBucket(small, cursor, visit)
	for fixed := uint64(len(small) - 1); ; {
		d.visitBucket(large, cursor, visit)
		cursor = nextCursor(cursor, len(large))
		// Stop when the cursor bits that only the larger table uses have wrapped to 0: all its buckets
		// that correspond to the smaller table's bucket have then been visited.
		if cursor&(uint64(len(large)-1)^fixed) == 0 {
			return cursor
		}
	}
}

func (d *Dict) visitBucket(buckets []Ref, cursor uint64, visit func(e Ref)) {
	for e := buckets[cursor&uint64(len(buckets)-1)]; e != 0; {
		next := d.at(e).next
		visit(e)
		e = next
	}
}

// warmBuckets is the number of buckets that one Warm prefetches: enough to saturate a core's
// outstanding cache misses, while the data still fits in the L1 cache.
const warmBuckets = 64

// cachedBuckets is the size up to which a table that is read again and again stays in the CPU caches.
const cachedBuckets = 1 << 14

// Warm prefetches the entries that a Scan at cursor visits next and returns the number of buckets
// covered. Scanning a table larger than the CPU caches costs several sequential misses per entry;
// prefetching overlaps them, which is several times faster. Warm changes nothing, and does nothing
// during a rehash or in a scattered table.
func (d *Dict) Warm(cursor uint64) (buckets int) {
	b := d.tables[0].buckets
	if len(b) == 0 || d.moved >= 0 || d.scattered() {
		return warmBuckets
	}
	var chains [warmBuckets]Ref
	for i := range chains {
		chains[i] = b[cursor&uint64(len(b)-1)]
		cursor = nextCursor(cursor, len(b))
	}
	d.touch(chains[:])
	return warmBuckets
}

// WarmKeys prefetches the entries of up to warmBuckets keys that are about to be looked up, and returns
// how many keys it covered. The Dict must not be empty.
func (d *Dict) WarmKeys(keys [][]byte) int {
	keys = keys[:min(len(keys), warmBuckets)]
	var buckets [warmBuckets]*Ref
	for i, key := range keys {
		_, buckets[i] = d.home(d.hash(key))
	}
	var chains [warmBuckets]Ref
	for i := range keys { // a loop this short lets all its cache misses overlap
		chains[i] = *buckets[i]
	}
	d.touch(chains[:len(keys)])
	return len(keys)
}

// PeekBatch is the number of keys that PeekAll takes.
const PeekBatch = 64

// PeekAll is like Peek for up to PeekBatch keys. Its short loops let the cache misses overlap.
func (d *Dict) PeekAll(keys [][]byte) (entries [PeekBatch]Ref) {
	if d.Len() == 0 {
		return entries
	}
	var buckets [PeekBatch]*Ref
	var space [PeekBatch]int
	open := space[:len(keys)] // the keys whose chain has more entries to compare
	for i, key := range keys {
		_, buckets[i] = d.home(d.hash(key))
		open[i] = i
	}
	for i := range keys {
		entries[i] = *buckets[i]
	}
	for len(open) > 0 {
		for _, i := range open {
			if e := entries[i]; e != 0 {
				d.warmth += *(*byte)(unsafe.Add(d.a.ptr(e), entryHeader+int(d.at(e).klen)-1))
			}
		}
		left := open[:0]
		for _, i := range open {
			if e := entries[i]; e != 0 && string(d.Key(e)) != string(keys[i]) {
				entries[i], left = d.at(e).next, append(left, i)
			}
		}
		open = left
	}
	return entries
}

// warmFirst prefetches the entries of the first warmBuckets of the given buckets.
func (d *Dict) warmFirst(buckets []Ref) {
	var chains [warmBuckets]Ref
	d.touch(chains[:copy(chains[:], buckets)])
}

// touch loads the entries of the given bucket chains into the CPU cache, by reading the header and the
// last byte of each. The chains advance together, so their cache misses overlap. No branch depends on
// a loaded value, because a misprediction would cancel the loads that follow it.
func (d *Dict) touch(chains []Ref) {
	var sum byte
	for chains = withoutZeros(chains); len(chains) > 0; chains = withoutZeros(chains) {
		for i, e := range chains {
			h := d.at(e)
			sum += *(*byte)(unsafe.Add(unsafe.Pointer(h), entryHeader+int(h.klen)+int(h.vlen)-1))
			chains[i] = h.next
		}
	}
	d.warmth += sum
}

// withoutZeros removes the zeros from refs, in place and without branching on them.
func withoutZeros(refs []Ref) []Ref {
	n := 0
	for _, r := range refs {
		refs[n] = r
		n += int(-uint64(r) >> 63)
	}
	return refs[:n]
}

// nextCursor increments the cursor's low bits in reverse bit order.
func nextCursor(cursor uint64, buckets int) uint64 {
	cursor |= ^uint64(buckets - 1)
	return bits.Reverse64(bits.Reverse64(cursor) + 1)
}

// Each calls visit for every entry until visit returns false. visit may overwrite a value in place and
// call SetMeta, but must not otherwise change the Dict.
func (d *Dict) Each(visit func(e Ref) bool) {
	for t := range d.tables {
		buckets := d.tables[t].buckets
		if t == 0 && d.moved > 0 {
			buckets = buckets[d.moved:] // a rehash has emptied the others
		}
		for i, e := range buckets {
			if i%warmBuckets == 0 && len(buckets) > cachedBuckets {
				d.warmFirst(buckets[i:])
			}
			for e != 0 {
				next := d.at(e).next
				if !visit(e) {
					return
				}
				e = next
			}
		}
	}
}

// TableStats describes one of a dictionary's tables.
type TableStats struct {
	Size   int   // number of buckets
	Used   int   // number of entries
	Chains []int // Chains[n] is the number of buckets with n entries
}

// Tables returns statistics for the hash table, and during a rehash also for the new table. Its cost
// is linear in the number of entries.
func (d *Dict) Tables() []TableStats {
	all := []TableStats{d.describe(0)}
	if d.moved >= 0 {
		all = append(all, d.describe(1))
	}
	return all
}

func (d *Dict) describe(t int) TableStats {
	tb := &d.tables[t]
	s := TableStats{Size: len(tb.buckets), Used: tb.used, Chains: []int{0}}
	for _, e := range tb.buckets {
		n := 0
		for ; e != 0; e = d.at(e).next {
			n++
		}
		for len(s.Chains) <= n {
			s.Chains = append(s.Chains, 0)
		}
		s.Chains[n]++
	}
	return s
}

// ClearStep frees the entries of up to n buckets and reports whether it has finished. Between its first
// call and the last the dictionary may only be cleared further; it is then empty and ready for reuse.
func (d *Dict) ClearStep(n int) bool {
	d.Pause()
	defer d.Resume()
	if d.frozen != nil {
		d.frozen.cleared = true
	}
	if d.expiries != nil && !d.expiries.clearStep(&n) {
		return false
	}
	if d.positions != nil && !d.positions.clearStep(&n) {
		return false
	}
	for t := range d.tables {
		tb := &d.tables[t]
		for len(tb.buckets) > 0 && n > 0 {
			if len(tb.buckets)%warmBuckets == 0 {
				d.warmFirst(tb.buckets[len(tb.buckets)-warmBuckets:])
			}
			last := len(tb.buckets) - 1
			for e := tb.buckets[last]; e != 0; n-- {
				next := d.at(e).next
				d.free(e)
				e = next
			}
			tb.buckets = tb.buckets[:last]
			n--
		}
		if len(tb.buckets) > 0 {
			return false
		}
		d.freeTable(tb)
	}
	d.moved = -1
	return true
}

func refs(a *Arena, r Ref, n int) []Ref {
	return unsafe.Slice((*Ref)(a.ptr(r)), n)
}
