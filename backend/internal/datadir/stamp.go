package datadir

import (
	"errors"
	"io/fs"
	"os"
	"syscall"

	"holdfast/conf"
)

// Stamp identifies one version of a file while the process runs. The zero Stamp means that there is no regular file.
type Stamp struct {
	inode    uint64
	born     int64 // tells two files apart if the second has got the inode number of the first
	size     int64
	modified int64
	changed  int64 // ctime, which a link or a chmod changes too
	exists   bool
}

// Refresh returns the present stamp of the file at path, whose last stamp was s. It takes one system call for a file
// that has not changed. If the disk cannot answer, the result is s: other checks report that.
func (s Stamp) Refresh(path string) Stamp {
	info, err := os.Stat(path)
	switch {
	case errors.Is(err, fs.ErrNotExist), errors.Is(err, syscall.ENOTDIR), errors.Is(err, syscall.ESTALE):
		return Stamp{}
	case err != nil:
		return s
	case !info.Mode().IsRegular():
		return Stamp{}
	}
	stat := info.Sys().(*syscall.Stat_t)
	now := Stamp{inode: stat.Ino, born: s.born, size: stat.Size, modified: stat.Mtim.Nano(), changed: stat.Ctim.Nano(), exists: true}
	if now == s {
		return s
	}
	if mark, err := conf.MarkOf(path); err == nil {
		now.born = mark.Born.UnixNano()
	}
	return now
}

// StampOf returns the stamp of the file at path.
func StampOf(path string) Stamp { return Stamp{}.Refresh(path) }

// Exists reports whether there is a file.
func (s Stamp) Exists() bool { return s.exists }

// SameFile reports whether both stamps are of one file, whose content may have changed.
func (s Stamp) SameFile(o Stamp) bool {
	return s.exists == o.exists && s.inode == o.inode && s.born == o.born
}

// SameVersion reports whether both stamps are of one file that was not written in between.
func (s Stamp) SameVersion(o Stamp) bool {
	return s.SameFile(o) && s.size == o.size && s.modified == o.modified
}
