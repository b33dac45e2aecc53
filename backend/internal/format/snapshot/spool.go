package snapshot

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"path/filepath"

	"golang.org/x/sys/unix"

	"holdfast/backend/internal/format/aof"
)

// ErrNoRoom is wrapped by every error of creating, writing or syncing a Spool.
var ErrNoRoom = errors.New("not enough disk space for the snapshot")

// spoolReserve is how many bytes of disk space a Spool leaves free. During a failover, the node must
// record on disk that it no longer follows the old master. A full disk would prevent that.
const spoolReserve = 1 << 20

// Spool keeps a master's snapshot on disk until the replica has memory to load it. Its file has no
// name, so a crash leaves nothing behind.
type Spool struct {
	Sparing bool // take at most half of the free space, because the node's own files keep growing

	dir    string
	memory int64
	file   aof.File
	out    SyncedWriter
	in     io.ReadCloser
	err    error // error of the first failed write
}

// NewSpool creates a Spool, a temporary file for a master's snapshot, in dir. If disk is nil, the real
// file system is used. If dir is on tmpfs, the file may grow to at most "memory" bytes. The caller
// must close the Spool.
func NewSpool(disk aof.Disk, dir string, memory int64) (*Spool, error) {
	if disk == nil {
		disk = aof.OS
	}
	s, name := &Spool{dir: dir, memory: memory}, filepath.Join(dir, "temp-resync-"+rand.Text()+".rdb")
	var err error
	if s.file, err = disk.Create(name); err != nil {
		return nil, s.fail(err)
	}
	s.out.File = s.file
	s.in, _, err = disk.Open(name)
	if err = errors.Join(err, disk.Remove(name)); err != nil {
		s.Close()
		return nil, s.fail(err)
	}
	return s, nil
}

// Write implements io.Writer.
func (s *Spool) Write(p []byte) (int, error) {
	if err := s.fail(s.checkRoom(int64(len(p)))); err != nil {
		return 0, err
	}
	n, err := s.out.Write(p)
	return n, s.fail(err)
}

func (s *Spool) checkRoom(more int64) error {
	if s.Sparing {
		more += s.Size()
	}
	var fs unix.Statfs_t
	switch {
	case unix.Statfs(s.dir, &fs) != nil: // free space is unknown; the write will report any error
	case fs.Type == unix.TMPFS_MAGIC && s.Size()+more > s.memory:
		return errors.New("the directory is on tmpfs, and not enough memory is free: free some memory, or set dir to a directory on disk")
	case fs.Blocks > 0 && fs.Bavail*uint64(fs.Bsize) < uint64(more+spoolReserve):
		return unix.ENOSPC
	}
	return nil
}

// fail records err, which may be nil, and returns the first error recorded.
func (s *Spool) fail(err error) error {
	if err != nil && s.err == nil {
		s.err = fmt.Errorf("%w in %s: %w", ErrNoRoom, s.dir, err)
	}
	return s.err
}

// Err returns why the spool is incomplete, or nil if every write has succeeded.
func (s *Spool) Err() error { return s.err }

// Sync makes sure that the disk has everything that was written.
func (s *Spool) Sync() error { return s.fail(s.file.Sync()) }

// Size returns how many bytes were written.
func (s *Spool) Size() int64 { return s.out.Size }

// Read reads the spool from its beginning.
func (s *Spool) Read(p []byte) (int, error) { return s.in.Read(p) }

// Close releases the space on disk.
func (s *Spool) Close() {
	_ = s.file.Close() // the content is no longer needed
	if s.in != nil {
		_ = s.in.Close()
	}
}
