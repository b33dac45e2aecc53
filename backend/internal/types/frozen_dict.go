package types

// frozenDict has the entries that the Dict of a collection had at one moment, in no order. Freezing
// takes constant time: it advances Dict.generation, and an entry is unread while its meta word has
// another generation. The reader scans the live table for unread entries. The Dict does not change
// such an entry but replaces it, and passes those that it removes to the frozenDict.
type frozenDict struct {
	d     *Dict
	pace  Pace
	count int

	cursor  uint64 // of Dict.Scan
	warm    int    // number of buckets after cursor that are prefetched
	found   []Ref  // entries that are read next; they are shared or retained
	removed Ref    // chain of the unread entries that have left the table; they are retained
	cleared bool   // the Dict is being freed, so it cannot be scanned any more
}

// bucketCost is how many bytes take as long to read as looking at one bucket.
const bucketCost = 8

func (d *Dict) freeze(pace Pace) *frozenDict {
	d.generation++
	d.frozen = &frozenDict{d: d, pace: pace, count: d.Len()}
	return d.frozen
}

func (d *Dict) unread(e Ref) bool { return d.frozen != nil && d.at(e).meta != d.generation }

// immutable reports whether a snapshot still needs entry e as it is.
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

// ready reports whether found has an entry. Removed entries come before those in the table, because
// reading them frees memory.
func (f *frozenDict) ready() bool {
	if e := f.removed; e != 0 && len(f.found) == 0 {
		f.found, f.removed = append(f.found, e), f.d.at(e).next
	}
	return len(f.found) > 0
}

// drop gives up the last entry of found.
func (f *frozenDict) drop() {
	last := len(f.found) - 1
	f.d.a.disown(f.found[last])
	f.found = f.found[:last]
}

// search takes the unread entries of the next bucket.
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
		if d.unread(e) {
			d.SetMeta(e, d.generation)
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

// FrozenHash is the Frozen of a large hash.
type FrozenHash struct{ *frozenDict }

// Freeze returns the hash as it is now. The hash must be a Dict.
func (h *Hash) Freeze(pace Pace) *FrozenHash { return &FrozenHash{h.dict().freeze(pace)} }

// Each visits the fields.
func (f *FrozenHash) Each(visit func(field, value []byte)) {
	f.each(func(e Ref) { visit(f.d.Key(e), f.d.Value(e)) })
}

// FrozenSet is the Frozen of a large set.
type FrozenSet struct{ *frozenDict }

// Freeze returns the set as it is now. The set must be a Dict.
func (s *Set) Freeze(pace Pace) *FrozenSet { return &FrozenSet{s.dict().freeze(pace)} }

// Each visits the members.
func (f *FrozenSet) Each(visit func(member []byte)) {
	f.each(func(e Ref) { visit(f.d.Key(e)) })
}

// FrozenZSet is the Frozen of a large sorted set.
type FrozenZSet struct {
	*frozenDict
	index *ZIndex
}

// Freeze returns the sorted set as it is now. The sorted set must be a ZIndex.
func (z *ZSet) Freeze(pace Pace) *FrozenZSet {
	return &FrozenZSet{z.index().dict.freeze(pace), z.index()}
}

// Each visits the members, in no order.
func (f *FrozenZSet) Each(visit func(member []byte, score float64)) {
	f.each(func(e Ref) { visit(f.d.Key(e), f.index.score(e)) })
}
