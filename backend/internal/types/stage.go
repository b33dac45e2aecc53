package types

// Stage returns a block of n bytes into which a loader reads a long node, nil if there is no space.
// LoadNode takes over that block instead of copying it. The loader calls Unstage in any case.
func (sp *Space) Stage(n int) []byte {
	if sp.staged = sp.Arena.Alloc(n); sp.staged == 0 {
		return nil
	}
	return sp.Arena.Bytes(sp.staged, n)
}

// Unstage frees the block of Stage, unless it was taken over.
func (sp *Space) Unstage() {
	sp.Arena.Free(sp.staged)
	sp.staged = 0
}

// Reserve gives a field a long value of n bytes, which a loader then writes. It returns nil if there
// is no space.
func (h *Hash) Reserve(field []byte, n int) []byte {
	if !h.large() {
		h.convert()
	}
	d := h.dict()
	e, _ := d.FindOrInsert(field, n)
	if e = d.Resize(e, n); e == 0 {
		return nil
	}
	return d.Value(e)
}
