package conf

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"
)

// WriteAtomic replaces a file so that a crash leaves either the old or the new content. It writes and
// syncs a temporary file in the same directory, renames it to the target, and syncs the directory to
// make the rename durable.
func WriteAtomic(file string, data []byte, mode os.FileMode) error {
	return ReplaceFile(file, mode, func(temp *os.File) error {
		_, err := temp.Write(data)
		return err
	})
}

// ReplaceFile is like WriteAtomic, but calls the write function to fill the temporary file. The
// content can thus depend on the file's inode, which the rename preserves.
func ReplaceFile(file string, mode os.FileMode, write func(temp *os.File) error) error {
	return replaceIf(file, mode, write, always)
}

func always() error { return nil }

// replaceIf is like ReplaceFile, but gives up if check fails. It calls check after the slow steps, just before the rename.
func replaceIf(file string, mode os.FileMode, write func(temp *os.File) error, check func() error) error {
	dir := filepath.Dir(file)
	temp, err := os.CreateTemp(dir, "."+filepath.Base(file)+"-*")
	if err != nil {
		return fmt.Errorf("writing %s: %w", file, err)
	}
	err = errors.Join(write(temp), temp.Chmod(mode), temp.Sync(), temp.Close(), check())
	if err == nil {
		err = os.Rename(temp.Name(), file)
	}
	if err != nil {
		os.Remove(temp.Name())
		return fmt.Errorf("writing %s: %w", file, err)
	}
	return SyncDir(dir)
}

// SyncDir makes file creations, renames and removals in dir durable.
func SyncDir(dir string) error {
	d, err := os.Open(dir)
	if err != nil {
		return err
	}
	return errors.Join(d.Sync(), d.Close())
}

// FileMark is file system metadata that distinguishes a file from its copies, except those made below the file
// system. A file that stores its own mark, written with ReplaceFile, therefore reveals whether it is a copy.
type FileMark struct {
	Inode uint64
	Born  time.Time // creation time in UTC; zero if the file system records none

	// Volume is the ID of the file system, or "" if that ID may change between mounts. It reveals
	// btrfs and ZFS snapshots, whose files keep their inodes and creation times but have a different
	// file system ID.
	Volume string
}

// BornIn1970 reports whether the creation time is the one that gVisor and some file systems give for every file.
func (m FileMark) BornIn1970() bool { return m.Born.Equal(time.Unix(0, 0)) }

// MarkOf returns the mark of a file, or the zero FileMark and an error.
func MarkOf(file string) (FileMark, error) {
	var s unix.Statx_t
	if err := unix.Statx(unix.AT_FDCWD, file, 0, unix.STATX_INO|unix.STATX_BTIME, &s); err != nil {
		return FileMark{}, fmt.Errorf("statx %s: %w", file, err)
	}
	m := FileMark{Inode: s.Ino, Volume: volumeOf(file)}
	if s.Mask&unix.STATX_BTIME != 0 {
		m.Born = time.Unix(s.Btime.Sec, int64(s.Btime.Nsec)).UTC()
	}
	return m, nil
}

// volumeOf returns the id of the file system of a file. It returns "" for file systems whose
// id may change from one mount to the next: XFS, for example, makes it from the device's number.
func volumeOf(file string) string {
	const zfs = 0x2fc12fc1
	var s unix.Statfs_t
	if unix.Statfs(file, &s) != nil {
		return ""
	}
	switch int64(s.Type) {
	case unix.EXT4_SUPER_MAGIC, unix.BTRFS_SUPER_MAGIC, zfs:
		return fmt.Sprintf("%08x%08x", uint32(s.Fsid.Val[0]), uint32(s.Fsid.Val[1]))
	}
	return ""
}
