package up

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"golang.org/x/sys/unix"
)

// Two locks in a group's directory tell a group that runs from one that is stopping.
const (
	// supervisorLock is held by up until it begins to stop its group. Another up gives up.
	supervisorLock = "up.lock"
	// componentsLock is inherited by every component, so it is held until the last one has exited, even
	// if up was killed. Another up waits for it.
	componentsLock = "components.lock"
)

var errLocked = errors.New("another process holds the lock")

// lock takes an exclusive lock on a file, or returns errLocked after limit. The lock ends when every
// process that has the returned file has closed it.
func lock(ctx context.Context, name string, limit time.Duration) (*os.File, error) {
	f, err := os.OpenFile(name, os.O_CREATE|os.O_RDWR, 0o600)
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
