package persist

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"time"

	"holdfast/backend/internal/format/aof"
	"holdfast/backend/internal/role"
	"holdfast/conf"
)

// OpenDir reads the manifest of the append-only directory. It removes obsolete files, unless the others
// are about to be loaded: Continue then does that, because a failed load must change nothing.
func (a *AOF) OpenDir(cfg *conf.NodeConfig) error {
	guard := guardDisk(cmp.Or(a.Disk.FS, aof.OS), filepath.Join(cfg.Dir, cfg.AppendDirname), cfg.AppendFilename, a.Vacate)
	dir, err := aof.OpenDir(aof.DirConfig{Disk: guard, Root: cfg.Dir, Dir: cfg.AppendDirname, Name: cfg.AppendFilename, Log: a.Log})
	if err != nil {
		return err
	}
	dir.SetKeepHistory(cfg.AOFKeepsHistory)
	if !cfg.AppendOnly {
		dir.Purge()
	}
	a.Mu.Lock()
	defer a.Mu.Unlock()
	a.dir, a.lost.guard = dir, guard
	return nil
}

// awaitStopped waits until a writer that was stopped has closed its file. Until then it can add a file to the manifest.
// stopped is false if the append-only file is being written. The caller does not hold the engine lock.
func (a *AOF) awaitStopped(ctx context.Context) (stopped bool, err error) {
	a.Mu.Lock()
	log, ended := a.log, a.ended
	a.Mu.Unlock()
	if log != nil || ended == nil {
		return log == nil, nil
	}
	select {
	case <-ended:
		return true, nil
	case <-ctx.Done():
		return false, ctx.Err()
	case <-time.After(CloseTimeout):
		return false, ErrStillOpen
	}
}

// Discard removes the append-only files, unless they are currently being written.
func (a *AOF) Discard() error {
	if stopped, err := a.awaitStopped(a.Tasks.Context()); !stopped {
		return err
	}
	a.Mu.Lock()
	dir := a.dir
	a.Mu.Unlock()
	return dir.Discard()
}

// ReopenDir rereads the AOF manifest, unless the append-only file is currently being written.
func (a *AOF) ReopenDir() error {
	if stopped, err := a.awaitStopped(a.Tasks.Context()); !stopped {
		return err
	}
	return a.OpenDir(a.Config())
}

// Create writes the loaded data as a new AOF base file, which replaces all append-only files. It
// returns a header for the incremental file, which the caller passes to Continue. The header records
// the replication offset. It is nil unless that is not 0 and the base file is not in RDB format.
func (a *AOF) Create() (head []byte, err error) {
	a.Log.Info("Creating AOF base file on server start")
	a.Mu.Lock()
	a.Stream.Activate()
	if a.Role.Kind != role.Master {
		a.Stream.Follow() // put the stream in replica mode; otherwise taking the snapshot would make it forget which database the master has selected
	}
	if at := a.Stream.Here(); at.Offset > 0 && !a.Config().AOFUseRDBPreamble {
		head = aof.AppendPlace(nil, a.Place())
	}
	a.Mu.Unlock()
	if err := a.writeBase(a.Tasks.Context()); err != nil {
		return nil, fmt.Errorf("cannot create the append-only file: %w", err)
	}
	return head, nil
}

// Continue reopens the last incremental file and resumes appending, starting with head. Each file is read from
// database 0, so Continue adds a header if the stream has selected another one before the file.
func (a *AOF) Continue(head []byte) error {
	file, size, err := a.dir.Continue()
	if err != nil {
		return err
	}
	a.dir.Purge()
	blank := size == 0 || !a.dir.LastHasUnits()
	a.Mu.Lock()
	defer a.Mu.Unlock()
	if at := a.Stream.Here(); blank && at.DB > 0 { // the file is new, or a crash has taken the SELECT of its header
		head = append(head, a.fileHeader(at)...)
	}
	a.start(a.Config(), file, size, head)
	return nil
}

// Resume restarts the append-only file if a full resync has stopped it. The engine lock is held.
func (a *AOF) Resume() {
	if cfg := a.Config(); cfg.AppendOnly && a.log == nil && !a.Tasks.Canceled() {
		a.start(cfg, nil, 0, nil)
		a.rewriteWhenPossible()
	}
}

// BeginReload waits until the file contains every executed command, then atomically puts the node into the
// loading state.
func (a *AOF) BeginReload() error {
	if err := a.Fitness.Err(); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(a.Tasks.Context(), CloseTimeout)
	defer cancel()
	for {
		a.Mu.Lock()
		log, at := a.log, a.Stream.Offset()
		if log == nil || a.Durable.Synced() == at || log.Fresh() && log.Pos() == at {
			a.Loading.Store(true)
			a.RefreshFlags()
			a.Mu.Unlock()
			return nil
		}
		flushed := log.Flush(at)
		a.Mu.Unlock()
		select {
		case err := <-flushed:
			if err != nil {
				return err
			}
		case <-ctx.Done():
			return errors.New("timed out flushing the append-only file to disk before reloading the data")
		}
	}
}

// Suspend closes the file until Continue is called, which is not allowed after ErrStillOpen. The caller must not hold
// the engine lock.
func (a *AOF) Suspend() error {
	a.Mu.Lock()
	log := a.log
	a.log = nil
	a.Mu.Unlock()
	return closeLog(log)
}
