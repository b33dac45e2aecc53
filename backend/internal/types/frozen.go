package types

// Frozen is a large value as it was at one moment: a *FrozenString, *FrozenList, *FrozenSet,
// *FrozenHash, *FrozenZSet or *StreamImage. A snapshot reads it once, while commands change or free
// the live value. The two share all blocks that have not changed (see sharing), so a Frozen
// occupies only what has changed before it was read. A value has one Frozen at a time.
//
// The reader may let commands run within any callback. Unless a method says otherwise, the
// arguments of a callback stay valid until it returns.
type Frozen interface {
	// ReleaseStep gives up about n of the blocks that were not read, and reports whether none is
	// left. The owner calls it until then, also after reading everything.
	ReleaseStep(n int) (done bool)
}

// Pace is called while a Frozen is read, with the number of bytes read since the last call.
type Pace func(bytes int)

// blockList has the blocks that a Frozen shares, in the order in which they are read.
type blockList struct {
	a    *Arena
	refs []Ref // 0: was read
	pace Pace  // nil: the blocks are not shared, because they are read before anything changes
}

func (l *blockList) add(r Ref) {
	if l.pace != nil {
		l.a.share(r)
	}
	l.refs = append(l.refs, r)
}

// read visits the blocks from one index up to another, and gives each up after its visit.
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
