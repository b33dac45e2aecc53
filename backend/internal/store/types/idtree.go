package types

import "unsafe"

// idTree is an ordered index from StreamIDs to values of a few bytes: the listpacks of a stream, the
// pending entries of a group and those of a consumer. It is a B+ tree in the arena: items are stored in
// leaves, linked to their neighbours, and an inner node stores the smallest ID below each of its
// children.
//
// Redis uses a radix tree, which takes about 40 bytes per item for consecutive IDs. This tree needs
// little more than the item itself when IDs arrive in order, as they normally do.
//
// An idTree is embedded in a stream, consumer group or consumer, and does not record the size of its
// values. To use the tree, call bind with that size.
type idTree struct {
	root   Ref
	height uint32 // number of levels of inner nodes above the leaves
	n      uint32 // number of items in the tree; an arena has no room for more
	nodes  uint32 // number of leaves and inner nodes
}

// A tree node takes at most idNodeSize bytes. A leaf starts smaller and grows as needed, so that a
// tree with few items uses little memory.
const (
	idNodeSize   = 1024
	idNodeHeader = int(unsafe.Sizeof(idNode{}))
	idInnerItem  = StreamIDSize + 8
	idInnerCap   = (idNodeSize - idNodeHeader) / idInnerItem
)

// idNode is the header of a tree node. Its items follow: each is an ID and then a value (in a leaf) or
// a child (in an inner node).
type idNode struct {
	n          uint32
	room       uint32 // capacity of the node, in items
	next, prev Ref    // neighbouring leaves; unused in inner nodes
}

// ids is a handle for operations on an idTree, a B+ tree of stream IDs. It is valid until the
// allocation that embeds the tree is freed or moved.
type ids struct {
	a *Arena
	*idTree
	item int // size in bytes of one leaf item: a stream ID and its value
}

// bind returns a handle for operations on t. The argument "value" is the size of each value in the
// tree, in bytes, and must be a multiple of 8.
func (t *idTree) bind(a *Arena, value int) ids {
	return ids{a, t, StreamIDSize + value}
}

func (t ids) node(r Ref) *idNode { return (*idNode)(t.a.ptr(r)) }

func (t ids) leafCap() int { return (idNodeSize - idNodeHeader) / t.item }

// at returns the address of item i, given the item size.
func (n *idNode) at(i, item int) unsafe.Pointer {
	return unsafe.Add(unsafe.Pointer(n), idNodeHeader+i*item)
}

func (n *idNode) id(i, item int) *StreamID { return (*StreamID)(n.at(i, item)) }

func (n *idNode) child(i int) *Ref {
	return (*Ref)(unsafe.Add(n.at(i, idInnerItem), StreamIDSize))
}

// items returns the bytes of the node's items with indexes in [from, to). The last argument is the
// size of one item in bytes.
func (n *idNode) items(from, to, item int) []byte {
	return unsafe.Slice((*byte)(n.at(from, item)), (to-from)*item)
}

// newNode allocates an empty tree node that can hold at least "room" items of "item" bytes each.
func (t ids) newNode(room, item int) Ref {
	r := t.a.Alloc(idNodeHeader + room*item)
	if r == 0 {
		panic(ErrNoSpace)
	}
	*t.node(r) = idNode{room: uint32(t.roomOf(r, item))}
	t.nodes++
	return r
}

func (t ids) freeNode(r Ref) {
	t.a.Free(r)
	t.nodes--
}

func (t ids) roomOf(r Ref, item int) int {
	return (min(t.a.Cap(r), idNodeSize) - idNodeHeader) / item
}

// before returns the number of items in node n whose ID is lower than id. The last argument is the
// size of one item in bytes.
func (n *idNode) before(id StreamID, item int) int {
	low, high := 0, int(n.n)
	if high > 0 && n.id(high-1, item).Less(id) {
		return high // fast path: new IDs almost always go at the end
	}
	for low < high {
		if mid := (low + high) / 2; n.id(mid, item).Less(id) {
			low = mid + 1
		} else {
			high = mid
		}
	}
	return low
}

// childFor returns the index of the child that an ID belongs to.
func (n *idNode) childFor(id StreamID) int {
	i := n.before(id, idInnerItem)
	if i < int(n.n) && *n.id(i, idInnerItem) == id {
		return i
	}
	return max(i-1, 0)
}

// idCursor points to an item of a tree, or past its end. Any change of the tree makes it invalid.
type idCursor struct {
	t    ids
	leaf *idNode // the leaf that holds the current item; nil if the cursor is past the last item
	i    int
}

// seek returns a cursor on the first item that is not before id.
func (t ids) seek(id StreamID) idCursor {
	if t.root == 0 {
		return idCursor{}
	}
	r := t.root
	for range t.height {
		n := t.node(r)
		r = *n.child(n.childFor(id))
	}
	leaf := t.node(r)
	c := idCursor{t, leaf, leaf.before(id, t.item)}
	c.settle()
	return c
}

// seekLast returns a cursor on the last item that is not after id.
func (t ids) seekLast(id StreamID) idCursor {
	c := t.seek(id)
	if c.leaf == nil {
		return t.last()
	}
	if c.id() != id {
		c.prev()
	}
	return c
}

func (t ids) last() idCursor {
	if t.root == 0 {
		return idCursor{}
	}
	r := t.root
	for range t.height {
		n := t.node(r)
		r = *n.child(int(n.n) - 1)
	}
	leaf := t.node(r)
	return idCursor{t, leaf, int(leaf.n) - 1}
}

func (c *idCursor) ok() bool { return c.leaf != nil }

func (c *idCursor) id() StreamID { return *c.leaf.id(c.i, c.t.item) }

func (c *idCursor) value() unsafe.Pointer {
	return unsafe.Add(c.leaf.at(c.i, c.t.item), StreamIDSize)
}

func (c *idCursor) next() {
	c.i++
	c.settle()
}

// settle moves a cursor that is past its leaf's last item to the next leaf.
func (c *idCursor) settle() {
	if c.i < int(c.leaf.n) {
		return
	}
	next := c.leaf.next
	if c.leaf, c.i = nil, 0; next != 0 {
		c.leaf = c.t.node(next)
	}
}

func (c *idCursor) prev() {
	if c.i > 0 {
		c.i--
		return
	}
	prev := c.leaf.prev
	if c.leaf = nil; prev != 0 {
		c.leaf = c.t.node(prev)
		c.i = int(c.leaf.n) - 1
	}
}

// find returns the value of id, or nil if it is not there. It is valid until the tree is changed.
func (t ids) find(id StreamID) unsafe.Pointer {
	c := t.seek(id)
	if !c.ok() || c.id() != id {
		return nil
	}
	return c.value()
}

// memory returns the size of the tree in bytes. Only the last leaf can be smaller than idNodeSize.
func (t ids) memory() int {
	if t.root == 0 {
		return 0
	}
	return int(t.nodes-1)*idNodeSize + BlockSize(idNodeHeader+int(t.last().leaf.room)*t.item)
}
