package types

// Stage allocates a buffer of n bytes in the arena, into which the caller can read a large listpack
// while loading RDB data. It returns nil if there is no space. If the caller passes the buffer to
// LoadNode, the collection takes it over without copying. The caller must always call Unstage
// afterwards.
func (sp *Space) Stage(n int) []byte {
	if sp.staged = sp.Arena.Alloc(n); sp.staged == 0 {
		return nil
	}
	return sp.Arena.Bytes(sp.staged, n)
}

// Unstage frees the buffer that Stage returned, unless LoadNode has adopted it.
func (sp *Space) Unstage() {
	sp.Arena.Free(sp.staged)
	sp.staged = 0
}

// Reserve sets field to an uninitialized value of n bytes and returns the value, so that a long value
// can be loaded directly into it. It returns nil if there is no space.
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
