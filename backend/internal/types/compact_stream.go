package types

import "unsafe"

// idCountdown is a Countdown for an idTree.
type idCountdown struct {
	next        StreamID // the greatest ID that is left
	begun, done bool
}

// groupCursor is where the compaction of a consumer group continues.
type groupCursor struct {
	pending   idCountdown
	consumers Countdown
	owned     idCountdown // pending entries of the current consumer
}

func (c *Compactor) stream(s Stream, at *CompactCursor) (done bool) {
	if !c.ids(s.nodes(), &at.nodes, func(value unsafe.Pointer) { c.Move(nodeRef(value)) }) {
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

// maxOwned is how many pending entries a consumer may have and still move. They all refer to it,
// and must be updated in one step. With more entries, the slab that it keeps is small beside them.
const maxOwned = 2048

func (c *Compactor) consumer(g Group, i int) {
	r := &g.consumers().refs()[i]
	// A snapshot may share the pending entries, which then must not change.
	if c.a.Sharing() || g.consumer(i).Pending() > maxOwned || !c.Move(r) {
		return
	}
	g.consumer(i).EachPending(StreamID{}, func(id StreamID) bool {
		(*delivery)(g.pending().find(id)).consumer = *r
		c.work--
		return true
	})
}

// ids offers the nodes of a tree, leaf by leaf, and passes the values to visit unless that is nil.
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

// idPath offers the nodes from the root down to the leaf that an ID belongs to, and returns it.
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
