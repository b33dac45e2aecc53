package backup

import (
	"bytes"
	"fmt"
	"os"

	"golang.org/x/sys/unix"

	"holdfast/backend/internal/format/snapshot"
	"holdfast/backend/internal/info"
)

// maxReserve limits the disk space that a spool leaves to the node's own files, which is a tenth of the disk.
const maxReserve = 1 << 30

// spool holds an object until the store has accepted it: in memory, or beyond a limit in a temporary file. The
// file has no name, so it vanishes with the process.
type spool struct {
	dir    string
	memory int64 // the limit
	tmpfs  int64 // the largest size of the file if dir is in memory

	pacer pacer // paces nothing unless its field urgent is set

	size int64
	head []byte
	file *os.File // has everything, once it exists
	out  snapshot.SyncedWriter
}

func (u *Uploader) newSpool(memory uint64) *spool {
	return &spool{dir: u.Config().Dir, memory: int64(memory), tmpfs: u.FreeMemory() / 2}
}

// Write implements io.Writer.
func (s *spool) Write(p []byte) (int, error) {
	s.pacer.pace(len(p), pacedWriteRate)
	s.size += int64(len(p))
	if s.file == nil && s.size <= s.memory {
		s.head = append(s.head, p...)
		return len(p), nil
	}
	if err := s.makeRoom(len(p)); err != nil {
		return 0, err
	}
	return s.out.Write(p)
}

// makeRoom prepares the file for n more bytes.
func (s *spool) makeRoom(n int) (err error) {
	var fs unix.Statfs_t
	if unix.Statfs(s.dir, &fs) == nil {
		block := int64(fs.Bsize)
		free, reserve := int64(fs.Bavail)*block, min(int64(fs.Blocks)*block/10, maxReserve)
		if fs.Blocks > 0 && free-int64(len(s.head)+n) < reserve {
			return fmt.Errorf("%s has only %s free, and the backup leaves %s to the node's own files: enlarge the disk", s.dir, info.Human(free), info.Human(reserve))
		}
		if fs.Type == unix.TMPFS_MAGIC && s.size > s.tmpfs {
			return fmt.Errorf("%s is on tmpfs, and the backup takes at most half of the free memory: add memory, or set dir to a directory on disk", s.dir)
		}
	}
	if s.file != nil {
		return nil
	}
	if s.file, err = os.CreateTemp(s.dir, "temp-backup-*"); err != nil {
		return err
	}
	if err := os.Remove(s.file.Name()); err != nil {
		return err
	}
	s.out.File = s.file // syncs as it goes, so that a sync of the append-only file does not wait for gigabytes
	_, err = s.out.Write(s.head)
	s.head = nil
	return err
}

// ReadAt implements io.ReaderAt.
func (s *spool) ReadAt(p []byte, offset int64) (int, error) {
	s.pacer.pace(len(p), pacedReadRate)
	if s.file != nil {
		return s.file.ReadAt(p, offset)
	}
	return bytes.NewReader(s.head).ReadAt(p, offset)
}

func (s *spool) close() {
	if s.file != nil {
		s.file.Close()
	}
}
