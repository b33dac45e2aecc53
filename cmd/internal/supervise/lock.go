package supervise

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"

	"holdfast/conf"
)

// Two lock files in a group's directory distinguish a running group from a group that is stopping.
const (
	// supervisorLock is held by the supervisor until it begins to stop its components. A second
	// supervisor fails if this lock is held.
	supervisorLock = "up.lock"
	// componentsLock is inherited by every component, so it is held until the last one has exited,
	// even if the supervisor was killed. A second supervisor waits for this lock.
	componentsLock = "components.lock"
)

var errLocked = errors.New("another process holds the lock")

// signalWait is the time limit for a previous supervisor that just got a signal to release its lock.
const signalWait = time.Second

// LockDir creates the directory and makes sure that no other supervisor runs in it. The caller closes
// the file before it stops its components.
func LockDir(ctx context.Context, dir string) (*os.File, error) {
	if _, err := conf.PrepareDir(dir); err != nil && !StartsDespite(err, dir) {
		return nil, err
	}
	f, err := lock(ctx, filepath.Join(dir, supervisorLock), signalWait)
	if errors.Is(err, errLocked) {
		return nil, fmt.Errorf("another group runs in %s; stop it or choose another --dir", dir)
	}
	return f, err
}

// StartsDespite reports whether a supervisor starts although writing to dir fails with err. One that has run there
// starts on a read-only disk.
func StartsDespite(err error, dir string) bool {
	_, missing := os.Stat(filepath.Join(dir, supervisorLock))
	return missing == nil && conf.Unwritable(err)
}

// Runs reports whether a supervisor runs in dir.
func Runs(dir string) bool {
	f, err := os.Open(filepath.Join(dir, supervisorLock))
	if err != nil {
		return false
	}
	defer f.Close()
	return errors.Is(unix.Flock(int(f.Fd()), unix.LOCK_SH|unix.LOCK_NB), unix.EWOULDBLOCK)
}

// LockComponents waits until the components of the previous supervisor in dir have exited, and reports
// whether any were left. The caller passes the file to each component as its standard input, because an
// extra descriptor would leak to a sentinel's scripts.
func LockComponents(ctx context.Context, dir string, out io.Writer) (f *os.File, waited bool, err error) {
	name := filepath.Join(dir, componentsLock)
	f, err = lock(ctx, name, 0)
	if waited = errors.Is(err, errLocked); waited {
		fmt.Fprintf(out, "waiting for the previous group in %s to save its data and exit\n", dir)
		f, err = lock(ctx, name, SaveWait)
	}
	if err != nil {
		return nil, waited, fmt.Errorf("%w; the logs show whether the previous group in %s still runs", err, dir)
	}
	return f, waited, nil
}

// lock takes an exclusive lock on a file, or returns errLocked after limit. The lock ends when every
// process that has the returned file has closed it.
func lock(ctx context.Context, name string, limit time.Duration) (*os.File, error) {
	f, err := os.OpenFile(name, os.O_CREATE|os.O_RDWR, 0o600)
	if errors.Is(err, unix.EROFS) {
		f, err = os.Open(name)
	}
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeoutCause(ctx, limit, errLocked)
	defer cancel()
	for {
		if err = unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB); err == nil {
			return f, nil
		}
		if errors.Is(err, unix.EWOULDBLOCK) {
			err = context.Cause(ctx)
		}
		if err != nil {
			f.Close()
			return nil, fmt.Errorf("cannot lock %s: %w", name, err)
		}
		time.Sleep(20 * time.Millisecond)
	}
}
