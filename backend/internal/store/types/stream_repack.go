package types

import "bytes"

// A deleted entry stays in its node, where it takes memory and every reader has to skip it. Repack
// rewrites such nodes and joins the small ones that result.

// idSpan is a range of stream IDs, including both ends. The zero value is empty, since no entry has the ID 0-0.
type idSpan struct{ from, to StreamID }

func (r *idSpan) empty() bool { return r.to.IsZero() }

func (r *idSpan) include(id StreamID) {
	if r.empty() || id.Less(r.from) {
		r.from = id
	}
	if r.to.Less(id) {
		r.to = id
	}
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
func (s *Stream) NeedsRepack() bool { return !s.head().wasteful.empty() || !s.head().repacking.empty() }

// Repack drops the deleted entries of the scheduled nodes, and joins each node to its predecessor if it fits there.
// Nodes that are scheduled meanwhile wait for the next run, or steady deletions would keep this one from ending.
func (s *Stream) Repack(n *int) (done bool) {
	h := s.head()
	span := &h.repacking
	if span.empty() {
		*span, h.wasteful = h.wasteful, idSpan{}
	}
	for !span.empty() && *n > 0 {
		c := s.nodes().seek(span.from)
		if !c.ok() {
			*span = idSpan{}
			break
		}
		// The first node after the span is included, because its predecessor may have room for it now.
		if next, more := c.id().Next(); more && !span.to.Less(c.id()) {
			span.from = next
		} else {
			*span = idSpan{}
		}
		*n -= s.repackNode(c)
	}
	return span.empty()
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
