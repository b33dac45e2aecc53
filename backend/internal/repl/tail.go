package repl

import "io"

// unitEnd is a stream offset at which a command or transaction ends, with the database that is
// selected there.
type unitEnd struct {
	known bool
	at    uint64
	db    int // index of the selected database; negative if unknown, in which case a SELECT precedes the next command
}

// markUnitEnd records that a command or transaction ends at the current write offset. Each chunk
// remembers its first such boundary, so that parsing can start there after earlier chunks were
// trimmed. Only the writer calls it.
func (b *Backlog) markUnitEnd(db int) {
	if u := &b.tail.firstUnitEnd; !u.known {
		*u = unitEnd{true, b.written, db}
	}
}

// lastUnitEnd returns the last recorded command or transaction boundary at or before the given offset.
// If there is none, it returns the first one after that offset. Nothing may be appended during the
// call.
func (b *Backlog) lastUnitEnd(from uint64) (last unitEnd) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for c := b.first; c != nil; c = c.next.Load() {
		if !c.firstUnitEnd.known {
			continue
		}
		if c.firstUnitEnd.at > from {
			if !last.known {
				last = c.firstUnitEnd
			}
			break
		}
		last = c.firstUnitEnd
	}
	return last
}

// Tail reads the last part of a stream, as far as the backlog has it. It yields whole commands and
// transactions, and ends where the stream ended when the Tail was created.
type Tail struct {
	From uint64 // replication offset of the first byte that the Tail returns
	DB   int    // database selected at From; negative if unknown, in which case a SELECT precedes the first command
	end  uint64
	r    *Reader
}

// Tail returns a reader that starts at the last recorded command or transaction boundary at or before
// the given offset, or at the first one after it if the backlog does not reach back so far. It returns
// nil if the backlog has recorded no boundary. The caller holds the engine lock, and closes the Tail.
func (s *Stream) Tail(from uint64) *Tail {
	s.Publish()
	e := s.log.lastUnitEnd(from)
	if !e.known {
		return nil
	}
	r := s.log.Reader(e.at, nil)
	if r == nil {
		return nil
	}
	return &Tail{From: e.at, DB: e.db, end: s.log.End(), r: r.Unlimited()}
}

// Read implements io.Reader.
func (t *Tail) Read(p []byte) (int, error) {
	if t.r.Pos() >= t.end {
		return 0, io.EOF
	}
	next := t.r.Next()
	if len(next) == 0 {
		return 0, io.ErrUnexpectedEOF // the reader was dropped because the stream was reset
	}
	n := copy(p, next[:min(uint64(len(next)), t.end-t.r.Pos())])
	t.r.Advance(n)
	return n, nil
}

// Close releases the part of the backlog that is kept for the Tail.
func (t *Tail) Close() { t.r.Close() }
