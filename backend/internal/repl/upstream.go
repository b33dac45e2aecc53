package repl

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"holdfast/backend/internal/repl/accesslog"
	"holdfast/backend/internal/repl/dataclock"
	"holdfast/backend/internal/sock"
	"holdfast/backend/netio/pace"
	"holdfast/backend/resp"
)

// maxLine is the longest line that a master may send before the stream begins.
const maxLine = 4 << 10

// plainAckPeriod replaces ackPeriod while data arrives from a plain Redis master. Its FAILOVER command
// pauses writes until the next acknowledgement, and does not ask for one.
const plainAckPeriod = 50 * time.Millisecond

// upstream is one connection to a master. One goroutine reads from it.
type upstream struct {
	l       *Link
	conn    net.Conn
	in      io.Reader  // reads from conn
	ahead   *readAhead // nil unless Loaded.Spool was set
	master  Master
	clock   dataclock.Reading // the master's time in its reply to the handshake
	from    ResumePoint       // the position that PSYNC asks for
	sync    Sync              // describes the full resync, if the master has asked for one
	cut     splitter          // splits the stream into commands and transactions; also buffers the handshake
	arrived uint64            // the last result of cut.arrived
	// applied is the stream offset up to which this replica has executed the master's commands.
	// Link.applyLock guards the fields applied and out.
	applied uint64
	out     []byte

	accesses    *accesslog.Peer // nil unless the master is a Holdfast node
	unconfirmed atomic.Bool     // a standby has acknowledged less than it has applied
}

func newUpstream(l *Link, conn net.Conn) *upstream {
	u := &upstream{l: l, conn: conn, in: conn, master: Master{Addr: l.cfg.Addr}}
	u.cut.maxUnit, u.cut.demand = l.cfg.MaxUnit, l.cfg.Memory
	u.cut.req.BulkLimit = resp.MaxStored // the master has checked the size of its clients' arguments
	return u
}

// start sets the position at which the stream begins, and the database that is selected there.
func (u *upstream) start(pos uint64, db int) {
	u.applied = pos
	u.cut.base, u.cut.db, u.cut.wholeDB = pos, db, db
	u.l.set(func(s *LinkStatus) { s.Offset = pos })
}

// line reads one line. It skips empty lines, which the master sends as a keepalive.
func (u *upstream) line() (string, error) {
	for {
		if end := bytes.IndexByte(u.cut.buf, '\n'); end >= 0 {
			line := strings.TrimSuffix(string(u.cut.buf[:end]), "\r")
			u.cut.buf = u.cut.buf[:copy(u.cut.buf, u.cut.buf[end+1:])]
			if line == "" {
				continue
			}
			return line, nil
		}
		if len(u.cut.buf) > maxLine {
			return "", errors.New("the master's reply is too long")
		}
		if err := u.fill(u.l.cfg.Timeout()); err != nil {
			return "", err
		}
	}
}

// fill reads once from the connection, for no longer than d.
func (u *upstream) fill(d time.Duration) error {
	if err := u.cut.makeRoom(); err != nil {
		return &refusal{err, true}
	}
	n, err := u.read(u.cut.space(), d)
	u.cut.filled(n)
	return err
}

func (u *upstream) read(p []byte, d time.Duration) (int, error) {
	_ = u.conn.SetReadDeadline(time.Now().Add(d))
	n, err := u.in.Read(p)
	if n > 0 {
		if !u.cut.cutsAccesses { // otherwise only apply can tell whether the input counts
			u.noteInput()
		}
		return n, nil
	}
	return 0, err
}

func (u *upstream) noteInput() {
	now := time.Now()
	u.l.set(func(s *LinkStatus) { s.LastIO, s.LastInput = now, now })
}

func (u *upstream) write(p []byte) error {
	_ = u.conn.SetWriteDeadline(time.Now().Add(u.l.cfg.Timeout()))
	_, err := u.conn.Write(p)
	return err
}

// follow applies the stream until the connection ends.
func (u *upstream) follow() error {
	if direct, ok := u.conn.(sock.Direct); ok {
		u.in = direct.BurstReader()
	}
	heard := time.Now()
	ticked := heard    // time of the last periodic acknowledgement (apply and AckNow send extra ones)
	acked := u.applied // the offset in that acknowledgement
	for {
		before := u.arrived
		if err := u.apply(); err != nil {
			return err
		}
		if u.arrived != before {
			heard = time.Now()
		} else if time.Since(heard) > u.l.cfg.Timeout() {
			return errors.New("timeout: no data nor PING received")
		}
		u.receiveAccesses()
		period := ackPeriod
		if !u.master.Native && (u.applied != acked || u.unconfirmed.Load()) {
			period = plainAckPeriod
		}
		// The deadline of the read also serves as the timer of the periodic acknowledgement.
		err := u.fill(max(pace.Until(period), time.Millisecond))
		if err != nil && !errors.Is(err, os.ErrDeadlineExceeded) {
			return err
		}
		if pace.Passed(ticked, period) {
			ticked, acked = time.Now(), u.applied
			if err := u.l.enter(u.ack); err != nil {
				return err
			}
		}
	}
}

// apply passes the complete commands and transactions read so far to the Follower for execution. It
// acknowledges them immediately to a Holdfast master, whose clients may be waiting for the
// acknowledgement. A plain Redis master asks with REPLCONF GETACK when it needs one.
func (u *upstream) apply() error {
	b, err := u.cut.next()
	if err != nil {
		return &refusal{err, true}
	}
	if end := u.cut.arrived(); end != u.arrived {
		u.arrived = end
		u.noteInput()
	}
	if b == nil {
		return nil
	}
	defer u.cut.done()
	return u.l.enter(func() error {
		if b.clock.Source != "" {
			u.l.cfg.Clock.Update(b.clock, dataclock.At(time.Now()))
		}
		if err := u.l.cfg.Follower.Apply(b); err != nil {
			return &refusal{fmt.Errorf("applying the stream at offset %d: %w", b.From, err), true}
		}
		u.l.set(func(s *LinkStatus) { s.Offset, s.Refusal, s.Stalled = b.End(), "", false })
		u.applied = b.End()
		if u.master.Native && u.l.cfg.Standby == nil || b.GetAck {
			return u.ack()
		}
		return nil
	})
}

// ack sends REPLCONF ACK with the stream offset that this replica has applied and, if known, the
// offset that it has synced to disk. A Holdfast master is also told whether this node has replicas of
// its own. The caller holds Link.applyLock.
func (u *upstream) ack() error {
	if u.l.cfg.Standby != nil {
		u.ackConfirmed()
		return nil
	}
	applied := u.applied
	durable, ok, must := u.l.cfg.Follower.Durable()
	durable = min(durable, applied)
	if must {
		applied = durable
	}
	words, followed := 3, u.master.Native && u.l.cfg.Follower.Followed()
	if ok {
		words += 2
	}
	if followed {
		words += 2
	}
	var digits [20]byte
	out := resp.AppendArray(u.out[:0], words)
	out = append(out, "$8\r\nREPLCONF\r\n$3\r\nACK\r\n"...)
	out = resp.AppendBulk(out, strconv.AppendUint(digits[:0], applied, 10))
	if ok {
		out = append(out, "$4\r\nFACK\r\n"...)
		out = resp.AppendBulk(out, strconv.AppendUint(digits[:0], durable, 10))
	}
	if followed {
		out = append(out, "$8\r\nFOLLOWED\r\n$1\r\n1\r\n"...)
	}
	u.out = out
	return u.write(u.out)
}
