package store

import "holdfast/backend/internal/store/types"

// heap is the memory of a set of databases. It has an arena for keys and values, and a table for the Go objects of
// large collections, which entries refer to by index. FLUSHALL starts a new heap and releases the old heap as a whole.
type heap struct {
	arena *types.Arena
	space *types.Space
	large largeTable

	compaction compaction

	garbage  []types.Large // values of deleted keys, which Store.Tidy frees later, a few elements at a time
	detached []*keyspace   // content of flushed databases, which Tidy frees in steps
	keys     int           // how many keys an old heap had when FLUSHALL replaced it
}

func newHeap(limits types.Limits, k types.HashKey) (*heap, error) {
	a, err := types.NewArena(k)
	if err != nil {
		return nil, err
	}
	sp := types.NewSpace(a)
	sp.Limits = limits
	return &heap{arena: a, space: sp}, nil
}

func (h *heap) close() {
	h.arena.Close()
	*h = heap{}
}

// discard frees a value that no key holds any more. Tidy frees large ones later, since deleting a
// key with a million elements must not hold up other commands.
func (h *heap) discard(r types.Root) {
	const now = 64 // values with up to this many elements are freed immediately
	if pieces := h.space.Pieces(r); pieces != nil && pieces.Len() > now {
		h.garbage = append(h.garbage, pieces)
		return
	}
	h.space.Free(r)
}
