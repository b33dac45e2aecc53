package consensus

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"
)

// Erase removes the log and the snapshots of the stopped member in dir. found is false if there is
// no log. With dryRun it only checks that the member is stopped.
func Erase(dir string, dryRun bool) (found bool, err error) {
	cfg := Config{Dir: dir}
	f, err := os.OpenFile(cfg.storePath(), os.O_RDWR, 0)
	if errors.Is(err, os.ErrNotExist) {
		return false, nil
	}
	if err != nil {
		return true, err
	}
	defer f.Close()
	if unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB) != nil {
		return true, fmt.Errorf("a sentinel is running in %s: stop it first", dir)
	}
	if dryRun {
		return true, nil
	}
	if err := os.RemoveAll(filepath.Join(dir, "snapshots")); err != nil {
		return true, err
	}
	if err := os.Remove(f.Name()); err != nil { // remove raft.db last, so that an interrupted Erase can be repeated
		return true, err
	}
	return true, cfg.syncDir(dir)
}
