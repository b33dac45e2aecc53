package repl

// Only this package's tests need these.

// DefaultBacklog is the default of repl-backlog-size, in bytes.
const DefaultBacklog = 1 << 20

// Err returns why the reader was dropped, or nil if it was not.
func (r *Reader) Err() error {
	if r.dropped() {
		return r.why
	}
	return nil
}
