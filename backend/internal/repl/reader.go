package repl

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"time"
)

var (
	errOutputLimit     = errors.New("client-output-buffer-limit of replicas exceeded")
	errHistoryReplaced = errors.New("the replication history was replaced")
	errHistoryRenamed  = errors.New("the replication id changed")
	errReaderClosed    = errors.New("reader closed")
)

// Reader reads a Backlog from a position on. One goroutine uses it.
type Reader struct {
	b    *Backlog
	at   *chunk
	pos  atomic.Uint64 // only its goroutine writes it; the writer of the backlog reads it for the lag
	wake chan struct{} // capacity 1
	idle atomic.Bool   // asleep in Wait, counted in b.waiting

	unlimited bool      // exempt from Limits
	member    bool      // exempt from Limits within the bound of the retention
	softSince time.Time // since when it is beyond the soft limit; b.mu guards it
	onDrop    func(why error)
	gone      chan struct{}
	why       error // set before gone is closed
}

// Reader returns a reader at pos, or nil if pos is outside the window. The caller closes it. When
// the backlog drops the reader, the reader's goroutine may be blocked in a write. onDrop must end
// that write, and must not block. It may be nil.
func (b *Backlog) Reader(pos uint64, onDrop func(why error)) *Reader {
	return b.newReader(pos, false, onDrop)
}

func (b *Backlog) newReader(pos uint64, member bool, onDrop func(why error)) *Reader {
	b.mu.Lock()
	defer b.mu.Unlock()
	if pos < b.first.start || pos > b.end.Load() {
		return nil
	}
	c := b.first
	for next := c.next.Load(); next != nil && next.start <= pos; next = c.next.Load() {
		c = next
	}
	if onDrop == nil {
		onDrop = func(error) {}
	}
	r := &Reader{b: b, at: c, member: member, onDrop: onDrop, wake: make(chan struct{}, 1), gone: make(chan struct{})}
	r.pos.Store(pos)
	c.held.Add(1)
	b.readers = append(b.readers, r)
	return r
}

// Next returns the published bytes at the reader's position that lie in one chunk, or nothing if
// there are none yet. They stay valid until Advance has passed them.
func (r *Reader) Next() []byte {
	end, pos := r.b.end.Load(), r.pos.Load()
	if pos >= end || r.dropped() {
		return nil
	}
	for pos >= r.at.start+uint64(len(r.at.buf)) {
		next := r.at.next.Load()
		next.held.Add(1) // before the old one is released, otherwise trim may take both
		r.at.held.Add(-1)
		r.at = next
	}
	from := pos - r.at.start
	to := min(uint64(len(r.at.buf)), end-r.at.start)
	return r.at.buf[from:to]
}

// Peek appends the bytes from the reader's position to upTo, which must be published, to pieces.
// It returns how many bytes they are, 0 if the reader was dropped. They stay valid until Advance
// has passed them.
func (r *Reader) Peek(pieces [][]byte, upTo uint64) ([][]byte, int) {
	first := r.Next()
	if first == nil {
		return pieces, 0
	}
	pos := r.pos.Load()
	for at, from := r.at, pos; from < upTo; at = at.next.Load() {
		end := min(upTo, at.start+uint64(len(at.buf)))
		pieces = append(pieces, at.buf[from-at.start:end-at.start])
		from = end
	}
	return pieces, int(upTo - pos)
}

// Published returns the position up to which there are bytes to read. For a reader that was dropped
// that is its own position.
func (r *Reader) Published() uint64 {
	end := r.b.end.Load() // read before dropped is checked: after a Reset, end belongs to another history
	if r.dropped() {
		return r.pos.Load()
	}
	return end
}

// Unlimited exempts the reader from Limits. The caller must make sure that the reader does not fall
// behind without bound.
func (r *Reader) Unlimited() *Reader {
	r.b.mu.Lock()
	defer r.b.mu.Unlock()
	r.unlimited = true
	return r
}

// Interrupt makes a Wait that is under way, or else the next one, return even if there is nothing
// to read.
func (r *Reader) Interrupt() {
	select {
	case r.wake <- struct{}{}:
	default:
	}
}

// Advance moves the reader past the first n bytes that Next or Peek returned.
func (r *Reader) Advance(n int) { r.pos.Store(r.pos.Load() + uint64(n)) }

// Pos returns the position of the reader.
func (r *Reader) Pos() uint64 { return r.pos.Load() }

// Wait sleeps until there are bytes to read. It returns the reason if the reader was dropped, or
// else the error of ctx.
func (r *Reader) Wait(ctx context.Context) error {
	r.idle.Store(true)
	r.b.waiting.Add(1)
	// The reader first announces that it sleeps and then looks for bytes. The writer first
	// publishes and then looks for sleeping readers. So at least one of the two sees the other.
	if r.b.end.Load() == r.pos.Load() && !r.dropped() {
		select {
		case <-r.wake:
		case <-r.gone:
		case <-ctx.Done():
		}
	}
	if r.idle.CompareAndSwap(true, false) {
		r.b.waiting.Add(-1)
	}
	if r.dropped() {
		return r.why
	}
	return ctx.Err()
}

// Err returns why the reader was dropped, nil if it was not.
func (r *Reader) Err() error {
	if r.dropped() {
		return r.why
	}
	return nil
}

// Close releases the part of the backlog that is kept for the reader.
func (r *Reader) Close() {
	r.b.mu.Lock()
	defer r.b.mu.Unlock()
	i := slices.Index(r.b.readers, r)
	if i < 0 {
		return
	}
	r.b.readers = slices.Delete(r.b.readers, i, i+1)
	r.at.held.Add(-1)
	r.onDrop = func(error) {}
	r.drop(errReaderClosed)
	r.b.trim(r.b.end.Load())
	r.b.spare = nil // after a slow reader the spare chunks are not needed any more
	r.b.measure()
}

// The caller of nudge and drop holds b.mu.

func (r *Reader) nudge() {
	if !r.idle.CompareAndSwap(true, false) {
		return
	}
	r.b.waiting.Add(-1)
	select {
	case r.wake <- struct{}{}:
	default:
	}
}

func (r *Reader) drop(why error) {
	if !r.dropped() {
		r.why = why
		close(r.gone)
		r.onDrop(why)
	}
}

func (r *Reader) dropped() bool {
	select {
	case <-r.gone:
		return true
	default:
		return false
	}
}
