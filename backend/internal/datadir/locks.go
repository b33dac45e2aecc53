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
			s.releaseMoved(dir)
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

// releaseMoved releases the directory that used to be at this path. The node's later writes will be missing there, so it
// removes the evidence that they are not, in case somebody moves that directory back.
func (s *Locks) releaseMoved(dir string) {
	s.held = slices.DeleteFunc(s.held, func(l *Lock) bool {
		if l.dir != dir {
			return false
		}
		l.removeEvidence()
		l.Close()
		return true
	})
}

// Shared reports whether another node has a shared lock on dir, as rule 2 allows.
func (s *Locks) Shared(dir string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.ContainsFunc(s.held, func(l *Lock) bool { return l.IsOn(dir) && l.shared() })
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
