package types

import (
	"encoding/binary"
	"slices"
)

// Quicklist is a large list: an ordered array of references to listpacks of up to
// list-max-listpack-size in the arena. The array replaces Redis's linked list. It holds no pointers,
// and with 8 KiB nodes it takes 2 MiB per gigabyte of list.
type Quicklist struct {
	sp    *Space
	array []qnode // the list's nodes are array[head:]; the free slots before head make prepending cheap
	head  int
	count int
}

// qnode is one node of a Quicklist: a listpack and its element count. gap is the number of unused
// bytes before the listpack in its allocation. The gap lets a list grow and shrink at its head without
// moving the other elements (see qnode.go).
type qnode struct {
	ref        Ref
	count, gap uint32
}

// Len returns the number of elements.
func (q *Quicklist) Len() int { return q.count }

// Nodes returns the number of listpacks.
func (q *Quicklist) Nodes() int { return len(q.nodes()) }

// Bytes returns the length of all listpacks together.
func (q *Quicklist) Bytes() (sum int) {
	for i := range q.nodes() {
		sum += len(q.lp(i))
	}
	return sum
}

func (q *Quicklist) nodes() []qnode { return q.array[q.head:] }

func (q *Quicklist) lp(node int) Listpack { return q.sp.nodeListpack(&q.nodes()[node]) }

// ClearStep frees nodes from the end of the list until about n elements are gone. It reports whether
// the list is now empty.
func (q *Quicklist) ClearStep(n int) bool {
	for len(q.array) > q.head && n > 0 {
		last := len(q.array) - 1
		n -= int(q.array[last].count) + 1
		q.sp.Arena.Free(q.array[last].ref)
		q.array = q.array[:last]
	}
	return len(q.array) == q.head
}

// insertNode puts a node before index i of the nodes.
func (q *Quicklist) insertNode(i int, n qnode) {
	if i > 0 {
		q.array = slices.Insert(q.array, q.head+i, n)
		return
	}
	if q.head == 0 {
		room := len(q.array)/2 + 4
		grown := make([]qnode, room+len(q.array), 2*room+len(q.array))
		copy(grown[room:], q.array)
		q.array, q.head = grown, room
	}
	q.head--
	q.array[q.head] = n
}

// removeNodes removes n nodes, starting at index i, from the node array. The caller has already freed
// their listpacks.
func (q *Quicklist) removeNodes(i, n int) {
	if after := len(q.nodes()) - i - n; after < i {
		q.array = slices.Delete(q.array, q.head+i, q.head+i+n)
	} else {
		copy(q.nodes()[n:], q.nodes()[:i])
		q.head += n
	}
	const slack = 64
	switch {
	case cap(q.array) > 4*q.Nodes()+4*slack: // the list has shrunk a lot
		q.array, q.head = slices.Clone(q.nodes()), 0
	case q.head > len(q.array)/2 && q.head > slack: // reclaim the front, or a list used as a queue would grow the array forever
		q.array = q.array[:copy(q.array, q.array[q.head:])]
		q.head = 0
	}
}

// locate converts a list index to the index of a node and the index within that node. It searches from
// the nearer end of the list. If index equals the list's length, it returns the position after the
// last node's last element.
func (q *Quicklist) locate(index int) (node, at int) {
	nodes := q.nodes()
	if index < q.count/2 {
		for ; index >= int(nodes[node].count); node++ {
			index -= int(nodes[node].count)
		}
		return node, index
	}
	node = len(nodes) - 1
	start := q.count - int(nodes[node].count)
	for ; index < start; start -= int(nodes[node].count) {
		node--
	}
	return node, index - start
}

// takes reports whether an element of size bytes fits into the node, using a conservative estimate.
func (q *Quicklist) takes(node, size int) bool {
	const overhead = 8 // Redis's estimate of an element's overhead, so that nodes split at the same points
	return q.sp.nodeHolds(len(q.lp(node))+size+overhead, int(q.nodes()[node].count)+1)
}

// put inserts element e into the given node, at index "at" within that node.
func (q *Quicklist) put(node, at int, e *element) {
	n := &q.nodes()[node]
	lp := q.sp.nodeListpack(n)
	p := lp.End()
	if at < int(n.count) {
		p = lp.Seek(at)
	}
	q.sp.spliceNode(n, p, 0, e, 1)
	n.count++
	q.count++
}

// putNode inserts a node with one element before index i of the nodes.
func (q *Quicklist) putNode(i int, e *element) {
	q.insertNode(i, qnode{ref: q.sp.newListpack(lpEmptySize + e.size())})
	q.put(i, 0, e)
}

// insert inserts value before the element with the given index. If index equals the list's length, it
// appends value.
func (q *Quicklist) insert(index int, value []byte) {
	e := encodeString(value)
	if len(q.nodes()) == 0 {
		q.putNode(0, &e)
		return
	}
	node, at := q.locate(index)
	if q.takes(node, len(value)) {
		q.put(node, at, &e)
		return
	}
	e.str = q.sp.detach(e.str, q.sp.block(q.nodes()[node].ref))
	inside := at > 0 && at < int(q.nodes()[node].count)
	if inside {
		q.split(node, at)
	}
	if at > 0 {
		node++
	}
	// The new element now belongs between two nodes: those with the indexes node-1 and node.
	switch last := len(q.nodes()); {
	case node > 0 && q.takes(node-1, len(value)):
		q.put(node-1, int(q.nodes()[node-1].count), &e)
	case node < last && q.takes(node, len(value)):
		q.put(node, 0, &e)
	default:
		q.putNode(node, &e)
	}
	if inside {
		q.coalesce(node-2, node+2)
	}
}

// split divides the given node in two. The elements [0:at] stay, and the rest move to a new node after
// it.
func (q *Quicklist) split(node, at int) {
	n := q.nodes()[node]
	q.sp.closeGap(&n)
	lp := q.sp.listpack(n.ref)
	p := lp.Seek(at)
	right := q.sp.newListpack(lpEmptySize + lp.End() - p)
	q.sp.graft(&right, lp[p:lp.End()], int(n.count)-at)
	q.sp.splice(&n.ref, p, lp.End()-p, &element{}, at-int(n.count))
	q.insertNode(node+1, qnode{ref: right, count: n.count - uint32(at)})
	q.nodes()[node] = qnode{ref: n.ref, count: uint32(at)}
}

// coalesce frees the empty nodes among those with indexes from first to last, and joins neighbours whose
// elements fit in one listpack. Otherwise changes in the middle would leave many small nodes. The range
// may extend beyond the list.
func (q *Quicklist) coalesce(first, last int) {
	nodes := q.nodes()
	first, last = max(first, 0), min(last, len(nodes)-1)
	end := first // nodes[first:end] are the nodes that remain so far
	for i := first; i <= last; i++ {
		n := nodes[i]
		if n.count == 0 || end > first && q.absorb(&nodes[end-1], &n) {
			q.sp.Arena.Free(n.ref)
			continue
		}
		nodes[end] = n
		end++
	}
	if end <= last {
		q.removeNodes(end, last+1-end)
	}
}

// absorb appends the elements of node b to node a if they fit, and reports whether it did.
func (q *Quicklist) absorb(a, b *qnode) bool {
	left, right := q.sp.nodeListpack(a), q.sp.nodeListpack(b)
	if !q.sp.nodeHolds(len(left)+len(right)-lpEmptySize, int(a.count+b.count)) {
		return false
	}
	q.sp.closeGap(a)
	q.sp.graft(&a.ref, right[lpHeaderSize:right.End()], int(b.count))
	a.count += b.count
	return true
}

// removeRange removes n elements starting at an index; they must exist.
func (q *Quicklist) removeRange(index, n int) {
	if n == 0 {
		return
	}
	node, at := q.locate(index)
	q.count -= n
	if cut := min(n, int(q.nodes()[node].count)-at); at > 0 || cut < int(q.nodes()[node].count) {
		q.cut(node, at, cut)
		n -= cut
		node++
	}
	whole := 0
	for nodes := q.nodes()[node:]; n > 0 && n >= int(nodes[whole].count); whole++ {
		n -= int(nodes[whole].count)
		q.sp.Arena.Free(nodes[whole].ref)
	}
	if whole > 0 {
		q.removeNodes(node, whole)
	}
	if n > 0 {
		q.cut(node, 0, n)
	}
}

// cut removes the elements [at, at+n) from the given node, which must not become empty.
func (q *Quicklist) cut(node, at, n int) {
	qn := &q.nodes()[node]
	lp := q.sp.nodeListpack(qn)
	p := lp.Seek(at)
	end := p
	for range n {
		end += lp.spanAt(end)
	}
	q.sp.spliceNode(qn, p, end-p, &element{}, -n)
	qn.count -= uint32(n)
}

// nodeHolds reports whether a listpack of this size and count fits in one node. A positive
// list-max-listpack-size limits the count (and the size to 8 KiB); a negative one limits the size.
func (sp *Space) nodeHolds(size, count int) bool {
	maxSize, maxCount := sp.nodeLimit()
	return size <= maxSize && count <= maxCount
}

func (sp *Space) nodeLimit() (size, count int) {
	const unlimited = 1 << 30
	if fill := sp.Limits.ListMaxListpackSize; fill < 0 {
		return 2048 << min(-fill, 5), unlimited
	} else {
		return 8192, max(fill, 1)
	}
}

// graft appends count encoded elements to the listpack in block *r.
func (sp *Space) graft(r *Ref, elements []byte, count int) {
	lp := sp.listpack(*r)
	total := len(lp) + len(elements)
	before := binary.LittleEndian.Uint16(lp[4:])
	block := sp.resize(r, len(lp), total)
	copy(block[len(lp)-1:], elements)
	block[total-1] = lpEnd
	Listpack(block[:total]).setHeader(before, count)
}
