package types

import (
	"bytes"
	"unsafe"
)

// StreamImage is a stream in the form in which encoders read it. It has copies of the counters,
// groups and consumers, and refers to the nodes and to the leaves with the pending entries. The
// reader visits each part once at most, and calls either EachNode or EachEntry.
type StreamImage struct {
	StreamInfo
	Groups []GroupImage

	blockList            // the nodes, then the leaves
	masters   []StreamID // the ID at which each node begins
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
	Seen int64 // Unix ms
	pendingImage
	ref Ref // by which the group's pending entries name the consumer; the block may be gone
}

// pendingImage has the leaves of an index of pending entries.
type pendingImage struct {
	Pending  int // number of entries
	blocks   *blockList
	from, to int // indexes in blocks
	item     int // bytes
}

// Image returns an image that is valid until the next change. It is not released.
func (s *Stream) Image() *StreamImage { return s.Freeze(nil) }

// Freeze returns the stream as it is now, as a Frozen.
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

// addLeaves reads only inner nodes. Following the chain of leaves would miss the cache at each.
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

// Nodes returns the number of nodes.
func (m *StreamImage) Nodes() int { return len(m.masters) }

// EachNode calls visit with the ID at which each node begins, and its listpack.
func (m *StreamImage) EachNode(visit func(master StreamID, lp Listpack)) {
	m.read(0, m.Nodes(), func(i int, block []byte) { visit(m.masters[i], listpackIn(block)) })
}

// EachEntry visits the entries in order. visit does not call Next.
func (m *StreamImage) EachEntry(visit func(entry *StreamEntries)) {
	it := StreamEntries{s: Stream{sp: new(Space)}} // commands use the digits of the real Space meanwhile
	m.EachNode(func(master StreamID, lp Listpack) {
		it.node = openStreamNode(master, lp)
		for p := it.node.first(); p != lp.End(); p = it.node.next(&it.entry) {
			if it.entry = it.node.entry(p); it.entry.flags&entryDeleted == 0 {
				it.open()
				visit(&it)
			}
		}
	})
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
