package types

// FrozenList is a point-in-time view of a large list, for a snapshot. It can be read only once, with
// either EachNode or Each.
type FrozenList struct {
	blockList
	gaps  []uint32 // for each block, the number of unused bytes before its listpack
	count int
}

// Freeze returns a point-in-time view of the list for a snapshot. The list must have the quicklist
// encoding.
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

// EachNode visits the listpacks, starting at the head.
func (f *FrozenList) EachNode(visit func(lp Listpack)) {
	f.read(0, f.Nodes(), func(i int, block []byte) { visit(listpackIn(block[f.gaps[i]:])) })
}

// Each visits the elements, starting at the head.
func (f *FrozenList) Each(visit func(value []byte)) {
	var digits [MaxIntLen]byte // a local buffer for formatting integers; commands may overwrite the shared buffer during visit
	f.EachNode(func(lp Listpack) {
		for p := lp.First(); p >= 0; p = lp.Next(p) {
			visit(lp.At(p).Bytes(&digits))
		}
	})
}
