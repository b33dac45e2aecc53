package types

import "unsafe"

// remove removes an item and reports whether it was there.
func (t ids) remove(id StreamID) bool {
	if t.root == 0 {
		return false
	}
	t.unshare(&t.root)
	left, removed := t.removeBelow(t.root, int(t.height), id)
	if !removed {
		return false
	}
	t.n--
	t.lower(left)
	if t.root != 0 && t.height == 0 {
		t.shrinkRoot()
	}
	return true
}

// shrinkRoot reallocates the tree's only leaf if it is less than half full.
func (t ids) shrinkRoot() {
	n := t.node(t.root)
	if 2*n.n >= n.room {
		return
	}
	t.unshare(&t.root)
	size := idNodeHeader + int(t.n)*t.item
	t.root = t.a.Realloc(t.root, size, size)
	t.node(t.root).room = uint32(t.roomOf(t.root, t.item))
}

// lower removes root levels that have a single child, and frees the root if it is empty.
func (t ids) lower(left int) {
	for left == 1 && t.height > 0 {
		r := t.root
		t.root = *t.node(r).child(0)
		t.freeNode(r)
		t.height--
		left = int(t.node(t.root).n)
	}
	if left == 0 {
		t.freeNode(t.root)
		t.root, t.height = 0, 0
	}
}

// removeBelow removes id from the subtree rooted at r, and returns how many items or children node r
// has left.
func (t ids) removeBelow(r Ref, level int, id StreamID) (left int, removed bool) {
	n := t.node(r)
	if level == 0 {
		i := n.before(id, t.item)
		if i == int(n.n) || *n.id(i, t.item) != id {
			return int(n.n), false
		}
		n.close(i, t.item)
		return int(n.n), true
	}
	i := n.childFor(id)
	t.unshare(n.child(i))
	child := *n.child(i)
	left, removed = t.removeBelow(child, level-1, id)
	switch {
	case !removed:
	case left == 0:
		t.unlink(child, level-1)
		n.close(i, idInnerItem)
	default:
		t.note(n, i, child, level-1)
		if i+1 < int(n.n) {
			t.merge(n, i, level-1)
		}
		if i > 0 {
			t.merge(n, i-1, level-1)
		}
	}
	return int(n.n), removed
}

// merge merges child i+1 into child i if they fit in one node, so that deletions leave the nodes half
// full on average.
func (t ids) merge(n *idNode, i, level int) {
	item, full := idInnerItem, idInnerCap
	if level == 0 {
		item, full = t.item, t.leafCap()
	}
	if int(t.node(*n.child(i)).n+t.node(*n.child(i + 1)).n) > full {
		return
	}
	t.unshare(n.child(i))
	t.unshare(n.child(i + 1))
	left, right := *n.child(i), *n.child(i + 1)
	a, b := t.node(left), t.node(right)
	for a.room < a.n+b.n {
		left = t.grow(left)
		a = t.node(left)
		*n.child(i) = left
	}
	b.moveTo(a, 0, item)
	t.unlink(right, level)
	n.close(i+1, idInnerItem)
}

// unlink frees a node, and takes a leaf out of the chain of leaves.
func (t ids) unlink(r Ref, level int) {
	if level == 0 {
		n := t.node(r)
		if n.prev != 0 {
			t.node(n.prev).next = n.next
		}
		if n.next != 0 {
			t.node(n.next).prev = n.prev
		}
	}
	t.freeNode(r)
}

// dropLast calls free for each value in the last leaf and then frees the leaf. It returns the number of
// values, or 0 if the tree is empty.
func (t ids) dropLast(free func(value unsafe.Pointer)) int {
	if t.root == 0 {
		return 0
	}
	c := t.last()
	count := int(c.leaf.n)
	for i := range count {
		free(unsafe.Add(c.leaf.at(i, t.item), StreamIDSize))
	}
	t.lower(t.dropBelow(t.root, int(t.height)))
	t.n -= uint32(count)
	return count
}

// dropBelow frees the last leaf below node r and returns how many children the node
// has left.
func (t ids) dropBelow(r Ref, level int) (left int) {
	if level == 0 {
		return 0
	}
	n := t.node(r)
	last := int(n.n) - 1
	if child := *n.child(last); t.dropBelow(child, level-1) == 0 {
		t.unlink(child, level-1)
		n.close(last, idInnerItem)
	}
	return int(n.n)
}
