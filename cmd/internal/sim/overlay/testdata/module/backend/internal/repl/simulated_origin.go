package repl

// Extent returns the offset at which the backlog was last empty, its end, and repl-backlog-size. It takes no lock, which
// a frozen node might hold.
func (b *Backlog) Extent() (origin, end, size uint64) { return b.origin, b.written, b.size }
