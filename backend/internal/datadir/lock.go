package datadir

import (
	"bufio"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// Lock keeps the processes of other nodes out of a directory. The kernel releases it when this
// process ends, in whatever way.
type Lock struct {
	dir       string
	at        os.FileInfo
	file      *os.File
	exclusive bool
}

// InUse is the error for a directory that another process has locked.
type InUse struct {
	Dir string
	PID string // ID of the process that holds the lock; "" if it is unknown, for example inside a container
}

func (e *InUse) Error() string {
	by := "another process"
	if e.PID != "" {
		by = "process " + e.PID
	}
	return fmt.Sprintf("%s is in use by %s, and two nodes must not write the same files: stop that process, or set dir to a directory that only this node uses", e.Dir, by)
}

// lockFile is the name of the file that is locked instead of the directory on a network file system,
// where a lock on a directory is invisible to other machines.
const lockFile = "node-lock"

// LockDir takes an exclusive or shared lock on a directory. If another process has the lock, LockDir
// keeps retrying, because a process that was just killed may hold its lock for another moment. When
// the timeout "patience" expires, it returns an *InUse. Any other error means that the directory
// cannot be locked.
func LockDir(dir string, exclusive bool, patience time.Duration) (*Lock, error) {
	at, err := os.Stat(dir)
	if err != nil {
		return nil, err
	}
	f, err := openLockable(dir)
	if err != nil {
		return nil, err
	}
	l := &Lock{dir: dir, at: at, file: f}
	for deadline := time.Now().Add(patience); ; time.Sleep(20 * time.Millisecond) {
		err := l.try(exclusive)
		if err == nil {
			return l, nil
		}
		if !errors.Is(err, unix.EWOULDBLOCK) {
			l.Close()
			return nil, fmt.Errorf("locking %s: %w", dir, err)
		}
		if time.Now().After(deadline) {
			defer l.Close()
			return nil, &InUse{Dir: dir, PID: l.holder()}
		}
	}
}

func openLockable(dir string) (*os.File, error) {
	var s unix.Statfs_t
	if err := unix.Statfs(dir, &s); err != nil {
		return nil, fmt.Errorf("statfs %s: %w", dir, err)
	}
	switch uint32(s.Type) {
	case unix.NFS_SUPER_MAGIC, unix.CIFS_SUPER_MAGIC, unix.SMB2_SUPER_MAGIC, unix.CEPH_SUPER_MAGIC, unix.FUSE_SUPER_MAGIC, unix.V9FS_MAGIC:
		return os.OpenFile(filepath.Join(dir, lockFile), os.O_CREATE|os.O_RDWR, 0o600)
	}
	return os.Open(dir)
}

func (l *Lock) try(exclusive bool) error {
	how := unix.LOCK_SH
	if exclusive {
		how = unix.LOCK_EX
	}
	err := unix.Flock(int(l.file.Fd()), how|unix.LOCK_NB)
	if err == nil {
		l.exclusive = exclusive
	}
	return err
}

// Exclude makes a shared lock exclusive. It fails if other processes share the lock.
func (l *Lock) Exclude() error {
	if l.exclusive {
		return nil
	}
	err := l.try(true)
	if err == nil || !errors.Is(err, unix.EWOULDBLOCK) {
		return err
	}
	used := &InUse{Dir: l.dir, PID: l.holder()}
	_ = l.try(false) // take the shared lock again, since a failed attempt releases it (flock(2))
	return used
}

// shared reports whether another process has the lock too.
func (l *Lock) shared() bool {
	if l.exclusive {
		return false
	}
	err := l.try(true)
	_ = l.try(false) // fails only if another node has just locked the directory for its group
	return errors.Is(err, unix.EWOULDBLOCK)
}

// removeEvidence removes the files that tell which writes the node has, wherever the locked directory is now. It ignores
// errors, because the directory may be gone. On a network file system, where a file is locked instead, it has no effect.
func (l *Lock) removeEvidence() {
	for _, name := range evidenceFiles {
		_ = unix.Unlinkat(int(l.file.Fd()), name, 0)
	}
	_ = l.file.Sync()
}

// IsOn reports whether the lock is on dir, by file identity rather than by path.
func (l *Lock) IsOn(dir string) bool {
	at, err := os.Stat(dir)
	return err == nil && os.SameFile(l.at, at)
}

// Close releases the lock.
func (l *Lock) Close() { l.file.Close() }

// holder returns the id of a process that has the lock, if /proc/locks shows it.
func (l *Lock) holder() string {
	var s unix.Stat_t
	if unix.Fstat(int(l.file.Fd()), &s) != nil {
		return ""
	}
	f, err := os.Open("/proc/locks")
	if err != nil {
		return ""
	}
	defer f.Close()
	own := fmt.Sprint(os.Getpid())
	file := fmt.Sprintf("%02x:%02x:%d", unix.Major(s.Dev), unix.Minor(s.Dev), s.Ino)
	for lines := bufio.NewScanner(f); lines.Scan(); {
		w := strings.Fields(lines.Text()) // a line looks like "1: FLOCK ADVISORY WRITE 1234 fe:00:42 0 EOF", where 1234 is the PID
		if len(w) > 5 && w[1] == "FLOCK" && w[5] == file && w[4] != own {
			return w[4]
		}
	}
	return ""
}
