package repl

import (
	"errors"
	"net"
	"os"
	"time"

	"holdfast/backend/internal/sock"
)

const (
	maxFlush = 64 << 10 // maximum bytes that Flush encrypts for a replica; more would delay the event loop
	maxWrite = 1 << 20  // maximum bytes in one write by a replica's sending goroutine
)

// maxPlainFlush is how many bytes Flush sends to all replicas together if it need not encrypt them. Copying them
// while they are in the processor's cache costs less than waking the goroutines.
const maxPlainFlush = 2 << 20

// maxFlushDelay is how long new stream data waits for the event loop to call Flush before the
// per-replica goroutines send it instead.
const maxFlushDelay = 25 * time.Millisecond

// ExpectFlush notes that the caller has published stream data and will call Flush later. If a long
// command delays that call, a timer makes the per-replica goroutines send the data. Otherwise the
// writes could exceed write-acks-timeout, and the sentinels would blame the replicas.
func (m *Feeds) ExpectFlush() {
	if m.flushExpected.Load() || m.flushExpected.Swap(true) {
		return
	}
	time.AfterFunc(maxFlushDelay, func() {
		m.flushExpected.Store(false)
		m.cfg.Stream.Wake()
	})
}

// Flush sends new stream data to the replicas. An event loop calls it instead of Stream.Wake. It
// writes directly to each replica that is caught up, which saves a thread wake-up, and wakes the
// sending goroutines of the others. It never waits for a replica.
func (m *Feeds) Flush() {
	feeds := m.all()
	for _, f := range feeds {
		if f.direct != nil && f.sending.TryLock() {
			f.flush(uint64(maxPlainFlush / len(feeds)))
			f.sending.Unlock()
		}
	}
	m.cfg.Stream.Wake()
}

// flush sends the pending data, as far as the kernel accepts it, unless there is too much. share is this
// replica's part of maxPlainFlush. The caller holds f.sending.
func (f *feed) flush(share uint64) {
	r := f.reader.Load()
	end := r.Published()
	if f.isCutOff() {
		return
	}
	if pending := end - r.Pos(); pending > maxFlush {
		if plain, ok := f.direct.(*sock.Conn); ok && pending <= share && f.ctx.Err() == nil {
			pieces, _ := r.Peek(make([][]byte, 0, sock.MaxVector), end)
			n, err := plain.TryWritev(pieces)
			if r.Advance(n); err != nil {
				f.end(err)
			}
		}
		return
	}
	for r.Pos() < end && f.ctx.Err() == nil {
		n, err := f.direct.TryWrite(r.Next())
		if err != nil {
			f.end(err)
		}
		if n == 0 {
			return
		}
		r.Advance(n)
	}
}

// stream sends the replication stream to the replica, starting at the offset of f.reader, until the
// connection ends.
func (f *feed) stream() error {
	f.setState(FeedOnline)
	f.streams.Store(true)
	var renewed time.Time
	var pieces, accesses [][]byte
	var unitEnd uint64 // where the accesses go into the stream
	r := f.reader.Load()
	for {
		if accesses == nil {
			accesses = f.takeAccesses()
			unitEnd = max(r.Published(), r.Pos())
		}
		var size int
		pieces, size = r.Peek(pieces[:0], min(unitEnd, r.Pos()+maxWrite))
		if r.Pos()+uint64(size) == unitEnd && !r.dropped() { // a dropped reader may have stopped within a unit
			pieces, accesses = append(pieces, accesses...), nil
		}
		if len(pieces) == 0 {
			if err := f.awaitStream(r); err != nil {
				return err
			}
			continue
		}
		if err := f.passCutoff(); err != nil {
			return err
		}
		if now := time.Now(); now.Sub(renewed) > keepalivePeriod {
			renewed = now
			_ = f.conn.SetWriteDeadline(now.Add(f.m.cfg.Timeout() + keepalivePeriod))
		}
		if err := f.writePieces(pieces); err != nil {
			if errors.Is(err, os.ErrDeadlineExceeded) {
				f.timedOut()
			}
			return err
		}
		clear(pieces)
		r.Advance(size)
	}
}

// awaitStream sleeps until there is replication data for this replica that no event loop has already
// sent with Feeds.Flush.
func (f *feed) awaitStream(r *Reader) error {
	f.sending.Unlock()
	defer f.sending.Lock()
	return r.Wait(f.ctx)
}

func (f *feed) writePieces(pieces [][]byte) error {
	if err := f.ctx.Err(); err != nil { // f.end closes the connection only a moment later
		return err
	}
	if f.direct != nil {
		_, err := f.direct.Writev(pieces)
		return err
	}
	buffers := net.Buffers(pieces)
	_, err := buffers.WriteTo(f.conn)
	return err
}
