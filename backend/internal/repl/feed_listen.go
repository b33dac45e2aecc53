package repl

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"sync"
	"time"

	"holdfast/backend/internal/repl/accesslog"
	"holdfast/backend/resp"
)

const (
	// delegateAfter is the number of reads in quick succession after which a listener's goroutine lets
	// the event loop read the replica's acknowledgements.
	delegateAfter = 4
	// delegationCheck is the longest pause between two reads that still counts as quick succession. It
	// is also how often the listener's goroutine checks that the event loop is still reading.
	delegationCheck = 50 * time.Millisecond
	// maxPollReads is how often the event loop reads from one replica before it serves its clients again.
	maxPollReads = 64
	// maxIdleInput is the size of the largest buffer that a listener keeps after the request that needed it.
	maxIdleInput = 1 << 20
)

// EventLoop can read acknowledgements in place of a goroutine. netio.Loop implements it.
type EventLoop interface {
	Watch(control func(func(fd int) error) error, readable func()) (stop func())
}

// listener reads the acknowledgements of one replica.
//
// While acknowledgements arrive in quick succession, an event loop reads them, so it can send the
// waiting client replies without waking another thread. When the loop stops reading, the listener's
// goroutine takes over again: the loop may be executing a long command, and that must not make the
// replica look silent to the sentinels.
type listener struct {
	feed *feed

	reading sync.Mutex // guards the fields below; the goroutine holds it except while the event loop reads in its place
	parser  resp.Requests
	buf     []byte // received bytes that do not form a complete request yet
	filled  bool   // the last read filled buf, so TLS may have kept input that epoll does not report
	timed   bool   // the read deadline has been set since the replica was last heard
	quick   int    // number of consecutive reads that each came less than delegationCheck after the previous read
}

// listen reads acknowledgements until the connection ends, and returns the reason. A replica that
// is loading sends newlines to keep the connection alive.
func (f *feed) listen(unread []byte) error {
	l := &listener{feed: f, buf: append(make([]byte, 0, 1<<10), unread...)}
	l.reading.Lock()
	err := l.parse()
	for err == nil && f.ctx.Err() == nil {
		if l.quick >= delegateAfter && !l.filled && f.direct != nil && f.hello.Loop != nil {
			l.delegate()
			l.quick = 0
		} else {
			err = l.await()
		}
	}
	return err
}

// await waits for input for up to repl-timeout, and handles it.
func (l *listener) await() error {
	f := l.feed
	if !l.timed && !f.hello.Old { // a replica that sent SYNC never acknowledges
		l.timed = true
		_ = f.conn.SetReadDeadline(time.Now().Add(f.m.cfg.Timeout()))
	}
	queued := *f.state.Load() == FeedWait
	switch err := l.receive(f.conn.Read); {
	case !errors.Is(err, os.ErrDeadlineExceeded):
		return err
	case f.member && queued && *f.state.Load() != FeedOnline:
		l.timed = false
		return nil // not a timeout: the replica is silent because it is waiting for this master to finish another snapshot
	}
	f.timedOut()
	return errors.New("timeout waiting for an acknowledgement from the replica")
}

// delegate hands the reading of acknowledgements to the event loop. It returns once the loop has read
// nothing for a whole delegationCheck interval.
func (l *listener) delegate() {
	f := l.feed
	l.reading.Unlock()
	defer l.reading.Lock()
	stop := f.hello.Loop.Watch(f.direct.Control, l.poll)
	defer stop()
	for last := int64(0); last != f.heard.Load() && f.ctx.Err() == nil; wait(f.ctx, delegationCheck) {
		last = f.heard.Load()
	}
}

// poll handles the input that has arrived. It runs on the event loop.
func (l *listener) poll() {
	if l.feed.ctx.Err() != nil || !l.reading.TryLock() {
		return
	}
	defer l.reading.Unlock()
	for reads := 0; reads == 0 || l.filled && reads < maxPollReads; reads++ {
		if err := l.receive(l.feed.direct.TryRead); err != nil {
			l.feed.end(err)
			return
		}
	}
}

// receive reads once and handles the complete requests.
func (l *listener) receive(read func([]byte) (int, error)) error {
	n, err := read(l.buf[len(l.buf):cap(l.buf)])
	l.filled = len(l.buf)+n == cap(l.buf)
	switch {
	case n == 0 && err != nil:
		return fmt.Errorf("%w: %w", errReplicaClosed, err)
	case n == 0:
		return nil
	}
	l.buf = l.buf[:len(l.buf)+n]
	return l.parse()
}

// hear notes a sign of life from the replica.
func (l *listener) hear() {
	now := time.Now().UnixNano()
	if l.quick++; time.Duration(now-l.feed.heard.Swap(now)) > delegationCheck {
		l.quick = 0
	}
	l.timed = false
}

// parse handles the complete requests in the buffer, and makes room for more input.
func (l *listener) parse() error {
	rest, heard := l.buf, false
	for {
		args, n, err := l.parser.Next(rest)
		if err != nil {
			return err
		}
		if n == 0 {
			break
		}
		if !heard && !isAccesses(args) && !isOldAccesses(args) {
			heard = true
			l.hear()
		}
		if err := l.feed.handle(args); err != nil {
			return err
		}
		rest = rest[n:]
	}
	if cap(l.buf) > maxIdleInput && len(rest) < min(len(l.buf), maxIdleInput/2) {
		l.buf, l.parser = make([]byte, len(rest), len(rest)+1<<10), resp.Requests{} // the parser refers to the buffer
	}
	if l.buf = l.buf[:copy(l.buf, rest)]; len(l.buf) == cap(l.buf) {
		if len(l.buf) > l.maxRequest() {
			return errors.New("the replica sent an oversized request on its replication connection")
		}
		l.buf = slices.Grow(l.buf, len(l.buf))
	}
	return nil
}

func (l *listener) maxRequest() int {
	switch {
	case l.feed.member:
		return max(maxReport+resp.MaxInline, accesslog.MaxMessage)
	case l.feed.accesses != nil:
		return accesslog.MaxMessage
	}
	return resp.MaxInline
}
