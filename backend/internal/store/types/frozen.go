package types

// Frozen is a copy-on-write, point-in-time view of a key's large value: a *FrozenString, *FrozenList,
// *FrozenSet, *FrozenHash, *FrozenZSet or *StreamImage. A snapshot reads the view once, while commands
// may change or delete the key. The view shares all unchanged memory with the key's current value, so
// it costs extra memory only for parts that change before they are read. A value has at most one
// Frozen at a time.
//
// The snapshot may pause and let commands run inside any callback that it passes to a Frozen. Unless a
// method says otherwise, the arguments of a callback still stay valid until it returns.
type Frozen interface {
	// ReleaseStep releases about n of the allocations that the view still holds, and reports whether
	// all are released. It must be called until it returns true, even after the whole view was read.
	ReleaseStep(n int) (done bool)
}

// Pace is a callback that lets a snapshot pause while it reads a large value (a Frozen). It receives
// the number of bytes read since the last call.
type Pace func(bytes int)

// blockList lists the allocations of a list or stream that a snapshot has to read, in reading order.
// The allocations are not copied unless a command modifies them before they are read.
type blockList struct {
	a    *Arena
	refs []Ref // the blocks; an element is set to 0 once it has been read
	pace Pace  // called after each block is read, to let commands run; if nil, no commands run during the read, so copy-on-write is not needed
}

func (l *blockList) add(r Ref) {
	if l.pace != nil {
		l.a.share(r)
	}
	l.refs = append(l.refs, r)
}

// read calls visit for the blocks l.refs[from:to], and releases the snapshot's claim on each block
// after its visit.
func (l *blockList) read(from, to int, visit func(i int, block []byte)) {
	for i := from; i < to; i++ {
		r := l.refs[i]
		size := l.a.Cap(r)
		visit(i, l.a.Bytes(r, size))
		if l.pace != nil {
			l.refs[i] = 0
			l.a.disown(r)
			l.pace(size)
		}
	}
}

// ReleaseStep implements Frozen.
func (l *blockList) ReleaseStep(n int) (done bool) {
	n = min(n, len(l.refs))
	for _, r := range l.refs[:n] {
		if r != 0 {
			l.a.disown(r)
		}
	}
	l.refs = l.refs[n:]
	return len(l.refs) == 0
}
