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
	spillAbove = 4 << 20               // bytes that may wait in memory
	spillPace  = 20 * time.Millisecond // between two checks for more
)

// spill holds on disk the stream that a member of the group will need after its full resync. In
// memory, the writes of a long resync would exceed the limits at every attempt, and the member would
// never get back in.
//
// The file has no name, and takes at most a third of the free space. What does not fit stays in the
// backlog, within its limits.
type spill struct {
	dir  string
	file *os.File     // set before size rises above 0
	size atomic.Int64 // the feed's reader continues after these bytes
	stop func()       // ends the goroutine, and returns the reader to the feed
}

// startSpill begins to move the stream from the feed's reader to a file, if the feed serves a member.
// The caller closes the spill.
func (f *feed) startSpill() *spill {
	ctx, cancel := context.WithCancel(f.ctx)
	done := make(chan struct{})
	s := &spill{dir: f.m.cfg.Dir, stop: func() { cancel(); <-done }}
	go func() {
		defer close(done)
		for ; f.member && ctx.Err() == nil; wait(ctx, spillPace) {
			if err := s.take(ctx, f.reader.Load()); err != nil {
				f.m.cfg.Log.Warn("Cannot keep the writes of a full resync on disk; they are kept in memory as far as they fit",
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
		return errors.New("files on tmpfs take memory too")
	case uint64(s.size.Load()) >= fs.Bavail*uint64(fs.Bsize)/2:
		return errors.New("they take a third of the free space")
	}
	return nil
}

// drain sends the file, which grows meanwhile. Afterwards the feed's reader is at the next byte to send.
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
			return fmt.Errorf("cannot read the writes that were kept during the full resync: %w", err)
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
