package snapshot

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"path/filepath"

	"golang.org/x/sys/unix"

	"holdfast/backend/internal/aof"
)

// ErrNoRoom is wrapped by every error of creating, writing or syncing a Spool.
var ErrNoRoom = errors.New("no room on disk for the snapshot")

// spoolReserve is how many bytes a Spool leaves free. A node with a full disk could not store the
// promise that a failover needs.
const spoolReserve = 1 << 20

// Spool keeps a master's snapshot on disk until the replica has memory to load it. Its file has no
// name, so a crash leaves nothing behind.
type Spool struct {
	dir    string
	memory int64
	file   aof.File
	out    SyncedWriter
	in     io.ReadCloser
	err    error // of the first write that failed
}

// NewSpool creates a spool in dir. A nil disk is the machine's own. memory bounds the size of the
// spool if dir is itself in memory (tmpfs). The caller closes the spool.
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
	var fs unix.Statfs_t
	switch {
	case unix.Statfs(s.dir, &fs) != nil: // the write will tell
	case fs.Type == unix.TMPFS_MAGIC && s.Size()+more > s.memory:
		return errors.New("its file system is in memory")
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

// Err returns why the spool is incomplete, nil if every write has succeeded.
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
