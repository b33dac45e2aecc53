package types

import "slices"

// Compactor moves blocks out of slabs with holes, so that those slabs become empty and return their
// pages. The arena does not know who refers to a block, so the owner of each block offers it.
//
// One rule decides: a block in a slab with holes moves to the slab that the arena fills next. That
// needs no new page. After every block was offered once, each size has one slab with holes at most.
// Blocks that are runs of pages never move, because they share no page. Blocks that a snapshot
// shares wait for a later pass.
//
// A Compactor does one step of that work. Contents, the order of elements and the cursors of Scan
// stay the same. Refs, views and byte slices from before the step are invalid.
type Compactor struct {
	Moved, Kept int64 // blocks that were offered

	a    *Arena
	work int // what is left of the step, in elements
}

// copyCost is how many bytes are copied in the time that visiting an element takes.
const copyCost = 512

// minStep is enough work to get past the blocks that every step offers again on its way to where
// the last one has stopped.
const minStep = 32

// NewCompactor begins a step that takes about as long as visiting n elements.
func NewCompactor(a *Arena, n int) *Compactor { return &Compactor{a: a, work: max(n, minStep)} }

// Spent reports whether the step has done its share of work.
func (c *Compactor) Spent() bool { return c.work <= 0 }

// Move offers block *r, which may be 0. If the block moves, Move updates *r and returns true.
func (c *Compactor) Move(r *Ref) bool {
	if !c.selects(*r) {
		return false
	}
	c.move(r)
	return true
}

// selects reports whether a block should move.
func (c *Compactor) selects(r Ref) bool {
	if c.work--; r == 0 {
		return false
	}
	p := c.a.spans[pageOf(r)].head
	if s := &c.a.spans[p]; s.kind == spanSlab && s.used < classes[s.class].count && p != c.a.partial[s.class] && !c.a.Shared(r) {
		return true
	}
	c.Kept++
	return false
}

func (c *Compactor) move(r *Ref) {
	size := c.a.Cap(*r)
	to := c.a.Alloc(size) // cannot fail: the first slab of this size has a hole
	copy(c.a.Bytes(to, size), c.a.Bytes(*r, size))
	c.a.Free(*r)
	*r = to
	c.Moved++
	c.work -= 1 + size/copyCost
}

// Countdown is a position in a sequence that may change between steps. It runs from the end to the
// beginning, so it finishes however fast the sequence grows. The zero value is at the end.
type Countdown struct {
	left  int
	begun bool
}

// Each continues at a position in a sequence that now has n items, and reports whether it has
// reached the beginning. visit gets the last item that is left, and returns how many items it has
// finished from there on. It may return 0 only if the step is spent.
func (c *Compactor) Each(at *Countdown, n int, visit func(i int) int) (done bool) {
	if !at.begun || at.left > n {
		*at = Countdown{left: n, begun: true}
	}
	for at.left > 0 && !c.Spent() {
		at.left -= visit(at.left - 1)
	}
	return at.left == 0
}

// CompactCursor is where the compaction of a collection continues. It has no Refs, so it is safe
// after any change, even for another collection; at worst some blocks wait for the next pass.
type CompactCursor struct {
	items  Countdown // buckets, ranks, nodes of a list, or groups of a stream
	nodes  idCountdown
	inside groupCursor
}

// Collection offers the blocks of a collection, updates *r, and reports whether it has finished.
func (c *Compactor) Collection(sp *Space, r *Root, at *CompactCursor) (done bool) {
	switch l := r.Large.(type) {
	case *Dict:
		return c.Dict(l, &at.items, func(Ref, bool) {})
	case *ZIndex:
		return c.table(&l.dict) && c.Each(&at.items, l.Len(), func(rank int) int {
			return c.zpath(&l.tree, &l.tree.root, l.tree.height, rank)
		})
	case *Quicklist:
		return c.quicklist(l, &at.items)
	}
	c.Move(&r.Ref)
	return r.Encoding != EncodingStream || c.stream(sp.OpenStream(*r), at)
}

// Dict offers the table and the entries of a dictionary, and reports whether it has finished. It
// calls visit with the current place of each entry. visit must not add or remove entries.
func (c *Compactor) Dict(d *Dict, at *Countdown, visit func(e Ref, moved bool)) (done bool) {
	t := &d.tables[0]
	return c.table(d) && c.Each(at, len(t.buckets), func(last int) int {
		var chains [warmBuckets]Ref
		buckets := t.buckets[max(last+1-len(chains), 0) : last+1]
		d.touch(chains[:copy(chains[:], buckets)])
		for i := range buckets {
			for link := &buckets[i]; *link != 0; link = &d.at(*link).next {
				moved := c.Move(link)
				visit(*link, moved)
			}
		}
		c.work-- // empty buckets take time, too
		return len(buckets)
	})
}

// table finishes a rehash and then offers the table. A collection that nobody uses after it has
// shrunk would otherwise keep its old table.
func (c *Compactor) table(d *Dict) (done bool) {
	for d.moved >= 0 && d.paused == 0 {
		if c.Spent() {
			return false
		}
		d.Rehash(warmBuckets)
		c.work -= warmBuckets
	}
	if t := &d.tables[0]; c.Move(&t.ref) {
		t.buckets = refs(c.a, t.ref, len(t.buckets))
	}
	return true
}

// zpath offers the nodes from *r down to the leaf with a rank, and that leaf's members up to the
// rank. It returns the number of those members.
func (c *Compactor) zpath(t *ztree, r *Ref, level, rank int) (members int) {
	if level == 0 {
		c.zleaf(t, r, rank+1)
		return rank + 1
	}
	c.Move(r)
	in, i := t.inner(*r), 0
	for ; rank >= int(in.count[i]); i++ {
		rank -= int(in.count[i])
	}
	members = c.zpath(t, &in.child[i], level-1, rank)
	_, in.entry[i] = t.least(in.child[i], level-1)
	return members
}

func (c *Compactor) zleaf(t *ztree, r *Ref, members int) {
	moved := c.Move(r)
	l := t.leaf(*r)
	if moved && l.prev != 0 {
		t.leaf(l.prev).next = *r
	}
	if moved && l.next != 0 {
		t.leaf(l.next).prev = *r
	}
	for i, e := range l.entry[:members] {
		if c.selects(e) {
			link := t.dict.linkTo(e)
			c.move(link)
			l.entry[i] = *link
		}
	}
}

func (c *Compactor) quicklist(q *Quicklist, at *Countdown) (done bool) {
	if cap(q.array) > 4*q.Nodes()+16 { // the list was much longer
		q.array, q.head = slices.Clone(q.nodes()), 0
	}
	return c.Each(at, q.Nodes(), func(i int) int {
		c.Move(&q.nodes()[i].ref)
		return 1
	})
}

// Relocate returns a new Go object that replaces l. The garbage collector moves nothing, so the few
// objects that are left of many would otherwise keep all their pages.
func Relocate(l Large) Large {
	switch l := l.(type) {
	case *Dict:
		d := *l
		return &d
	case *ZIndex:
		x := *l
		x.tree.dict = &x.dict
		return &x
	case *Quicklist:
		q := *l
		return &q
	}
	return l
}
