package types

// Compactor defragments an arena. It moves blocks out of partly used slabs, so that those slabs become empty and can be
// freed. The arena does not know what refers to a block, so each data structure passes its own references to Move.
//
// A block in a partly used slab moves to the slab that serves the next allocation of that size, so no new page is
// needed. After a full pass, each block size has at most one partly used slab. Large blocks never move, because they
// have their pages to themselves. Blocks that a snapshot still has to read wait for a later pass.
//
// One Compactor does a limited amount of defragmentation work. It does not change stored values, the
// order of elements or Scan cursors. It does move memory, so block addresses (Refs), collection views
// and byte slices obtained earlier become invalid.
type Compactor struct {
	Moved, Kept int64 // numbers of blocks moved and left in place

	a    *Arena
	work int // remaining work budget; visiting one element costs 1
}

// copyCost converts bytes to the Compactor's work budget: copying this many bytes takes about as long
// as visiting one element.
const copyCost = 512

// minStep is the smallest work budget of a Compactor, in visited elements. A smaller budget could be
// used up just to get back to where the previous Compactor stopped.
const minStep = 32

// NewCompactor returns a Compactor that defragments the arena for about as long as it takes to visit n
// elements.
func NewCompactor(a *Arena, n int) *Compactor { return &Compactor{a: a, work: max(n, minStep)} }

// Spent reports whether the Compactor has used up its work budget.
func (c *Compactor) Spent() bool { return c.work <= 0 }

// Move moves the allocation at address *r if that reduces fragmentation. It then stores the new
// address in *r and returns true. If *r is 0, nothing moves.
func (c *Compactor) Move(r *Ref) bool {
	if !c.selects(*r) {
		return false
	}
	c.move(r)
	return true
}

// selects reports whether defragmentation should move allocation r. That is the case if r is in a partly used slab
// other than the slab being filled, and no snapshot still has to read r.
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
	to := c.a.Alloc(size) // cannot fail: r is only moved if a free block of this size exists (see Compactor.selects)
	copy(c.a.Bytes(to, size), c.a.Bytes(*r, size))
	c.a.Free(*r)
	*r = to
	c.Moved++
	c.work -= 1 + size/copyCost
}

// Countdown is the position at which compaction resumes in a sequence that may change between steps.
// It moves from the last item to the first, so it finishes however fast the sequence grows. The zero
// value starts at the last item.
type Countdown struct {
	left  int
	begun bool
}

// Each resumes a backward iteration over a sequence that now has n items, until the work budget is
// used up. It reports whether all items are finished. visit receives the index of the last unfinished
// item, and returns how many items it has finished, counting down from that index. visit may return 0
// only if the budget is used up.
func (c *Compactor) Each(at *Countdown, n int, visit func(i int) int) (done bool) {
	if !at.begun || at.left > n {
		*at = Countdown{left: n, begun: true}
	}
	for at.left > 0 && !c.Spent() {
		at.left -= visit(at.left - 1)
	}
	return at.left == 0
}

// CompactCursor is the position at which the compaction of a collection resumes. It holds no
// references to memory, so it is safe to use even if the collection was changed or replaced; at worst
// some blocks are skipped until the next pass.
type CompactCursor struct {
	items     Countdown // position among hash buckets, sorted set ranks, list nodes or consumer groups
	nodes     idCountdown
	positions idCountdown
	inside    groupCursor
}

// Collection compacts the blocks of a collection, updates *r, and reports whether it has finished.
func (c *Compactor) Collection(sp *Space, r *Root, at *CompactCursor) (done bool) {
	switch l := r.Large.(type) {
	case *Dict:
		moved := func(from, to Ref) { l.expiries.Move(l.fieldExpiry(to), from, to) }
		return c.Dict(l, at, moved) && (l.expiries == nil || c.ExpiryIndex(l.expiries, at))
	case *ZIndex:
		return c.table(&l.dict, at) && c.Each(&at.items, l.Len(), func(rank int) int {
			return c.zpath(&l.tree, &l.tree.root, l.tree.height, rank)
		})
	case *Quicklist:
		return c.quicklist(l, &at.items)
	}
	c.Move(&r.Ref)
	return r.Encoding != EncodingStream || c.stream(sp.OpenStream(*r), at)
}

// Dict defragments the bucket array and the entries of d until the work budget is used up, and reports
// whether it has finished. It calls visit with each entry's previous and current address, which differ
// if it has just moved. visit must not add or remove entries.
func (c *Compactor) Dict(d *Dict, at *CompactCursor, visit func(from, to Ref)) (done bool) {
	t := &d.tables[0]
	return c.table(d, at) && c.Each(&at.items, len(t.buckets), func(last int) int {
		var chains [warmBuckets]Ref
		buckets := t.buckets[max(last+1-len(chains), 0) : last+1]
		d.touch(chains[:copy(chains[:], buckets)])
		for i := range buckets {
			for link := &buckets[i]; *link != 0; link = &d.at(*link).next {
				from := *link
				c.Move(link)
				visit(from, *link)
			}
		}
		c.work-- // empty buckets take time, too
		return len(buckets)
	})
}

// table completes any rehash of d, compacts the bucket array and the positions, and reports whether it
// has finished.
func (c *Compactor) table(d *Dict, at *CompactCursor) (done bool) {
	for d.paused == 0 && d.Rehash(warmBuckets) {
		c.work -= warmBuckets
		if c.Spent() {
			return false
		}
	}
	if t := &d.tables[0]; c.Move(&t.ref) {
		t.buckets = refs(c.a, t.ref, len(t.buckets))
	}
	return d.positions == nil || c.ids(d.positions.blocks(), &at.positions, c.moveValue)
}

// zpath compacts one path of a sorted set's B+ tree, from node *r down to the leaf that contains the
// given rank. It also compacts that leaf's members up to and including the rank, and returns their
// number.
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
	return c.Each(at, q.Nodes(), func(i int) int {
		c.Move(&q.nodes()[i].ref)
		return 1
	})
}

// Relocate returns a shallow copy of l, which replaces l. Go's garbage collector does not move
// objects, so after many collections are deleted, a few scattered survivors would otherwise keep many
// heap pages in use.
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
