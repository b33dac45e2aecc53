package types

import "unsafe"

// idCountdown is the position at which compaction resumes in a tree of stream IDs. It moves from the
// highest ID to the lowest.
type idCountdown struct {
	next        StreamID // the highest ID that has not been compacted yet
	begun, done bool
}

// groupCursor is where the compaction of a consumer group continues.
type groupCursor struct {
	pending   idCountdown
	consumers Countdown
	owned     idCountdown // position in the pending entries of the current consumer
}

func (c *Compactor) stream(s Stream, at *CompactCursor) (done bool) {
	if !c.ids(s.nodes(), &at.nodes, c.moveValue) {
		return false
	}
	c.Move(&s.head().groups.list)
	return c.Each(&at.items, s.Groups(), func(i int) int {
		r := &s.groups().refs()[i]
		c.Move(r)
		if !c.group(Group{s.sp, *r}, &at.inside) {
			return 0
		}
		at.inside = groupCursor{}
		return 1
	})
}

// moveValue moves the block to which a value of an idTree refers.
func (c *Compactor) moveValue(value unsafe.Pointer) { c.Move(nodeRef(value)) }

func (c *Compactor) group(g Group, at *groupCursor) (done bool) {
	if !c.ids(g.pending(), &at.pending, nil) {
		return false
	}
	c.Move(&g.head().consumers.list)
	return c.Each(&at.consumers, g.Consumers(), func(i int) int {
		if !c.ids(g.consumer(i).pending(), &at.owned, nil) {
			return 0
		}
		c.consumer(g, i)
		at.owned = idCountdown{}
		return 1
	})
}

// maxOwned limits which stream consumers defragmentation moves: a consumer with more pending entries
// than this stays in place. Each pending entry holds its consumer's address, so a move must update all
// of them in one step. The memory wasted by not moving the consumer is small compared with that many
// entries.
const maxOwned = 2048

func (c *Compactor) consumer(g Group, i int) {
	r := &g.consumers().refs()[i]
	// Defragmenting a stream consumer changes its address, which is stored in its pending entries.
	// They must not be modified while a snapshot may still have to read them.
	if c.a.Sharing() || g.consumer(i).Pending() > maxOwned || !c.Move(r) {
		return
	}
	g.consumer(i).EachPending(StreamID{}, func(id StreamID) bool {
		(*delivery)(g.pending().find(id)).consumer = *r
		c.work--
		return true
	})
}

// ids defragments the B+ tree t leaf by leaf until the work budget is used up, and reports whether it
// has finished. If visit is not nil, it is called with each value in the tree.
func (c *Compactor) ids(t ids, at *idCountdown, visit func(value unsafe.Pointer)) (done bool) {
	if !at.begun {
		at.next, at.begun = MaxStreamID, true
	}
	for t.root != 0 && !at.done {
		if c.Spent() {
			return false
		}
		leaf := c.idPath(t, at.next)
		for i := 0; visit != nil && i < int(leaf.n); i++ {
			visit(unsafe.Add(leaf.at(i, t.item), StreamIDSize))
		}
		at.next, _ = leaf.id(0, t.item).Prev()
		at.done = leaf.prev == 0
	}
	return true
}

// idPath compacts the tree nodes from the root down to the leaf that covers id, and returns that leaf.
func (c *Compactor) idPath(t ids, id StreamID) *idNode {
	r := &t.root
	for range t.height {
		c.Move(r)
		n := t.node(*r)
		r = n.child(n.childFor(id))
	}
	if c.Move(r) {
		t.relink(t.node(*r), *r)
	}
	return t.node(*r)
}
