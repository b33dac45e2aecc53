package types

// StreamEntries iterates over a stream's entries in ascending or descending ID order. The stream must
// not change between calls of Next.
type StreamEntries struct {
	ID     StreamID
	Fields int // number of field-value pairs in the current entry

	s          Stream
	from, to   StreamID
	reverse    bool
	tombstones bool // also visit deleted entries

	index idCursor // position of the current node
	node  streamNode
	began bool
	entry nodeEntry
	on    bool // whether the entry field holds a valid entry of the current node

	field, value int // listpack offsets of the field and the value that Pair returns next
}

// Entries returns an iterator over the entries with IDs in [from, to], in descending order if reverse
// is set.
func (s *Stream) Entries(from, to StreamID, reverse bool) StreamEntries {
	return StreamEntries{s: *s, from: from, to: to, reverse: reverse}
}

// Next moves to the next entry and reports whether there is one.
func (it *StreamEntries) Next() bool {
	for it.step() {
		it.ID = it.entry.id
		switch {
		case it.reverse && it.ID.Less(it.from), !it.reverse && it.to.Less(it.ID):
			return false
		case it.ID.Less(it.from), it.to.Less(it.ID):
		case it.entry.flags&entryDeleted != 0 && !it.tombstones:
		default:
			it.open()
			return true
		}
	}
	return false
}

// open prepares the current entry for reading.
func (it *StreamEntries) open() {
	it.ID, it.Fields = it.entry.id, it.entry.fields
	it.field, it.value = it.node.fieldsAt, it.entry.body
}

// Pair returns the next field and value of the entry; it is called up to Fields times.
func (it *StreamEntries) Pair() (field, value []byte) {
	lp, sp := it.node.lp, it.s.sp
	if it.entry.flags&entrySame == 0 {
		it.field = it.value
		it.value = lp.skip(it.field, 1)
	}
	field, value = sp.text(0, lp, it.field), sp.text(1, lp, it.value)
	it.field, it.value = lp.skip(it.field, 1), lp.skip(it.value, 1)
	return field, value
}

// step moves to the next entry, even if it is deleted or out of range.
func (it *StreamEntries) step() bool {
	p := -1
	switch {
	case !it.on:
	case it.reverse:
		p = it.node.back(it.entry.at)
	default:
		if p = it.node.next(&it.entry); p == it.node.lp.End() {
			p = -1
		}
	}
	if p < 0 {
		if p = it.nextNode(); p < 0 {
			return false
		}
	}
	it.entry, it.on = it.node.entry(p), true
	return true
}

// nextNode moves to the next stream node that has entries. It returns the listpack offset of the first
// entry to visit in that node, or -1 if no node is left.
func (it *StreamEntries) nextNode() int {
	for it.moveNode() {
		it.node = openStreamNode(it.index.id(), it.s.sp.listpack(*nodeRef(it.index.value())))
		p := it.node.first()
		if it.reverse {
			p = it.node.last()
		}
		if p >= 0 && p != it.node.lp.End() {
			return p
		}
	}
	return -1
}

// moveNode moves the iterator to the stream's next node. The first call seeks to the last node that starts at or before
// the ID at which the iteration begins.
func (it *StreamEntries) moveNode() bool {
	switch {
	case it.began && it.reverse:
		it.index.prev()
	case it.began:
		it.index.next()
	case it.reverse:
		it.index = it.s.nodes().seekLast(it.to)
	default:
		if it.index = it.s.nodes().seekLast(it.from); !it.index.ok() {
			it.index = it.s.nodes().seek(StreamID{})
		}
	}
	it.began = true
	return it.index.ok()
}

// eachEntry calls visit with an iterator on each entry of node n that is not deleted. visit must not call
// the iterator's Next.
func (sp *Space) eachEntry(n streamNode, visit func(entry *StreamEntries)) {
	it := StreamEntries{s: Stream{sp: sp}, node: n}
	for p := n.first(); p != n.lp.End(); p = n.next(&it.entry) {
		it.entry = n.entry(p)
		if it.entry.flags&entryDeleted == 0 {
			it.open()
			visit(&it)
		}
	}
}

// Has reports whether there is an entry of this ID.
func (s *Stream) Has(id StreamID) bool {
	it := s.Entries(id, id, false)
	return it.Next()
}

// Edge returns the ID of the stream's first entry, or of its last entry if last is true. It returns
// 0-0 and false if the stream has no entries.
func (s *Stream) Edge(last bool) (id StreamID, ok bool) {
	it := s.Entries(StreamID{}, MaxStreamID, last)
	if !it.Next() {
		return StreamID{}, false // a node may contain only deleted entries
	}
	return it.ID, true
}

// FirstKept returns the first ID that the stream still stores, even if its entry is marked as deleted,
// or MaxStreamID if nothing is stored. Trimming to this ID has the same effect on any copy of the
// stream that has the same listpacks.
func (s *Stream) FirstKept() StreamID {
	it := s.Entries(StreamID{}, MaxStreamID, false)
	it.tombstones = true
	if !it.Next() {
		return MaxStreamID
	}
	return it.ID
}
