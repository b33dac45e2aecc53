package repl

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strconv"
	"strings"
	"sync"
	"time"
)

// receive performs the replica's side of a full resync: it loads the master's snapshot, replaces the
// node's data with it, and acknowledges.
func (u *upstream) receive() error {
	head, err := u.line()
	if err != nil {
		return fmt.Errorf("snapshot header: %w", err)
	}
	s := &snapshot{u: u, heard: time.Now()}
	if err := s.begin(head); err != nil {
		return err
	}
	u.sync.Size = s.left
	u.l.set(func(st *LinkStatus) {
		st.State, st.Master, st.SyncTotal, st.SyncIO = LinkSync, u.master, s.left, s.heard
	})
	u.l.cfg.Log.Info(fmt.Sprintf("MASTER <-> REPLICA sync: receiving %s from %s", s, u.l.cfg.Addr))
	u.l.cfg.Log.Info("MASTER <-> REPLICA sync: Loading DB in memory")
	if err := u.load(s); err != nil {
		err = fmt.Errorf("full resynchronization: %w", err)
		if s.broken != nil {
			return err
		}
		return &refusal{error: err}
	}
	u.l.cfg.Log.Info("MASTER <-> REPLICA sync: Finished with success")
	u.l.set(func(s *LinkStatus) { s.Refusal, s.Stalled = "", false })
	return u.l.enter(func() error {
		from := u.l.cfg.Follower.ResumePoint()
		u.start(from.Offset, from.DB)
		return u.ack()
	})
}

// load makes the replica read the master's snapshot and replace its data with it. After an error the
// snapshot is discarded. Meanwhile load sends keepalives to the master.
func (u *upstream) load(s *snapshot) error {
	ctx, cancel := context.WithCancel(u.l.ctx)
	var newlines sync.WaitGroup
	newlines.Go(func() { u.keepAlive(ctx) })
	defer newlines.Wait()
	defer cancel()
	loaded, err := u.l.cfg.Follower.Load(ctx, u.sync, s)
	if err != nil {
		return err
	}
	if !loaded.Incomplete {
		err = s.finish()
	}
	if err == nil {
		err = u.l.enter(loaded.Adopt)
	}
	if err == nil && loaded.Spool != nil {
		u.ahead = startReadAhead(u.conn, loaded.Spool)
		u.in = u.ahead
		newlines.Go(func() { u.requestStream(ctx) })
	}
	switch {
	case err != nil:
		loaded.Discard()
	case loaded.Finish != nil:
		err = loaded.Finish()
	}
	return err
}

// keepAlive sends the master a newline once a second until ctx ends, so that it does not time out the
// loading replica. It ignores errors: the next read reports a broken connection.
func (u *upstream) keepAlive(ctx context.Context) {
	for ; ctx.Err() == nil; wait(ctx, ackPeriod) {
		_ = u.write([]byte("\n"))
	}
}

// snapshot is an io.Reader for the RDB data that a master sends in a full resync. It returns io.EOF
// after the announced number of bytes, or on reaching the master's EOF marker.
type snapshot struct {
	u      *upstream
	left   int64  // bytes still to be received, or -1 if an EOF marker ends the snapshot
	mark   []byte // the 40-byte EOF marker, or nil if the length is known
	buf    []byte // received bytes; the last 40 may be the EOF marker
	off    int    // bytes of buf that Read has returned
	heard  time.Time
	broken error // connection error
	ended  bool
}

func (s *snapshot) String() string {
	if s.left < 0 {
		return "streamed RDB with EOF mark"
	}
	return strconv.FormatInt(s.left, 10) + " bytes"
}

// begin reads the header, $<bytes> or $EOF:<mark>. Bytes that arrived after it already belong to
// the snapshot.
func (s *snapshot) begin(head string) error {
	if mark, ok := strings.CutPrefix(head, "$EOF:"); ok && len(mark) == IDLen {
		s.left, s.mark = -1, []byte(mark)
	} else {
		size, err := strconv.ParseInt(strings.TrimPrefix(head, "$"), 10, 64)
		if err != nil || head[0] != '$' || size < 0 {
			return fmt.Errorf("snapshot header: %w", unexpected(head))
		}
		s.left = size
	}
	s.take(s.u.cut.buf)
	return nil
}

// take moves the received bytes p from the connection's read buffer to s.buf. Bytes past the end of
// the snapshot stay in the read buffer, since they belong to the replication stream.
func (s *snapshot) take(p []byte) {
	n := len(p)
	if s.mark == nil {
		n = int(min(int64(n), s.left))
		s.left -= int64(n)
	}
	s.buf = append(s.buf[:copy(s.buf, s.buf[s.off:])], p[:n]...)
	s.off = 0
	s.u.cut.buf = s.u.cut.buf[:copy(s.u.cut.buf, p[n:])]
	if s.mark == nil {
		s.ended = s.left == 0
	} else {
		// Checking the suffix is enough: a master sends nothing after the EOF marker until the replica
		// has acknowledged.
		s.ended = bytes.HasSuffix(s.buf, s.mark)
	}
	s.u.l.set(func(st *LinkStatus) { st.SyncRead += int64(n); st.SyncIO = time.Now() })
}

// ready returns how many bytes Read may return.
func (s *snapshot) ready() int {
	if s.mark == nil {
		return len(s.buf) - s.off
	}
	return len(s.buf) - s.off - len(s.mark)
}

// Read implements io.Reader.
func (s *snapshot) Read(p []byte) (int, error) {
	for s.ready() <= 0 {
		if s.ended {
			return 0, io.EOF
		}
		if s.broken != nil {
			return 0, s.broken
		}
		s.broken = s.fill()
	}
	n := copy(p, s.buf[s.off:s.off+s.ready()])
	s.off += n
	return n, nil
}

// fill reads once from the connection.
func (s *snapshot) fill() error {
	if err := s.u.cut.makeRoom(); err != nil {
		return err
	}
	n, err := s.u.read(s.u.cut.space(), keepalivePeriod)
	switch {
	case err == nil:
		s.u.cut.filled(n)
		s.heard = time.Now()
		s.take(s.u.cut.buf)
		return nil
	case err == io.EOF:
		return io.ErrUnexpectedEOF
	case !errors.Is(err, os.ErrDeadlineExceeded):
		return err
	case time.Since(s.heard) > s.u.l.cfg.Timeout():
		return errors.New("timeout receiving bulk data from MASTER")
	}
	return nil
}

// finish returns an error unless the master's snapshot has been read to its end.
func (s *snapshot) finish() error {
	if n, err := s.Read(make([]byte, 1)); n > 0 || err != io.EOF {
		if err == nil {
			err = errors.New("unexpected data after the end of the snapshot")
		}
		return err
	}
	return nil
}
