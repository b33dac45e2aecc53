package types

import "encoding/binary"

// nodeListpack returns the listpack of quicklist node n. The slice's capacity extends to the end of
// the node's allocation.
func (sp *Space) nodeListpack(n *qnode) Listpack { return listpackIn(sp.block(n.ref)[n.gap:]) }

// spliceNode replaces bytes [p, p+old) of a quicklist node's listpack with element e. delta is the
// change in the element count. For an edit of the first element, it moves the listpack's header
// instead of all following elements.
func (sp *Space) spliceNode(n *qnode, p, old int, e *element, delta int) {
	sp.Arena.unshare(&n.ref)
	block, lp := sp.block(n.ref), sp.nodeListpack(n)
	if within(e.str, block) {
		e = &element{e.head, e.headLen, sp.detach(e.str, block)}
	}
	grows := e.size() - old
	size := len(lp) + grows
	keeps := size >= len(block)/2 || grows > 0 // false if the allocation should shrink, as less than half stays in use
	switch {
	case p == lpHeaderSize && keeps:
		sp.spliceHead(n, old, e, delta)
	case size <= cap(lp) && keeps:
		lp.splice(p, old, e, delta)
	default:
		sp.closeGap(n)
		sp.splice(&n.ref, p, old, e, delta)
	}
}

// spliceHead replaces the start of a node's elements with e; old is the number of bytes replaced. Only
// the listpack's header moves, which grows or shrinks the unused gap before the listpack.
func (sp *Space) spliceHead(n *qnode, old int, e *element, delta int) {
	grows := e.size() - old
	if grows > int(n.gap) {
		sp.widenGap(n, grows)
	}
	lp := sp.nodeListpack(n)
	count, end := binary.LittleEndian.Uint16(lp[4:]), int(n.gap)+len(lp)
	n.gap = uint32(int(n.gap) - grows)
	lp = Listpack(sp.block(n.ref)[n.gap:end])
	if e.size() > 0 {
		e.write(lp[lpHeaderSize:])
	}
	lp.setHeader(count, delta)
}

// widenGap enlarges the unused gap before a node's listpack to at least the given number of bytes. The
// gap gets at least half of the node's free space, so that the elements rarely move, whichever end
// grows.
func (sp *Space) widenGap(n *qnode, need int) {
	lp := sp.nodeListpack(n)
	if room := len(sp.block(n.ref)) - len(lp); room < need {
		sp.closeGap(n)
		sp.resize(&n.ref, len(lp), len(lp)+need)
	}
	block := sp.block(n.ref)
	gap := max((len(block)-len(lp))/2, need)
	copy(block[gap:], block[n.gap:int(n.gap)+len(lp)])
	n.gap = uint32(gap)
}

// closeGap moves a node's listpack to the start of its allocation, where the general listpack edits
// expect it. If a snapshot still needs the node, closeGap copies it first, so the node may be modified
// afterwards.
func (sp *Space) closeGap(n *qnode) {
	sp.Arena.unshare(&n.ref)
	if n.gap > 0 {
		block := sp.block(n.ref)
		copy(block, listpackIn(block[n.gap:]))
		n.gap = 0
	}
}
