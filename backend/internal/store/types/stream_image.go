package types

import (
	"bytes"
	"unsafe"
)

// StreamImage is a read-only view of a stream, for serializing it. It holds copies of the counters,
// groups and consumers, but only references to the listpacks of entries and to the tree leaves of
// pending entries. Each part may be read at most once, so a caller uses either EachNode or EachEntry,
// not both.
type StreamImage struct {
	StreamInfo
	Groups []GroupImage

	blockList            // the stream's listpacks, followed by the tree leaves of pending entries
	masters   []StreamID // for each listpack of the stream, the entry ID at which it begins
}

// GroupImage is a consumer group in a StreamImage.
type GroupImage struct {
	Name        []byte
	LastID      StreamID
	EntriesRead int64
	Consumers   []ConsumerImage
	pendingImage
}

// ConsumerImage is a consumer in a StreamImage.
type ConsumerImage struct {
	Name []byte
	Seen int64 // time of the consumer's last attempted read or claim, in Unix milliseconds
	pendingImage
	ref Ref // the consumer's address, only for matching its pending entries; the memory there may be freed
}

// pendingImage refers to the B+ tree leaves that hold the pending entries of one group or consumer.
type pendingImage struct {
	Pending  int // number of entries
	blocks   *blockList
	from, to int // the leaves are blocks.refs[from:to]
	item     int // size of an item in bytes
}

// Image returns a view for serializing the stream immediately. The view is not copy-on-write, unlike
// the result of Freeze, so it is valid only until the stream changes and need not be released.
func (s *Stream) Image() *StreamImage { return s.Freeze(nil) }

// Freeze returns a point-in-time view of the stream, which a snapshot can read while the stream
// changes.
func (s *Stream) Freeze(pace Pace) *StreamImage {
	nodes := s.head().nodes.n
	m := &StreamImage{StreamInfo: s.Info(), masters: make([]StreamID, 0, nodes)}
	m.blockList = blockList{s.sp.Arena, make([]Ref, 0, nodes), pace}
	for c := s.nodes().seek(StreamID{}); c.ok(); c.next() {
		m.masters = append(m.masters, c.id())
		m.add(*nodeRef(c.value()))
	}
	s.EachGroup(func(g Group) bool {
		m.Groups = append(m.Groups, m.group(g))
		return true
	})
	return m
}

func (m *StreamImage) group(g Group) GroupImage {
	consumers := make([]ConsumerImage, g.Consumers())
	for i := range consumers {
		c := g.consumer(i)
		consumers[i] = ConsumerImage{bytes.Clone(c.Name()), c.Seen(), m.pending(c.pending()), c.ref}
	}
	return GroupImage{bytes.Clone(g.Name()), g.LastID(), g.EntriesRead(), consumers, m.pending(g.pending())}
}

func (m *StreamImage) pending(t ids) pendingImage {
	from := len(m.refs)
	if t.root != 0 {
		m.addLeaves(t, t.root, t.height)
	}
	return pendingImage{int(t.n), &m.blockList, from, len(m.refs), t.item}
}

// addLeaves adds all leaves of the subtree rooted at r to m. It finds them through the inner nodes,
// because following the links between leaves would cost a cache miss per leaf.
func (m *StreamImage) addLeaves(t ids, r Ref, level uint32) {
	if level == 0 {
		m.add(r)
		return
	}
	n := t.node(r)
	for i := range int(n.n) {
		m.addLeaves(t, *n.child(i), level-1)
	}
}

// Nodes returns the number of listpacks that hold the stream's entries.
func (m *StreamImage) Nodes() int { return len(m.masters) }

// EachNode calls visit for each listpack of the stream, with the entry ID at which that listpack
// begins.
func (m *StreamImage) EachNode(visit func(master StreamID, lp Listpack)) {
	m.read(0, m.Nodes(), func(i int, block []byte) { visit(m.masters[i], listpackIn(block)) })
}

// EachEntry calls visit for each entry in order, with an iterator positioned on that entry. visit must
// not call the iterator's Next.
func (m *StreamImage) EachEntry(visit func(entry *StreamEntries)) {
	sp := new(Space) // use separate scratch buffers, because commands that run during visit may overwrite the store's buffers
	m.EachNode(func(master StreamID, lp Listpack) { sp.eachEntry(openStreamNode(master, lp), visit) })
}

func (p *pendingImage) each(visit func(id StreamID, item unsafe.Pointer)) {
	p.blocks.read(p.from, p.to, func(_ int, block []byte) {
		leaf := (*idNode)(unsafe.Pointer(unsafe.SliceData(block)))
		for i := range int(leaf.n) {
			visit(*leaf.id(i, p.item), leaf.at(i, p.item))
		}
	})
}

// EachPending visits the pending entries of the group in order; see Pending.
func (g *GroupImage) EachPending(visit func(id StreamID, consumer []byte, delivered int64, count uint64)) {
	names := map[Ref][]byte{}
	for _, c := range g.Consumers {
		if c.Pending > 0 {
			names[c.ref] = c.Name
		}
	}
	g.each(func(id StreamID, item unsafe.Pointer) {
		d := (*delivery)(unsafe.Add(item, StreamIDSize))
		visit(id, names[d.consumer], d.delivered, d.count)
	})
}

// EachPending visits the IDs of the consumer's pending entries in order.
func (c *ConsumerImage) EachPending(visit func(id StreamID)) {
	c.each(func(id StreamID, _ unsafe.Pointer) { visit(id) })
}
