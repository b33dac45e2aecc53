package repl

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"strconv"
	"sync/atomic"
	"syscall"
	"time"

	"holdfast/backend/resp"
)

// StandbyConfig adapts a Link to the master of a standby. Such a Link asks for a full resync only if it has no
// position, and acknowledges only the offset that Follower.Durable returns.
type StandbyConfig struct {
	Group string        // the standby's ID
	PSYNC func() string // returns the source's name for PSYNC
	// AcceptResync is called when the source offers a full resync. An error ends the connection.
	AcceptResync func() error
}

// errCopyFailed marks the end of an attempt for which a standby's source may have taken a snapshot.
var errCopyFailed = errors.New("the pauses between copies grow, but holdfast follow tries again at once")

// failCopy marks and explains err if it has ended a standby's copy. A source gives no reason for closing a link.
func (u *upstream) failCopy(err error) error {
	if u.l.cfg.Standby == nil || !u.from.Unfit || errors.Is(err, ErrAskAgain) {
		return err
	}
	if refusalIn(err) == nil && (errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, syscall.ECONNRESET)) {
		err = errors.New("the source has cut off the copy, probably at its client-output-buffer-limit for replicas: see its log, and raise that")
	}
	return fmt.Errorf("%w; %w", err, errCopyFailed)
}

// RetryNow forgets the last error, and ends the present or next pause between attempts. It does not block.
func (l *Link) RetryNow() {
	l.set(func(s *LinkStatus) { s.LastError = "" })
	select {
	case l.retryNow <- struct{}{}:
	default:
	}
}

// ackConfirmed sends a standby's acknowledgement. A broken connection is left for a read to report, so that the
// spooled part of the stream is applied first. The caller holds Link.applyLock.
func (u *upstream) ackConfirmed() {
	confirmed, _, _ := u.l.cfg.Follower.Durable()
	u.unconfirmed.Store(confirmed < u.applied)
	_ = u.write(resp.AppendCommand(nil, "REPLCONF", "ACK", strconv.FormatUint(min(confirmed, u.applied), 10)))
}

// requestStream acknowledges until ctx ends. After a snapshot with an EOF marker, a master holds its stream back
// until then.
func (u *upstream) requestStream(ctx context.Context) {
	for ; ctx.Err() == nil; wait(ctx, plainAckPeriod) {
		_ = u.l.enter(u.ack) // it fails only after Stop, which ends ctx
	}
}

// Spool is a temporary file that can be read while it grows.
type Spool interface {
	io.ReadWriter
	Close()
}

// readAhead moves a master's stream to a Spool as fast as it arrives. Otherwise the master's output limit would end
// every copy that takes long. Once the reader has caught up, it reads from the connection again.
type readAhead struct {
	conn     net.Conn
	spool    Spool        // nil after close
	unread   atomic.Int64 // bytes in spool
	stopping atomic.Bool
	done     chan struct{}
	err      error // why fill has failed; valid once done is closed
}

func startReadAhead(conn net.Conn, spool Spool) *readAhead {
	r := &readAhead{conn: conn, spool: spool, done: make(chan struct{})}
	go r.fill()
	return r
}

func (r *readAhead) fill() {
	defer close(r.done)
	buf := make([]byte, keepBuffer)
	for r.err == nil && !r.stopping.Load() {
		_ = r.conn.SetReadDeadline(time.Now().Add(plainAckPeriod))
		n, err := r.conn.Read(buf)
		if n > 0 {
			n, err = r.spool.Write(buf[:n])
			r.unread.Add(int64(n))
		}
		if !errors.Is(err, os.ErrDeadlineExceeded) {
			r.err = err
		}
	}
}

// Read implements io.Reader.
func (r *readAhead) Read(p []byte) (int, error) {
	if r.unread.Load() == 0 {
		r.stop()
	}
	if unread := r.unread.Load(); unread > 0 {
		n, err := r.spool.Read(p[:min(int64(len(p)), unread)])
		r.unread.Add(-int64(n))
		return n, err
	}
	r.close()
	if r.err != nil {
		return 0, r.err
	}
	return r.conn.Read(p)
}

func (r *readAhead) stop() {
	if !r.stopping.Swap(true) {
		_ = r.conn.SetReadDeadline(time.Now())
		<-r.done
	}
}

// close releases the spool. r may be nil.
func (r *readAhead) close() {
	if r != nil && r.spool != nil {
		r.stop()
		r.spool.Close()
		r.spool = nil
	}
}
