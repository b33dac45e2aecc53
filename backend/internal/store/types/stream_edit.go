package types

import (
	"errors"
	"math"
)

// Errors from adding an entry. The texts match Redis.
var (
	ErrStreamOrder = errors.New("ERR The ID specified in XADD is equal or smaller than the target stream top item")
	ErrStreamFull  = errors.New("ERR The stream has exhausted the last possible ID, unable to add more items")
	ErrStreamSize  = errors.New("ERR Elements are too large to be stored")
)

// Append adds an entry; pairs holds its alternating fields and values. id must be greater than the
// stream's last ID. On an error, ErrStreamOrder or ErrStreamSize, the stream is unchanged.
func (s *Stream) Append(id StreamID, pairs [][]byte) error {
	h := s.head()
	switch {
	case !h.Last.Less(id):
		return ErrStreamOrder
	case sizeOf(pairs) > maxEntrySize:
		return ErrStreamSize
	}
	s.place(s.nodes().last(), id, pairs)
	h.Length++
	h.Added = min(h.Added+1, math.MaxInt64) // XSETID could not restore more
	h.Last = id
	if h.Length == 1 {
		h.First = id
	}
	return nil
}

func sizeOf(pairs [][]byte) (size int) {
	for _, b := range pairs {
		size += len(b)
	}
	return size
}

// place appends an entry to the node at c, which is the last one before id, or begins a new node if that
// is full or missing. Only a damaged stream can already have a node that begins at id.
func (s *Stream) place(c idCursor, id StreamID, pairs [][]byte) {
	if c.ok() && (c.id() == id || s.takes(s.sp.listpack(*nodeRef(c.value())), 1, sizeOf(pairs))) {
		s.extend(c.id(), nodeRef(c.value()), id, pairs)
	} else {
		s.begin(id, pairs)
	}
}

// takes reports whether the stream node stored in lp has room for more entries, of size bytes in all.
func (s *Stream) takes(lp Listpack, entries int64, size int) bool {
	limits := &s.sp.Limits
	most := limits.StreamNodeMaxBytes
	if most <= 0 || most > MaxListpackSize {
		most = MaxListpackSize
	}
	if len(lp)+size >= most {
		return false
	}
	n := openStreamNode(StreamID{}, lp)
	return limits.StreamNodeMaxEntries <= 0 || n.live+n.deleted+entries <= int64(limits.StreamNodeMaxEntries)
}

// begin adds a new node to the stream, with the given entry as its first.
func (s *Stream) begin(id StreamID, pairs [][]byte) {
	p := &s.sp.packed
	p.reset()
	p.int(1)
	p.int(0)
	p.int(int64(len(pairs) / 2))
	for i := 0; i < len(pairs); i += 2 {
		p.text(pairs[i])
	}
	p.int(0)
	p.entry(entrySame, StreamID{}, pairs)
	ref := s.sp.storePacked()
	value, _ := s.nodes().put(id)
	*nodeRef(value) = ref
}

// extend appends an entry to the stream node whose listpack *r refers to. master is the ID relative to
// which that node stores its entries' IDs.
func (s *Stream) extend(master StreamID, r *Ref, id StreamID, pairs [][]byte) {
	n := openStreamNode(master, s.sp.listpack(*r))
	flags := int64(0)
	if n.hasFields(pairs) {
		flags = entrySame
	}
	p := &s.sp.packed
	p.reset()
	p.entry(flags, StreamID{id.Ms - master.Ms, id.Seq - master.Seq}, pairs)
	s.sp.setInt(r, n.counts, n.live+1)
	s.sp.graft(r, p.bytes, p.n)
}

// hasFields reports whether the field names in pairs equal the names in the node's header, in the same
// order. If so, the entry can omit them.
func (n *streamNode) hasFields(pairs [][]byte) bool {
	if len(pairs)/2 != n.fields {
		return false
	}
	p := n.fieldsAt
	for i := 0; i < len(pairs); i += 2 {
		if !n.lp.At(p).Equal(pairs[i]) {
			return false
		}
		p = n.lp.skip(p, 1)
	}
	return true
}

// entry encodes a stream entry into p. delta is the entry's ID minus the ID at which its node begins.
func (p *packed) entry(flags int64, delta StreamID, pairs [][]byte) {
	begin := p.n
	p.int(flags)
	p.int(int64(delta.Ms))
	p.int(int64(delta.Seq))
	if flags&entrySame == 0 {
		p.int(int64(len(pairs) / 2))
	}
	for i := 0; i < len(pairs); i += 2 {
		if flags&entrySame == 0 {
			p.text(pairs[i])
		}
		p.text(pairs[i+1])
	}
	p.int(int64(p.n - begin))
}

// setInt replaces the element at position p of the listpack in block *r with the integer n. It first
// copies the block if a snapshot still needs it, so every change to a stream node must start with
// setInt.
func (sp *Space) setInt(r *Ref, p int, n int64) Listpack {
	sp.Arena.unshare(r)
	lp := sp.listpack(*r)
	e := encodeInt(n)
	return sp.splice(r, p, lp.spanAt(p), &e, 0)
}

// Delete removes an entry, as XDEL does, and reports whether it was there.
func (s *Stream) Delete(id StreamID) bool {
	it := s.Entries(id, id, false)
	if !it.Next() {
		return false
	}
	h, r := s.head(), nodeRef(it.index.value())
	if it.node.live == 1 {
		s.dropNode(it.node.master, *r)
		if h.First != id && h.Last != id { // its neighbours may fit in one node
			h.wasteful.include(id)
		}
	} else {
		size := it.node.next(&it.entry) - it.entry.at
		s.sp.setInt(r, it.entry.at, it.entry.flags|entryDeleted)
		s.recount(it.node.master, r, 1, size)
	}
	h.Length--
	if h.MaxDeleted.Less(id) {
		h.MaxDeleted = id
	}
	if h.First == id || h.Length == 0 {
		h.First, _ = s.Edge(false)
	}
	return true
}

// recount updates a stream node's counts of live and deleted entries after n entries were deleted, the
// largest of which has size bytes. *r refers to the node's listpack.
func (s *Stream) recount(master StreamID, r *Ref, n int64, size int) {
	node := openStreamNode(master, s.sp.listpack(*r))
	s.sp.setInt(r, node.counts, node.live-n)
	node = openStreamNode(master, s.sp.listpack(*r)) // decode again: resizing the first counter shifts the second
	node.deleted += n
	node.lp = s.sp.setInt(r, node.marked, node.deleted)
	s.noteDeleted(&node, size)
}

func (s *Stream) dropNode(master StreamID, r Ref) {
	s.sp.Arena.Free(r)
	s.nodes().remove(master)
}

// StreamTrim says what to remove from the head of a stream: all entries but the last
// MaxLen, or all before MinID.
type StreamTrim struct {
	ByID   bool
	MaxLen uint64
	MinID  StreamID
	Whole  bool  // remove only whole listpacks of entries (approximate trimming, "~")
	Limit  int64 // maximum number of entries to remove; 0 means no limit
}

// Trim removes entries from the head and returns how many.
func (s *Stream) Trim(t StreamTrim) (removed int64) {
	h := s.head()
	for t.ByID || h.Length > t.MaxLen {
		c := s.nodes().seek(StreamID{})
		if !c.ok() {
			break
		}
		n := openStreamNode(c.id(), s.sp.listpack(*nodeRef(c.value())))
		if t.Limit > 0 && removed+n.live > t.Limit {
			break
		}
		if t.covers(h, &n) {
			s.dropNode(c.id(), *nodeRef(c.value()))
			h.Length -= uint64(n.live)
			removed += n.live
			continue
		}
		if !t.Whole {
			removed += s.trimNode(t, &n, nodeRef(c.value()))
		}
		break
	}
	if removed > 0 || h.Length == 0 {
		h.First, _ = s.Edge(false)
	}
	return removed
}

// covers reports whether trim t removes all entries of stream node n.
func (t *StreamTrim) covers(h *streamHead, n *streamNode) bool {
	if !t.ByID {
		return h.Length-uint64(n.live) >= t.MaxLen
	}
	var last StreamID
	if p := n.last(); p >= 0 {
		last = n.entry(p).id
	}
	return last.Less(t.MinID)
}

// trimNode marks entries at the head of a node as deleted and returns how many.
func (s *Stream) trimNode(t StreamTrim, n *streamNode, r *Ref) (removed int64) {
	h, largest := s.head(), 0
	for p := n.first(); p != n.lp.End(); {
		e := n.entry(p)
		if t.endsAt(h, e.id) {
			break
		}
		if p = n.next(&e); e.flags&entryDeleted == 0 {
			largest = max(largest, p-e.at)
			before := len(n.lp)
			n.lp = s.sp.setInt(r, e.at, e.flags|entryDeleted)
			p += len(n.lp) - before // adjust p, because rewriting the flags shrinks the listpack if they were stored in more bytes than needed
			h.Length--
			removed++
		}
	}
	if removed > 0 {
		s.recount(n.master, r, removed, largest)
	}
	return removed
}

// LoadNode validates a listpack of stream entries from an untrusted source and adds it to the stream.
// master is the ID relative to which the listpack stores its entries' IDs.
func (s *Stream) LoadNode(master StreamID, listpack []byte) error {
	if !validStreamNode(listpack) {
		return corrupt("a stream's node", listpack)
	}
	ref := s.sp.store(listpack)
	value, added := s.nodes().put(master)
	if !added {
		s.sp.Arena.Free(ref)
		return errors.New("types: two stream nodes start with the same ID, so the stream being loaded is corrupt")
	}
	*nodeRef(value) = ref
	n := openStreamNode(master, listpack)
	s.head().Length += uint64(n.live)
	if s.isWasteful(s.nodes().seek(master), &n) {
		s.head().wasteful.include(master)
	}
	return nil
}
