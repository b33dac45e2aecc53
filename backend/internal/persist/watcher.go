package persist

import (
	"cmp"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"holdfast/backend/internal/datadir"
	"holdfast/backend/internal/engine"
	"holdfast/backend/protocol"
)

const (
	watchInterval = 1500 * time.Millisecond // the least time between two looks; the node ticks once a second
	settleTime    = 500 * time.Millisecond  // lets a command such as rm -r or cp -r finish, before the node writes
	lossShownFor  = 24 * time.Hour
)

// Watcher makes a running node replace the files that somebody has deleted or replaced, so that a restart finds the
// data that the node has in memory. The rules:
//
//  1. It looks at the files on which a restart depends: the append-only files, or else the snapshot if there are save
//     points, and the state files of a member of a group.
//  2. A file that the node has not written is moved to a directory unused-…, also if a write comes before the look.
//     Beyond maxAside directories the file stays, and the node's writes to that path fail.
//  3. The node locks a new directory before it writes there. It leaves one that another node has locked.
//  4. Nodes without a group may share their dir, as Redis servers may. The snapshot then belongs to none of them.
//
// A Watcher is safe for concurrent use.
type Watcher struct {
	*engine.State
	Dirs   *Dirs
	AOF    *AOF
	Saves  *Saver
	Keeper *Keeper
	Note   func(kind, text string) // adds an event to the history; the engine lock is held

	looking   atomic.Bool
	unsettled atomic.Bool           // no look since the latest loss has found all in order
	looked    time.Time             // guarded by the engine lock
	rewriting atomic.Bool           // a restart would not find the data
	failure   atomic.Pointer[error] // of the last restore; nil if it has succeeded
	aside     asideDirs

	mu      sync.Mutex
	lost    map[string]time.Time // when each path was last vacated
	unnoted bool                 // the history lacks the latest loss
}

// Tick begins a look if one is due. The engine lock is held.
func (w *Watcher) Tick() {
	w.publish()
	if time.Since(w.looked) < watchInterval || w.Tasks.Canceled() || !w.looking.CompareAndSwap(false, true) {
		return
	}
	w.looked = time.Now()
	w.Tasks.Go(func() {
		defer w.looking.Store(false)
		if !w.disturbed() {
			w.unsettled.Store(false)
		} else if engine.Sleep(w.Tasks.Context(), settleTime) == nil {
			w.restore(w.watched())
		}
	})
}

func (w *Watcher) disturbed() bool {
	log, ok := w.AOF.files()
	return ok && log.lost() || w.failure.Load() != nil || slices.ContainsFunc(w.watched(), w.Files.Disturbed)
}

// watched returns the paths of rule 1, except the append-only files.
func (w *Watcher) watched() []string {
	cfg, managed := w.Config(), w.SharedRole.Load().Managed
	return slices.DeleteFunc(w.Files.Paths(), func(path string) bool {
		if path == snapshotPath(cfg) {
			return !savesOnlySnapshots(cfg) || w.Loading.Load() || w.Fitness.Damaged()
		}
		dir := filepath.Dir(path)
		return !managed || !datadir.IsStateFile(path) || dir != filepath.Clean(w.Dirs.Home()) && dir != filepath.Clean(cfg.Dir)
	})
}

// RestoreAtExit applies the rules at once, but leaves the snapshot to the final save. If there is none, the operator
// may mean to start from a file that they have put there. The caller does not hold the engine lock.
func (w *Watcher) RestoreAtExit() {
	w.restore(slices.DeleteFunc(w.watched(), func(path string) bool { return !datadir.IsStateFile(path) }))
}

// restore applies the rules. The new append-only files and the new snapshot are written in the background.
func (w *Watcher) restore(paths []string) {
	err := w.AOF.replaceLost() // first, so that no new state file vouches for foreign data
	for _, path := range paths {
		if err == nil {
			err = w.Files.Restore(path)
		}
	}
	if err == nil {
		w.failure.Store(nil)
	} else if w.failure.Swap(&err) == nil {
		w.Log.Error("Cannot replace the files that were deleted or replaced; the node keeps trying", "err", err)
	}
}

// Vacate applies rules 2 to 4 to a path at which the node's file is lost, or a foreign file has appeared. The caller may
// hold the engine lock.
func (w *Watcher) Vacate(path string) error {
	cfg, st := w.Config(), w.SharedRole.Load() // a starting node has no role yet
	if err := w.Dirs.Reclaim(cfg, st != nil && st.Managed); err != nil {
		return err
	}
	root, kind := filepath.Dir(path), "rdb"
	switch {
	case root == w.Dirs.logDir(cfg) && path != snapshotPath(cfg):
		root, kind = w.Dirs.Home(), "aof"
	case datadir.IsStateFile(path):
		kind = "state"
	case w.Dirs.Shared(root):
		return datadir.ErrShared
	}
	w.noteLoss(path)
	if !datadir.StampOf(path).Exists() {
		return nil
	}
	defer w.Keeper.Look()
	dir, err := w.aside.choose(root, kind, filepath.Base(path))
	if err != nil {
		return fmt.Errorf("cannot set %s aside: %w", path, err)
	}
	if err := moveAside(dir, path); err != nil {
		return fmt.Errorf("cannot set %s aside: %w. Move it away, or let the node's user write to its directory", path, err)
	}
	w.Log.Warn("Setting aside a file that this node has not written", "file", path, "dir", dir)
	return nil
}

func (w *Watcher) noteLoss(path string) {
	w.unsettled.Store(true)
	w.mu.Lock()
	defer w.mu.Unlock()
	maps.DeleteFunc(w.lost, func(_ string, at time.Time) bool { return time.Since(at) > lossShownFor })
	if time.Since(w.lost[path]) > time.Minute {
		w.Log.Warn("Another program has deleted or replaced a file of this node", "file", path)
		w.unnoted = true
	}
	if w.lost == nil {
		w.lost = map[string]time.Time{}
	}
	w.lost[path] = time.Now()
}

// latestLoss names the paths that were vacated in the last minute of the latest loss, or returns "". The caller holds mu.
func (w *Watcher) latestLoss() string {
	if len(w.lost) == 0 {
		return ""
	}
	last := slices.MaxFunc(slices.Collect(maps.Values(w.lost)), time.Time.Compare)
	if time.Since(last) > lossShownFor {
		return ""
	}
	paths := slices.DeleteFunc(slices.Sorted(maps.Keys(w.lost)), func(path string) bool { return last.Sub(w.lost[path]) > time.Minute })
	return strings.Join(paths, ", ")
}

// publish updates the history, and what Report needs from under the engine lock.
func (w *Watcher) publish() {
	w.rewriting.Store(w.AOF.replacesLost() || w.Saves.lostSnapshot())
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.unnoted {
		w.unnoted = false
		w.Note(protocol.KindDamagedFile, "deleted or replaced while the node ran: "+w.latestLoss())
	}
}

// Report adds a problem until the node has written new files, and a notice afterwards.
func (w *Watcher) Report(cs *protocol.Conditions) {
	w.mu.Lock()
	lost := w.latestLoss()
	w.mu.Unlock()
	switch err := w.failure.Load(); {
	case err != nil:
		cs.Problemf(protocol.KindDamagedFile, "files of the node were deleted or replaced, and it cannot write new ones: %v. Do not restart it before that is solved", *err)
	case w.unsettled.Load() || w.rewriting.Load():
		cs.Problemf(protocol.KindDamagedFile, "another program has deleted or replaced %s. Do not restart the node before it has written new files; "+
			"if this lasts, see its log", cmp.Or(lost, "data files"))
	case lost != "":
		cs.Noticef(protocol.KindDamagedFile, "another program has deleted or replaced %s. The node has written what it needs again. Find out which program it was", lost)
	}
}
