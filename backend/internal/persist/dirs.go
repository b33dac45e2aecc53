package persist

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"time"

	"holdfast/backend/internal/datadir"
	"holdfast/backend/internal/role"
	"holdfast/conf"
)

// lockTimeout is how long a starting node waits for a directory. The kernel may take a moment to
// clean up after a process that was just killed, and until then that process has the lock.
const lockTimeout = time.Second

// Dirs holds the directories that the node uses.
type Dirs struct {
	home  string // the "dir" setting at startup; the AOF and the node's identity files stay there after CONFIG SET dir
	locks datadir.Locks
}

// Lock locks the directories that a starting node will use (datadir.Locks has the rules).
func (d *Dirs) Lock(cfg *conf.NodeConfig, log *slog.Logger) error {
	d.locks.Log = log
	d.home = cfg.Dir
	_, err := os.Stat(filepath.Join(cfg.Dir, datadir.PromiseFile))
	managed := cfg.Managed == "yes" || cfg.Managed == "auto" && err == nil
	if err := d.locks.Lock(cfg.Dir, managed, lockTimeout); err != nil {
		return err
	}
	if !cfg.AppendOnly {
		return nil
	}
	return d.lockLogDir(cfg, lockTimeout)
}

// logDir returns the directory of the append-only files. They stay where they were at the start,
// even if dir changes.
func (d *Dirs) logDir(cfg *conf.NodeConfig) string {
	return filepath.Join(d.home, cfg.AppendDirname)
}

func (d *Dirs) lockLogDir(cfg *conf.NodeConfig, timeout time.Duration) error {
	dir := d.logDir(cfg)
	if err := os.Mkdir(dir, 0o755); err != nil && !errors.Is(err, fs.ErrExist) {
		return nil // ignore the error: opening the append-only files will fail for the same reason, and report it
	}
	return d.locks.Lock(dir, true, timeout)
}

// LockForGroup locks the node's data directory exclusively. It is called before sentinels begin to
// manage the node.
func (d *Dirs) LockForGroup() error {
	if err := makeDurably(d.home); err != nil {
		return err
	}
	if err := d.locks.Lock(d.home, true, 0); err != nil {
		return fmt.Errorf("a node of a group needs a directory of its own: %w", err)
	}
	return nil
}

// Reclaim creates and locks the node's directories again, if somebody has deleted, moved or replaced them.
func (d *Dirs) Reclaim(cfg *conf.NodeConfig, managed bool) error {
	for _, dir := range []string{d.home, cfg.Dir} {
		if err := makeDurably(dir); err != nil {
			return err
		}
		if err := d.locks.Lock(dir, managed, 0); err != nil {
			return err
		}
	}
	if !cfg.AppendOnly {
		return nil
	}
	return d.lockLogDir(cfg, 0)
}

// makeDurably creates dir and its parents, as far as they are missing.
func makeDurably(dir string) error {
	if _, err := os.Stat(dir); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	parent := filepath.Dir(dir)
	if parent == dir {
		return fmt.Errorf("%s does not exist", dir)
	}
	if err := makeDurably(parent); err != nil {
		return err
	}
	if err := os.Mkdir(dir, 0o700); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	return conf.SyncDir(parent)
}

// Shared reports whether another node uses dir too.
func (d *Dirs) Shared(dir string) bool { return d.locks.Shared(dir) }

// Change locks the directories that the new configuration needs. The directories used so far stay
// locked. The engine lock is held.
func (d *Dirs) Change(next *conf.NodeConfig, changed []string, st *role.State, files *datadir.Ledger) error {
	if slices.Contains(changed, "dir") {
		if err := d.locks.Lock(next.Dir, st.Managed, 0); err != nil {
			return &conf.SetError{Name: "dir", Err: err}
		}
		if os.SameFile(statOrNil(next.Dir), statOrNil(d.home)) {
			files.Alias(next.Dir, d.home)
		}
		if promise := st.Promise; st.Managed { // store the group membership in the new directory too, in case the node restarts there
			if err := files.Write(filepath.Join(next.Dir, datadir.PromiseFile), func() error { return promise.Write(next.Dir) }); err != nil {
				return &conf.SetError{Name: "dir", Err: err}
			}
		}
	}
	if slices.Contains(changed, "appendonly") && next.AppendOnly {
		if err := d.lockLogDir(next, 0); err != nil {
			return &conf.SetError{Name: "appendonly", Err: err}
		}
	}
	return nil
}

// Home returns the data directory that the node started with, even if CONFIG SET dir has changed it
// since.
func (d *Dirs) Home() string { return d.home }

// UnlockUnused unlocks all directories except the data directory at startup, the given dir, and the
// append-only directory of cfg.
func (d *Dirs) UnlockUnused(dir string, cfg *conf.NodeConfig) {
	d.locks.UnlockExcept(d.home, dir, d.logDir(cfg))
}

// Unlock unlocks all directories.
func (d *Dirs) Unlock() { d.locks.UnlockExcept() }
