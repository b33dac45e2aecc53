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
	errHistoryReplaced = errors.New("the replication history was replaced on this node, so the old replication stream cannot be read any further")
	errHistoryRenamed  = errors.New("the replication id changed on this node, so its replicas must reconnect")
	errReaderClosed    = errors.New("reader closed")
)

// Reader reads a Backlog starting at a position. One goroutine uses it.
type Reader struct {
	b    *Backlog
	at   *chunk
	pos  atomic.Uint64 // offset of the next byte to read; the backlog's writer loads it to compute the lag
	wake chan struct{} // wakes the reader from Wait; capacity 1
	idle atomic.Bool   // true while the reader sleeps in Wait; b.waiting counts these readers

	unlimited bool      // the reader is never dropped for lagging (see Limits)
	member    bool      // true if the reader sends to a node of the same group; it may then lag by retention.bound bytes without being dropped
	softSince time.Time // when the lag began to exceed the soft limit; guarded by b.mu
	onDrop    func(why error)
	gone      chan struct{}
	why       error // why the reader was dropped; set before the gone channel is closed
}

// Reader returns a reader that starts at offset pos, or nil if the backlog does not hold that offset.
// The caller closes it. onDrop, which may be nil, is called when the backlog drops the reader. It must
// interrupt any write that the reader's goroutine is blocked in, and must not block itself.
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

// Next returns the next unread bytes of the backlog, up to the end of the current memory chunk. It
// returns nothing if there are none yet. The bytes stay valid until Advance has moved past them.
func (r *Reader) Next() []byte {
	end, pos := r.b.end.Load(), r.pos.Load()
	if pos >= end || r.dropped() {
		return nil
	}
	for pos >= r.at.start+uint64(len(r.at.buf)) {
		next := r.at.next.Load()
		next.held.Add(1) // pin the next chunk before releasing the current one, or trim could free both
		r.at.held.Add(-1)
		r.at = next
	}
	from := pos - r.at.start
	to := min(uint64(len(r.at.buf)), end-r.at.start)
	return r.at.buf[from:to]
}

// Peek appends to "pieces" the slices of the backlog between the reader's position and offset upTo,
// which must not exceed r.Published(). It also returns their total size in bytes, or 0 if the reader
// was dropped. The slices stay valid until Advance has moved past them.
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

// Published returns the replication offset up to which the backlog has bytes to read. If the backlog
// has dropped r, it returns r's current offset, so that nothing is left to read.
func (r *Reader) Published() uint64 {
	end := r.b.end.Load() // load this before checking dropped: after a Reset, b.end is an offset in a different stream
	if r.dropped() {
		return r.pos.Load()
	}
	return end
}

// Unlimited exempts the reader from the lag limits at which the backlog drops readers. The caller must
// make sure that the reader does not fall behind without bound.
func (r *Reader) Unlimited() *Reader {
	r.b.mu.Lock()
	defer r.b.mu.Unlock()
	r.unlimited = true
	return r
}

// Interrupt makes a Wait that is in progress, or else the next one, return even if there is nothing to
// read.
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

// Wait sleeps until there are bytes to read, the backlog drops the reader, or ctx is done. It returns
// the reason for the drop if there was one, and ctx.Err() otherwise.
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
	r.b.spares = spares{} // free the chunks that may have piled up behind this reader instead of keeping them for reuse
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
