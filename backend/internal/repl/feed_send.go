package repl

import (
	"errors"
	"net"
	"os"
	"time"
)

const (
	maxFlush = 64 << 10 // maximum bytes that Flush sends to a replica itself; more would delay the event loop
	maxWrite = 1 << 20  // maximum bytes in one write by a replica's sending goroutine
)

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
	for _, f := range m.all() {
		if f.direct != nil && f.sending.TryLock() {
			f.flush()
			f.sending.Unlock()
		}
	}
	m.cfg.Stream.Wake()
}

// flush sends a small amount of pending data, as far as the kernel accepts it. The caller holds
// f.sending.
func (f *feed) flush() {
	r := f.reader.Load()
	end := r.Published()
	if end-r.Pos() > maxFlush {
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
	var renewed time.Time
	var pieces [][]byte
	r := f.reader.Load()
	for {
		var size int
		if pieces, size = r.Peek(pieces[:0], min(r.Published(), r.Pos()+maxWrite)); size == 0 {
			if err := f.awaitStream(r); err != nil {
				return err
			}
			continue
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
