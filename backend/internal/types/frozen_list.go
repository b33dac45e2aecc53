package types

// FrozenList is the Frozen of a large list. The reader calls either EachNode or Each.
type FrozenList struct {
	blockList
	gaps  []uint32 // qnode.gap of each block
	count int
}

// Freeze returns the list as it is now. The list must be a Quicklist.
func (l *List) Freeze(pace Pace) *FrozenList {
	nodes := l.quick().nodes()
	f := &FrozenList{blockList{l.sp.Arena, make([]Ref, 0, len(nodes)), pace}, make([]uint32, len(nodes)), l.Len()}
	for i, n := range nodes {
		f.add(n.ref)
		f.gaps[i] = n.gap
	}
	return f
}

// Len returns the number of elements.
func (f *FrozenList) Len() int { return f.count }

// Nodes returns the number of listpacks.
func (f *FrozenList) Nodes() int { return len(f.gaps) }

// EachNode visits the listpacks, from the head on.
func (f *FrozenList) EachNode(visit func(lp Listpack)) {
	f.read(0, f.Nodes(), func(i int, block []byte) { visit(listpackIn(block[f.gaps[i]:])) })
}

// Each visits the elements, from the head on.
func (f *FrozenList) Each(visit func(value []byte)) {
	var digits [MaxIntLen]byte // commands use those of the Space meanwhile
	f.EachNode(func(lp Listpack) {
		for p := lp.First(); p >= 0; p = lp.Next(p) {
			visit(lp.At(p).Bytes(&digits))
		}
	})
}
