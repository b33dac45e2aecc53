package types

// Pending is an entry that was delivered to a consumer and not yet acknowledged. The
// entry itself may be gone from the stream.
type Pending struct {
	ID        StreamID
	Consumer  Consumer
	Delivered int64  // time of the last delivery, Unix ms
	Count     uint64 // number of times the entry has been delivered
}

// delivery holds the data that a group keeps about a pending entry.
type delivery struct {
	delivered int64
	count     uint64
	consumer  Ref // arena address of the owning consumer; 0 during RDB loading until LoadOwner sets it
	_         uint32
}

func (g Group) pending() ids { return g.head().pending.bind(g.sp.Arena, 24) }

func (c Consumer) pending() ids { return c.head().pending.bind(c.sp.Arena, 0) }

// Pending returns the number of entries that were delivered and not acknowledged.
func (g Group) Pending() int { return int(g.head().pending.n) }

// Pending returns how many of the group's pending entries are the consumer's.
func (c Consumer) Pending() int { return int(c.head().pending.n) }

func (g Group) pendingAt(c *idCursor) Pending {
	d := (*delivery)(c.value())
	return Pending{c.id(), Consumer{g.sp, d.consumer}, d.delivered, d.count}
}

// FindPending returns the pending entry of this ID.
func (g Group) FindPending(id StreamID) (p Pending, ok bool) {
	p, ok = g.NextPending(id)
	return p, ok && p.ID == id
}

// NextPending returns the first pending entry with ID >= from. ok is false if there is none.
func (g Group) NextPending(from StreamID) (p Pending, ok bool) {
	c := g.pending().seek(from)
	if !c.ok() {
		return Pending{}, false
	}
	return g.pendingAt(&c), true
}

// LastPending returns the last pending entry.
func (g Group) LastPending() (p Pending, ok bool) {
	c := g.pending().last()
	if !c.ok() {
		return Pending{}, false
	}
	return g.pendingAt(&c), true
}

// EachPending calls visit for each pending entry with ID >= from, until visit returns false. visit
// must not modify the stream.
func (g Group) EachPending(from StreamID, visit func(p Pending) bool) {
	for c := g.pending().seek(from); c.ok() && visit(g.pendingAt(&c)); {
		c.next()
	}
}

// EachPending calls visit with each of the consumer's pending IDs >= from, until visit returns false.
// visit must not modify the stream.
func (c Consumer) EachPending(from StreamID, visit func(id StreamID) bool) {
	for at := c.pending().seek(from); at.ok() && visit(at.id()); {
		at.next()
	}
}

// Deliver records the entry p.ID as pending for p.Consumer. If the entry was pending for another
// consumer, it is removed from that consumer's list.
func (g Group) Deliver(p Pending) {
	value, added := g.pending().put(p.ID)
	d := (*delivery)(value)
	if added {
		*d = delivery{}
	}
	d.delivered, d.count = p.Delivered, p.Count
	if d.consumer == p.Consumer.ref {
		return
	}
	if d.consumer != 0 {
		Consumer{g.sp, d.consumer}.pending().remove(p.ID)
	}
	d.consumer = p.Consumer.ref
	p.Consumer.pending().put(p.ID)
}

// Acknowledge removes an entry from the pending list and reports whether it was there.
func (g Group) Acknowledge(id StreamID) bool {
	p, ok := g.FindPending(id)
	if !ok {
		return false
	}
	p.Consumer.pending().remove(id)
	g.pending().remove(id)
	return true
}

// LoadPending adds a pending entry without a consumer, as RDB files list them. It returns false if the
// ID is already pending.
func (g Group) LoadPending(id StreamID, delivered int64, count uint64) bool {
	value, added := g.pending().put(id)
	if added {
		*(*delivery)(value) = delivery{delivered: delivered, count: count}
	}
	return added
}

// LoadOwner assigns a loaded pending entry to a consumer. It returns false if the entry is missing or
// already assigned.
func (g Group) LoadOwner(id StreamID, c Consumer) bool {
	value := g.pending().find(id)
	if value == nil || (*delivery)(value).consumer != 0 {
		return false
	}
	(*delivery)(value).consumer = c.ref
	c.pending().put(id)
	return true
}

// cloneTo copies consumers and pending entries to an empty group.
func (g Group) cloneTo(to Group) {
	g.EachConsumer(func(c Consumer) bool {
		copied, _ := to.AddConsumer(c.Name(), c.Seen())
		copied.SetActive(c.Active())
		return true
	})
	g.EachPending(StreamID{}, func(p Pending) bool {
		p.Consumer, _ = to.Consumer(p.Consumer.Name())
		to.Deliver(p)
		return true
	})
}
