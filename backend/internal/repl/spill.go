package repl

import (
	"context"
	"errors"
	"fmt"
	"os"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"
)

const (
	spillAbove = 4 << 20               // bytes of unsent stream that may stay in memory before they are moved to disk
	spillPace  = 20 * time.Millisecond // interval between checks for more data
)

// spill buffers in a file the writes that arrive during the full resync of one of the group's
// replicas. In memory, the writes of a long resync would exceed the output buffer limits on every
// attempt, and the replica would never catch up.
//
// The file is unlinked as soon as it is created, and takes at most a third of the free disk space.
// Writes that do not fit stay in the backlog, subject to its limits.
type spill struct {
	dir  string
	file *os.File     // the temporary file; set before size rises above 0
	size atomic.Int64 // bytes in the file; the replica's backlog reader is positioned just after them
	stop func()       // stops the goroutine that fills the file, so that the caller may use the backlog reader again
}

// startSpill starts a goroutine that moves the writes waiting for this replica from the in-memory
// backlog to a temporary file. It does so only if the replica may belong to this node's
// sentinel-managed group (f.member). The caller closes the result.
func (f *feed) startSpill() *spill {
	ctx, cancel := context.WithCancel(f.ctx)
	done := make(chan struct{})
	s := &spill{dir: f.m.cfg.Dir, stop: func() { cancel(); <-done }}
	go func() {
		defer close(done)
		for ; f.member && ctx.Err() == nil; wait(ctx, spillPace) {
			if err := s.take(ctx, f.reader.Load()); err != nil {
				f.m.cfg.Log.Warn("Cannot buffer writes on disk during a full resync; buffering them in memory, up to the limit on replica output buffers",
					"replica", f.name(), "dir", s.dir, "error", err)
				return
			}
		}
	}()
	return s
}

// take moves all but the last spillAbove bytes from r to the file. r is nil until the snapshot begins.
func (s *spill) take(ctx context.Context, r *Reader) error {
	for r != nil && ctx.Err() == nil && r.Published()-r.Pos() > spillAbove {
		if err := s.prepare(); err != nil {
			return err
		}
		n, err := s.file.Write(r.Next())
		r.Advance(n)
		s.size.Add(int64(n))
		if err != nil {
			return err
		}
	}
	return nil
}

// prepare creates the file if there is none, and checks that it may grow.
func (s *spill) prepare() (err error) {
	if s.file == nil {
		if s.file, err = os.CreateTemp(s.dir, "temp-stream-*"); err != nil {
			return err
		}
		if err := os.Remove(s.file.Name()); err != nil {
			return err
		}
	}
	var fs unix.Statfs_t
	switch err := unix.Fstatfs(int(s.file.Fd()), &fs); {
	case err != nil:
		return err
	case fs.Type == unix.TMPFS_MAGIC:
		return errors.New("the directory is on tmpfs, which uses memory rather than a disk")
	case uint64(s.size.Load()) >= fs.Bavail*uint64(fs.Bsize)/2:
		return errors.New("the buffered writes have reached a third of the free disk space")
	}
	return nil
}

// drain passes the contents of the file to send, including what is appended meanwhile. Afterward the
// replica's backlog reader is at the next byte to send.
func (s *spill) drain(send func([]byte) error) error {
	buf := make([]byte, 64<<10)
	for sent := int64(0); ; {
		if sent == s.size.Load() {
			if s.stop(); sent == s.size.Load() {
				return nil
			}
		}
		n, err := s.file.ReadAt(buf[:min(int64(len(buf)), s.size.Load()-sent)], sent)
		if err != nil {
			return fmt.Errorf("cannot read the writes that were buffered during the full resync: %w", err)
		}
		if err := send(buf[:n]); err != nil {
			return err
		}
		sent += int64(n)
	}
}

func (s *spill) close() {
	if s.stop(); s.file != nil {
		s.file.Close()
	}
}
