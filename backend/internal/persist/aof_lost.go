package persist

import (
	"errors"

	"holdfast/backend/internal/engine"
	"holdfast/backend/internal/format/aof"
)

// lostState tracks the recovery from deleted or replaced append-only files. The engine lock guards it.
type lostState struct {
	guard     *guardedDisk // of the directory that OpenDir has opened
	replacing bool         // the writer was started because files were lost
}

// logFiles is the append-only files at one moment. Its methods wait for the disk, so they are called without the
// engine lock.
type logFiles struct {
	dir   *aof.Dir
	log   *aof.Log
	guard *guardedDisk
}

// files returns the files on which a restart depends. ok is false while there are none. It acquires the engine lock.
func (a *AOF) files() (f logFiles, ok bool) {
	a.Mu.LockDuringScript()
	defer a.Mu.Unlock()
	return logFiles{a.dir, a.log, a.lost.guard}, a.Complete() && !a.Loading.Load()
}

func (f logFiles) paths() []string { return append([]string{f.dir.ManifestName()}, f.dir.Paths()...) }

// lost reports whether somebody has deleted, replaced or overwritten one of the files.
func (f logFiles) lost() bool {
	if f.log.Overwritten() {
		f.guard.disown(f.dir.Appended())
	}
	return f.guard.lostAny(f.paths())
}

// replaceLost sets foreign files aside, and begins new files if any is lost. The node's intact files stay until the
// rewrite has ended, so that after a crash the loss shows as damage. It acquires the engine lock.
func (a *AOF) replaceLost() error {
	f, ok := a.files()
	if !ok || !f.lost() {
		return nil
	}
	err := f.guard.sweep(f.paths())
	a.Mu.Lock()
	defer a.Mu.Unlock()
	if a.log == f.log && a.Fitness.Fit() && !a.Loading.Load() {
		a.beginAgain()
	}
	return err
}

// leaveOverwritten begins new files at once if err says that the writer's file was overwritten, so that no write is
// refused. The engine lock is held.
func (a *AOF) leaveOverwritten(err error) (left bool) {
	if !errors.Is(err, aof.ErrOverwritten) || !a.Fitness.Fit() || a.Loading.Load() || a.Tasks.Canceled() {
		return false
	}
	if a.Complete() { // otherwise it was a temporary file
		f := logFiles{a.dir, a.log, a.lost.guard}
		f.guard.disown(f.dir.Appended())
		a.Tasks.Go(func() { a.sweepSoon(f) })
	}
	a.beginAgain()
	return true
}

// sweepSoon sets foreign files aside without waiting for the rewrite. After a crash they would pass for the node's
// complete data.
func (a *AOF) sweepSoon(f logFiles) {
	_ = engine.Sleep(a.Tasks.Context(), settleTime) // an exit needs the sweep too
	if err := f.guard.sweep(f.paths()); err != nil {
		a.Log.Error("Cannot set the overwritten append-only file aside", "err", err)
	}
}

func (a *AOF) beginAgain() {
	a.Log.Warn("An append-only file was deleted or replaced: writing new files from the data in memory")
	a.restart()
	a.lost.replacing = true
}

// replacesLost reports whether a restart would still find files missing.
func (a *AOF) replacesLost() bool {
	a.lost.replacing = a.lost.replacing && a.LacksBase()
	return a.lost.replacing
}
