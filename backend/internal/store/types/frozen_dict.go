package types

// frozenDict is a point-in-time view of a collection's Dict, which a snapshot reads in arbitrary
// order. Creating the view copies nothing. It only increments Dict.generation, and every entry whose
// meta field holds an older generation then counts as unread. The snapshot scans the Dict for unread
// entries while commands continue to change it. To preserve those entries, the Dict replaces them
// instead of modifying them, and hands them to the frozenDict instead of freeing them.
type frozenDict struct {
	d     *Dict
	pace  Pace
	count int

	cursor  uint64 // cursor for Dict.Scan
	warm    int    // number of buckets after cursor that are prefetched
	passed  int    // number of entries that the scan has passed, including new ones
	found   []Ref  // entries to read next, protected from being changed or freed
	removed Ref    // linked list of entries that were removed from the Dict before being read
	cleared bool   // the Dict is being freed, so the snapshot can no longer scan it
}

// bucketCost is the number of bytes that scanning one bucket counts toward a snapshot's work budget.
const bucketCost = 8

func (d *Dict) freeze(pace Pace) *frozenDict {
	d.generation += generationStep
	d.frozen = &frozenDict{d: d, pace: pace, count: d.Len()}
	return d.frozen
}

func (d *Dict) unread(e Ref) bool {
	return d.frozen != nil && d.at(e).meta&^metaExpires != d.generation
}

// immutable reports whether the Dict entry e must not be modified, because a running snapshot still
// has to read it.
func (d *Dict) immutable(e Ref) bool { return d.frozen != nil && (d.unread(e) || d.a.Shared(e)) }

// free frees an entry that has left the table, unless a snapshot still needs it.
func (d *Dict) free(e Ref) {
	if !d.unread(e) {
		d.a.Free(e)
		return
	}
	d.a.retain(e)
	d.at(e).next, d.frozen.removed = d.frozen.removed, e
}

// Len returns the number of elements.
func (f *frozenDict) Len() int { return f.count }

// Behind reports whether the Dict has grown by more entries than the scan has passed.
func (f *frozenDict) Behind() bool { return f.d.Len()-f.count > f.passed }

func (f *frozenDict) each(visit func(e Ref)) {
	for range f.count {
		for !f.ready() {
			f.search()
			f.pace(bucketCost)
		}
		e := f.found[len(f.found)-1]
		size := f.d.Size(e)
		visit(e)
		f.drop()
		f.pace(size)
	}
}

// ready reports whether the snapshot has an entry to read in f.found. If f.found is empty, ready first
// moves an entry there from f.removed, the deleted entries that were kept for the snapshot. These are
// read before the table is scanned further, because they can be freed afterward.
func (f *frozenDict) ready() bool {
	if e := f.removed; e != 0 && len(f.found) == 0 {
		f.found, f.removed = append(f.found, e), f.d.at(e).next
	}
	return len(f.found) > 0
}

// drop removes the last entry from f.found because the snapshot no longer needs it. The entry is freed
// if it has been deleted from the Dict.
func (f *frozenDict) drop() {
	last := len(f.found) - 1
	f.d.a.disown(f.found[last])
	f.found = f.found[:last]
}

// search scans the next bucket for entries that the snapshot has not read, and adds them to f.found.
func (f *frozenDict) search() {
	d := f.d
	if f.cleared {
		d.ClearStep(1)
		return
	}
	if f.warm--; f.warm < 0 {
		f.warm = d.Warm(f.cursor) - 1
	}
	f.cursor = d.Scan(f.cursor, func(e Ref) {
		f.passed++
		if d.unread(e) {
			d.SetMeta(e, d.generation|d.Meta(e)&metaExpires)
			d.a.share(e)
			f.found = append(f.found, e)
		}
	})
}

// ReleaseStep implements Frozen.
func (f *frozenDict) ReleaseStep(n int) (done bool) {
	for ; n > 0 && f.ready(); n-- {
		f.drop()
	}
	f.d.frozen = nil
	return !f.ready()
}

// FrozenHash is a point-in-time view (Frozen) of a large hash.
type FrozenHash struct {
	*frozenDict
	nextExpiry int64
}

// Freeze returns a point-in-time view of the hash for a snapshot. The hash must have the hashtable
// encoding.
func (h *Hash) Freeze(pace Pace) *FrozenHash {
	return &FrozenHash{h.dict().freeze(pace), h.NextExpiry()}
}

// NextExpiry returns the earliest expiry of any field, or 0 if no field has one.
func (f *FrozenHash) NextExpiry() int64 { return f.nextExpiry }

// EachWithExpiry visits the fields with their expiries; 0 means none.
func (f *FrozenHash) EachWithExpiry(visit func(field, value []byte, at int64)) {
	f.each(func(e Ref) { visit(f.d.Key(e), f.d.fieldValue(e), f.d.fieldExpiry(e)) })
}

// Each visits the fields.
func (f *FrozenHash) Each(visit func(field, value []byte)) {
	f.each(func(e Ref) { visit(f.d.Key(e), f.d.fieldValue(e)) })
}

// FrozenSet is a point-in-time view (Frozen) of a large set.
type FrozenSet struct{ *frozenDict }

// Freeze returns a point-in-time view of the set for a snapshot. The set must have the hashtable
// encoding.
func (s *Set) Freeze(pace Pace) *FrozenSet { return &FrozenSet{s.dict().freeze(pace)} }

// Each visits the members.
func (f *FrozenSet) Each(visit func(member []byte)) {
	f.each(func(e Ref) { visit(f.d.Key(e)) })
}

// FrozenZSet is a point-in-time view (Frozen) of a large sorted set.
type FrozenZSet struct {
	*frozenDict
	index *ZIndex
}

// Freeze returns a point-in-time view of the sorted set for a snapshot. The sorted set must have the
// large encoding (ZIndex), not a listpack.
func (z *ZSet) Freeze(pace Pace) *FrozenZSet {
	return &FrozenZSet{z.index().dict.freeze(pace), z.index()}
}

// Each visits the members, in arbitrary order.
func (f *FrozenZSet) Each(visit func(member []byte, score float64)) {
	f.each(func(e Ref) { visit(f.d.Key(e), f.index.score(e)) })
}
