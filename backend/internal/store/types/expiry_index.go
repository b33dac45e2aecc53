package types

import "unsafe"

// ExpiryIndex orders the entries of a Dict by a time in Unix ms. A large hash uses it to find its
// expired fields, and a database uses it to find the hashes that have such fields.
//
// It is the B+ tree that streams use, keyed by the time and the entry's address. Comparing keys thus
// never reads an entry, even if a million entries have the same time. In return, the owner must call
// Move whenever an entry's address changes.
//
// Time 0 means that an entry does not expire. Add, Remove and Move ignore such entries, even on a nil
// index.
type ExpiryIndex struct {
	a    *Arena
	tree idTree
}

// NewExpiryIndex returns an empty index, which occupies nothing in the arena.
func NewExpiryIndex(a *Arena) *ExpiryIndex { return &ExpiryIndex{a: a} }

func (x *ExpiryIndex) ids() ids { return x.tree.bind(x.a, 0) }

// Len returns the number of entries.
func (x *ExpiryIndex) Len() int { return int(x.tree.n) }

// Add adds entry e with the given time.
func (x *ExpiryIndex) Add(at int64, e Ref) {
	if at != 0 {
		x.ids().put(StreamID{uint64(at), uint64(e)})
	}
}

// Remove removes entry e, which was added with the given time.
func (x *ExpiryIndex) Remove(at int64, e Ref) {
	if at != 0 {
		x.ids().remove(StreamID{uint64(at), uint64(e)})
	}
}

// Move records the new address of an entry that was added with the given time.
func (x *ExpiryIndex) Move(at int64, from, to Ref) {
	if from != to {
		x.Remove(at, from)
		x.Add(at, to)
	}
}

// First returns the earliest time and its entry, or zeros if the index is empty.
func (x *ExpiryIndex) First() (at int64, e Ref) {
	if x.tree.root == 0 {
		return 0, 0
	}
	// The first key of every node, and so of the root, is the smallest key below that node.
	id := x.ids().node(x.tree.root).id(0, StreamIDSize)
	return int64(id.Ms), Ref(id.Seq)
}

// each visits the entries in the order of their times.
func (x *ExpiryIndex) each(visit func(e Ref)) {
	for c := x.ids().seek(StreamID{}); c.ok(); c.next() {
		visit(Ref(c.id().Seq))
	}
}

// countBefore returns how many entries have a time before now. It counts a leaf at a time.
func (x *ExpiryIndex) countBefore(now int64) (n int) {
	limit := StreamID{Ms: uint64(now)}
	for c := x.ids().seek(StreamID{}); c.ok() && c.id().Less(limit); c.settle() {
		c.i = c.leaf.before(limit, StreamIDSize)
		n += c.i
	}
	return n
}

// Overhead estimates the size of the index in bytes, assuming that its nodes are three quarters full.
func (x *ExpiryIndex) Overhead() int { return x.Len() * StreamIDSize * 4 / 3 }

// clearStep frees up to *n leaves, subtracts their number from *n, and reports whether the index is
// empty.
func (x *ExpiryIndex) clearStep(n *int) (done bool) {
	for ; *n > 0 && x.Len() > 0; *n-- {
		x.ids().dropLast(func(unsafe.Pointer) {})
	}
	return x.Len() == 0
}

// ExpiryIndex defragments the nodes of x until the work budget is used up, and reports whether it has
// finished.
func (c *Compactor) ExpiryIndex(x *ExpiryIndex, at *CompactCursor) (done bool) {
	return c.ids(x.ids(), &at.nodes, nil)
}
