package repl

import "slices"

const (
	maxSpareBytes = 64 << 20
	fewSpares     = 2 // this many spare chunks are kept even when memory is short, as they are not worth a garbage collection
)

// spares holds chunks that were trimmed from the backlog, for reuse. The backlog grows and shrinks
// with each large value and with the lag of its readers, and allocating a chunk takes several times as
// long as filling it. The Backlog's mutex guards spares.
type spares struct {
	chunks []*chunk // a stack: the newest is the most likely to be in the processor's cache
	unused int      // number of chunks at the bottom of the stack that were not needed since the last call of decay
}

func (s *spares) put(c *chunk) {
	if (len(s.chunks)+1)*len(c.buf) <= maxSpareBytes {
		c.next.Store(nil) // otherwise it would keep all later chunks reachable
		s.chunks = append(s.chunks, c)
	}
}

// take removes and returns the most recently added spare chunk, or nil if there is none.
func (s *spares) take() *chunk {
	last := len(s.chunks) - 1
	if last < 0 {
		return nil
	}
	c := s.chunks[last]
	s.chunks[last], s.chunks, s.unused = nil, s.chunks[:last], min(s.unused, last)
	return c
}

// decay drops the spare chunks that have not been reused since the previous call of decay.
func (s *spares) decay() {
	s.chunks = slices.Delete(s.chunks, 0, s.unused)
	s.unused = len(s.chunks)
}

// Decay releases the memory that the backlog has not needed since the last call. The node calls it
// every second, from any goroutine.
func (b *Backlog) Decay() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.trim(b.End())
	b.spares.decay()
	b.measure()
}
