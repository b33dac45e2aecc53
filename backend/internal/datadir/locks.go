package datadir

import (
	"errors"
	"log/slog"
	"slices"
	"sync"
	"time"
)

// Locks holds the locks that keep other nodes from using this node's directories while it runs. The
// rules:
//
//  1. A node managed by sentinels has exclusive use of its data directory, from before it reads a file
//     there until its process exits. Two processes with one identity would count as two copies of a
//     write, and each would overwrite the files that the other needs at its next start.
//  2. Standalone nodes may share a data directory, as Redis servers may. But no two of them may share
//     the directory of their append-only files.
//  3. A standalone node must lock its data directory exclusively before sentinels begin to manage it.
type Locks struct {
	Log *slog.Logger

	mu   sync.Mutex
	held []*Lock
}

// Lock locks dir, or upgrades an existing shared lock if exclusive is true. patience is how long it
// waits for a new lock that another process holds. If the file system has no locks, it logs a warning
// and succeeds.
func (s *Locks) Lock(dir string, exclusive bool, patience time.Duration) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	var l *Lock
	var err error
	if i := slices.IndexFunc(s.held, func(l *Lock) bool { return l.IsOn(dir) }); i < 0 {
		if l, err = LockDir(dir, exclusive, patience); err == nil {
			s.held = append(s.held, l)
		}
	} else if exclusive {
		err = s.held[i].Exclude()
	}
	var used *InUse
	if err == nil || errors.As(err, &used) {
		return err
	}
	s.Log.Warn("Cannot lock the directory; a second process could use it at the same time", "dir", dir, "err", err)
	return nil
}

// UnlockExcept unlocks all directories that are not listed in dirs.
func (s *Locks) UnlockExcept(dirs ...string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.held = slices.DeleteFunc(s.held, func(l *Lock) bool {
		if slices.ContainsFunc(dirs, l.IsOn) {
			return false
		}
		l.Close()
		return true
	})
}
