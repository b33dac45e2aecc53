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

// diskCheck finds out that the disk of the raft log hangs. An idle sentinel writes nothing else, and would count as a
// voter until a failover needs it.
type diskCheck struct {
	began   time.Time
	running atomic.Bool
}

// startIfDue begins a test write to a file without a name. Nobody waits for its goroutine, which the disk may keep for
// ever, but there is only one. Errors show at the next write to the log.
func (c *diskCheck) startIfDue(dir string, now time.Time) {
	if now.Sub(c.began) < diskCheckEvery || c.running.Swap(true) {
		return
	}
	c.began = now
	go func() {
		defer c.running.Store(false)
		if f, err := openUnnamed(cmp.Or(dir, ".")); err == nil {
			_, _ = f.Write([]byte{0})
			_ = f.Sync()
			f.Close()
		}
	}()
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
	}
}
