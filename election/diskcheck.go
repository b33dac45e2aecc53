package election

import (
	"cmp"
	"errors"
	"os"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"

	"holdfast/backend/protocol"
)

// As at a node.
const (
	diskCheckEvery = 5 * time.Second
	diskHangsAfter = 10 * time.Second
)

// diskCheck finds out that the disk of the raft log hangs or fails, before a failover needs it. Unlike a failed write
// to the log, a failed test changes nothing in raft.
type diskCheck struct {
	began   time.Time
	running atomic.Bool
	failed  atomic.Pointer[error] // nil if the last test succeeded
}

// startIfDue begins a test write, and calls passed if it succeeds. Nobody waits for its goroutine, which the disk may
// keep for ever, but there is only one.
func (c *diskCheck) startIfDue(dir string, now time.Time, passed func()) {
	if now.Sub(c.began) < diskCheckEvery || c.running.Swap(true) {
		return
	}
	c.began = now
	go func() {
		defer c.running.Store(false)
		switch err := writeUnnamed(cmp.Or(dir, ".")); {
		case isFull(dir): // reportSpace says so
			c.failed.Store(nil)
		case err != nil:
			c.failed.Store(&err)
		default:
			c.failed.Store(nil)
			passed()
		}
	}()
}

// writeUnnamed writes a byte to a new file without a name.
func writeUnnamed(dir string) error {
	f, err := openUnnamed(dir)
	if err != nil {
		return err
	}
	defer f.Close()
	if _, err := f.Write([]byte{0}); err != nil {
		return err
	}
	return f.Sync()
}

func openUnnamed(dir string) (*os.File, error) {
	f, err := os.OpenFile(dir, os.O_WRONLY|unix.O_TMPFILE, 0o600)
	if errors.Is(err, unix.EOPNOTSUPP) { // as on NFS
		if f, err = os.CreateTemp(dir, "temp-check-"); err == nil {
			_ = os.Remove(f.Name())
		}
	}
	return f, err
}

func (c *diskCheck) report(cs *protocol.Conditions, now time.Time) {
	if c.running.Load() && now.Sub(c.began) > diskHangsAfter {
		cs.Noticef(protocol.KindRaftDiskFailed, "a write to the disk of raft.db is hanging, so a failover cannot count on this sentinel: repair the disk")
	} else if err := c.failed.Load(); err != nil {
		cs.Noticef(protocol.KindRaftDiskFailed, "a write to the disk of raft.db has failed (%v), so a failover cannot count on this sentinel: free space or repair the disk", *err)
	}
}
