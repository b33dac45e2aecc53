package types

import "bytes"

// A deleted entry stays in its node, where it takes memory and every reader has to skip it. Repack
// rewrites such nodes and joins the small ones that result.

// idSpan is a range of stream IDs, including both ends. The zero value is empty.
type idSpan struct {
	from, to StreamID
	any      bool
}

func (r *idSpan) include(id StreamID) {
	if !r.any || id.Less(r.from) {
		r.from = id
	}
	if !r.any || r.to.Less(id) {
		r.to = id
	}
	r.any = true
}

// noteDeleted schedules node n for Repack if deleted entries may take a third of it. size is the length in
// bytes of the largest entry that has just been deleted from it.
func (s *Stream) noteDeleted(n *streamNode, size int) {
	average := len(n.lp) / int(max(n.live+n.deleted, 1))
	if 3*n.deleted >= n.live || 2*size > 3*average {
		s.head().wasteful.include(n.master)
	}
}

// NeedsRepack reports whether Repack may make the stream smaller or faster.
func (s *Stream) NeedsRepack() bool { return s.head().wasteful.any }

// Repack drops the deleted entries of the scheduled nodes, and joins each node to its predecessor if it fits there.
func (s *Stream) Repack(n *int) (done bool) {
	span := &s.head().wasteful
	for span.any && *n > 0 {
		c := s.nodes().seek(span.from)
		if !c.ok() {
			span.any = false
			break
		}
		// The first node after the span is included, because its predecessor may have room for it now.
		master := c.id()
		next, more := master.Next()
		span.from = next
		span.any = more && !span.to.Less(master)
		*n -= s.repackNode(c)
	}
	return !span.any
}

// isWasteful reports whether node n, which is at c, has deleted entries or would fit in its predecessor.
func (s *Stream) isWasteful(c idCursor, n *streamNode) bool {
	c.prev()
	return n.deleted > 0 || c.ok() && s.takes(s.sp.listpack(*nodeRef(c.value())), n.live, len(n.lp))
}

// repackNode rewrites the node at c if that saves memory, and returns the number of entries that it read.
func (s *Stream) repackNode(c idCursor) (work int) {
	r := *nodeRef(c.value())
	n := openStreamNode(c.id(), s.sp.listpack(r))
	if !s.isWasteful(c, &n) {
		return 1
	}
	s.nodes().remove(n.master)
	var pairs [][]byte
	s.sp.eachEntry(n, func(entry *StreamEntries) {
		pairs = pairs[:0]
		for range entry.Fields {
			field, value := entry.Pair()
			pairs = append(pairs, s.sp.keep(field), s.sp.keep(value))
		}
		s.place(s.nodes().seekLast(entry.ID), entry.ID, pairs)
	})
	s.sp.Arena.Free(r)
	return 1 + int(n.live+n.deleted)
}

// keep returns text, or a copy if it is an integer that the next read would overwrite in the scratch buffers.
func (sp *Space) keep(text []byte) []byte {
	if within(text, sp.digits[0][:]) || within(text, sp.digits[1][:]) {
		return bytes.Clone(text)
	}
	return text
}
