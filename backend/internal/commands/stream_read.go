package commands

import "holdfast/backend/internal/store/types"

// read implements XREAD and XREADGROUP. The changes made by XREADGROUP are replicated as XCLAIM and
// XGROUP; the read itself is never replicated.
func (c *Ctx) read(group bool) {
	r, ok := c.reading(group)
	if !ok || !c.readFrom(&r) {
		return
	}
	c.PropagateNothing()
	at, n := len(c.Out), 0
	for i := range r.keys {
		if c.Interrupted() {
			return
		}
		if group && c.readGroup(&r, i) || !group && c.readStream(&r, i) {
			n++
		}
	}
	switch {
	case n > 0 && c.Proto >= 3:
		c.MapAt(at, n)
	case n > 0:
		c.arrayAt(at, n)
	case r.blocks:
		c.waitToRead(&r)
	default:
		c.NullArray()
	}
}

// readStream replies with the entries of stream i after the requested ID. It writes nothing if there
// are none.
func (c *Ctx) readStream(r *reading, i int) bool {
	s, ok, _ := c.DB.Stream(r.keys[i])
	if !ok {
		return false
	}
	from, more := r.ids[i].Next()
	if last, ok := s.Edge(true); !ok || !more || last.Less(from) {
		return false
	}
	c.streamHead(r.keys[i])
	c.streamEntries(s.Entries(from, types.MaxStreamID, false), r.count)
	return true
}

// streamHead begins one stream's part of an XREAD or XREADGROUP reply by writing the stream's key.
func (c *Ctx) streamHead(key []byte) {
	if c.Proto < 3 {
		c.Array(2)
	}
	c.Bulk(key)
}

// readGroup serves XREADGROUP for stream i: it replies with new entries for the ID ">", and otherwise
// with the consumer's pending entries. It reports whether it wrote a reply.
func (c *Ctx) readGroup(r *reading, i int) (served bool) {
	key := r.keys[i]
	s, ok, _ := c.DB.EditStream(key)
	if !ok {
		return false
	}
	defer s.Done(false)
	g, _ := s.Group(r.group)
	consumer, created := c.consumer(g, key, r.consumer)
	if created {
		defer c.propagateConsumer(key, r.group, consumer)
	}
	consumer.SetSeen(c.Now)
	if r.ids[i] != types.MaxStreamID {
		c.streamHead(key)
		c.readPending(r, key, &s.Stream, g, consumer, r.ids[i])
		return true
	}
	if !g.LastID().Less(s.Info().Last) { // each waiting consumer comes here for each entry, and Edge is costly
		return false
	}
	if last, ok := s.Edge(true); !ok || !g.LastID().Less(last) {
		return false
	}
	c.streamHead(key)
	c.readNew(r, key, &s.Stream, g, consumer)
	c.Changed(1)
	return true
}

// readNew replies with the entries after the group's last-delivered ID and marks them pending for the
// consumer.
func (c *Ctx) readNew(r *reading, key []byte, s *types.Stream, g types.Group, consumer types.Consumer) {
	from, _ := g.LastID().Next()
	at, n := len(c.Out), 0
	for e := s.Entries(from, types.MaxStreamID, false); (r.count == 0 || int64(n) < r.count) && e.Next(); n++ {
		s.Advance(g, e.ID)
		c.streamEntry(&e)
		if r.noAck {
			continue
		}
		p := types.Pending{ID: e.ID, Consumer: consumer, Delivered: c.Now, Count: 1}
		g.Deliver(p)
		consumer.SetActive(c.Now)
		var text [types.MaxStreamIDLen]byte
		c.propagateClaim(key, r.group, g, e.ID.Append(text[:0]), p)
	}
	c.arrayAt(at, n)
	if n > 0 {
		c.propagateGroup(key, r.group, g)
	}
}

// readPending replies with the consumer's pending entries after an ID, which counts as another
// delivery. For a deleted entry it returns only the ID.
func (c *Ctx) readPending(r *reading, key []byte, s *types.Stream, g types.Group, consumer types.Consumer, behind types.StreamID) {
	from, _ := behind.Next()
	at, n := len(c.Out), 0
	consumer.EachPending(from, func(id types.StreamID) bool {
		if e := s.Entries(id, id, false); e.Next() {
			c.streamEntry(&e)
			p, _ := g.FindPending(id)
			p.Delivered = c.Now
			p.Count++
			g.Deliver(p)
			var text [types.MaxStreamIDLen]byte
			c.propagateClaim(key, r.group, g, id.Append(text[:0]), p)
		} else {
			c.Array(2)
			c.streamID(id)
			c.NullArray()
		}
		n++
		return r.count == 0 || int64(n) < r.count
	})
	c.arrayAt(at, n)
}

// waitToRead blocks until there are entries after the IDs, resolving "$" to the stream's current last
// ID. XREADGROUP is also woken when a key or group is deleted.
func (c *Ctx) waitToRead(r *reading) {
	if c.CanWait {
		for i, word := range r.words {
			if string(word) == "$" {
				r.words[i] = r.ids[i].Append(nil)
			}
		}
	}
	if r.group != nil {
		c.BlockOrGone(r.keys, r.until, NullArray)
	} else {
		c.Block(r.keys, r.until, NullArray)
	}
}
