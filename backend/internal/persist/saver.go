package persist

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"holdfast/backend/internal/engine"
	"holdfast/backend/internal/fitness"
	"holdfast/backend/internal/format/snapshot"
	"holdfast/backend/internal/info"
	"holdfast/backend/internal/rdb"
	"holdfast/backend/internal/repl"
	"holdfast/conf"
)

// Saver writes the RDB file and tracks when the "save" directive requires the next save. The engine
// lock guards it.
type Saver struct {
	Deps

	dirty   int64              // changes since startup
	busy    bool               // a snapshot is being written
	abandon context.CancelFunc // ends the background save; nil if there is none
	again   bool               // BGSAVE SCHEDULE: another save follows
	failed  bool               // the last save failed
	noRoom  bool               // it failed because the disk was full or read-only
	count   int64
	last    time.Time // time of the last successful save
	began   time.Time // start of the last save
	took    time.Duration
	loaded  int   // keys that the node has found in the file when it started
	expired int   // number of keys in the loaded file that had already expired
	dirtyAt int64 // value of the dirty counter at the last successful save
}

// saveRetry is how long automatic saves pause after a save has failed (CONFIG_BGSAVE_RETRY_DELAY in
// Redis).
const saveRetry = 5 * time.Second

// Init prepares the saver. Until the first save, the intervals of the save directive are measured from
// the node's start.
func (s *Saver) Init(deps Deps) { s.Deps, s.last = deps, deps.Started }

// AddChanges adds to the count of data changes that triggers automatic saves (the "save" directive).
func (s *Saver) AddChanges(count int64) { s.dirty += count }

// EverChanged reports whether the data has changed since the start.
func (s *Saver) EverChanged() bool { return s.dirty > 0 }

// MarkClean records that all changes so far are on disk.
func (s *Saver) MarkClean() { s.dirtyAt = s.dirty }

// NoteLoaded records the number of keys loaded from disk.
func (s *Saver) NoteLoaded(keys int) { s.loaded = keys }

// NoteExpired records how many of the loaded keys had already expired.
func (s *Saver) NoteExpired(keys int) { s.expired, s.loaded = keys, s.loaded-keys }

// Busy reports whether a save is in progress, or a caller has announced a save with Reserve.
func (s *Saver) Busy() bool { return s.busy }

// Reserve prevents other saves and AOF rewrites until Save returns or Release is called.
func (s *Saver) Reserve() { s.busy = true }

// Release undoes Reserve without saving.
func (s *Saver) Release() { s.busy = false }

// Schedule requests another save after the current one.
func (s *Saver) Schedule() { s.again = true }

// Failed reports whether a background save has failed and no save has succeeded since.
func (s *Saver) Failed() bool { return s.failed }

// Last returns the time of the last successful save.
func (s *Saver) Last() time.Time { return s.last }

// SaveIfDue starts a save when a save point is reached. It also repeats a save that the disk has refused,
// because only a successful save clears the fault, and the next save point may be far off. The engine lock
// is held.
func (s *Saver) SaveIfDue() {
	now := time.Now()
	if s.busy || s.Loading.Load() || !s.Fitness.Fit() {
		return
	}
	if s.again {
		s.again = false
		s.SaveInBackground()
		return
	}
	if s.Hashing || s.failed && now.Sub(s.began) < saveRetry {
		return
	}
	if s.noRoom && now.Sub(s.began) >= 10*s.took || s.lostSnapshot() {
		s.SaveInBackground()
		return
	}
	for _, p := range s.Config().Save {
		if s.dirty-s.dirtyAt >= int64(p.Changes) && now.Sub(s.last) > p.Every {
			s.Log.Info(fmt.Sprintf("%d changes in %d seconds. Saving...", p.Changes, int(p.Every.Seconds())))
			s.SaveInBackground()
			return
		}
	}
}

// lostSnapshot reports whether somebody has deleted or replaced the only file with the node's data.
func (s *Saver) lostSnapshot() bool {
	cfg := s.Config()
	return savesOnlySnapshots(cfg) && s.Files.Lacks(snapshotPath(cfg))
}

func savesOnlySnapshots(cfg *conf.NodeConfig) bool { return !cfg.AppendOnly && len(cfg.Save) > 0 }

// SaveInBackground writes the snapshot file on a goroutine. The engine lock is held.
func (s *Saver) SaveInBackground() {
	s.busy = true
	s.Counters.Forks++
	ctx, cancel := context.WithCancel(s.Tasks.Context())
	s.abandon = cancel
	s.Tasks.Go(func() {
		defer cancel()
		_ = s.Save(ctx, true)
	})
}

// Abort cancels a background save, whose data is obsolete after a flush. The engine lock is held.
func (s *Saver) Abort() {
	if s.abandon != nil {
		s.abandon()
	}
}

// Save writes the snapshot file and records the result. The caller has called Reserve and does not
// hold the engine lock. Only the failure of a background save is remembered, and can make the node
// refuse writes; for other saves the caller reports the error.
func (s *Saver) Save(ctx context.Context, background bool) error {
	began := time.Now()
	dirty, err := s.write(ctx)
	s.Mu.Lock()
	s.busy, s.abandon, s.began, s.took = false, nil, began, time.Since(began)
	if stopped := errors.Is(err, context.Canceled) || errors.Is(err, fitness.ErrUnfit); !stopped && (background || err == nil) {
		s.failed, s.noRoom = err != nil, conf.Unwritable(err)
		s.Disk.Set(bySnapshot, snapshotFault(err))
		s.RefreshFlags()
	}
	if err == nil {
		s.last, s.dirtyAt = time.Now(), dirty
		s.count++
	}
	s.Mu.Unlock()
	if err != nil {
		s.Log.Error("Error saving DB to disk", "err", err)
		return err
	}
	s.Log.Info("DB saved on disk")
	return nil
}

// SaveWhenFree writes the snapshot file when no other save is in progress.
func (s *Saver) SaveWhenFree() error {
	for {
		s.Mu.Lock()
		free := !s.busy
		if free {
			s.busy = true
		}
		s.Mu.Unlock()
		if free {
			return s.Save(s.Tasks.Context(), false)
		}
		if err := engine.Sleep(s.Tasks.Context(), 10*time.Millisecond); err != nil {
			return err
		}
	}
}

// write durably writes the data to dir/dbfilename. It uses a temporary file, so a crash leaves either the
// old or the new snapshot. It returns the change counter at the time of the snapshot.
func (s *Saver) write(ctx context.Context) (dirty int64, err error) {
	cfg := s.Config()
	temp, name := snapshot.TempFile(cfg.Dir), snapshotPath(cfg)
	defer os.Remove(temp) // cleans up after an error; does nothing once the file is renamed
	err = writeSnapshot(ctx, s.Snapshots, fileEncoder(cfg, s.Log.Warn), temp, func() rdb.Info {
		dirty = s.dirty
		s.began = time.Now()
		return s.Header()
	})
	if err == nil {
		err = s.Files.Update(name, func() error { return os.Rename(temp, name) })
	}
	if err != nil {
		return 0, err
	}
	return dirty, conf.SyncDir(cfg.Dir)
}

// Header returns the metadata for a snapshot of the current data. It includes the replication ID and
// offset only if the node's replication stream is active.
func (s *Saver) Header() rdb.Info {
	if !s.Stream.Active() {
		return s.Describe(repl.Cut{})
	}
	return s.Describe(s.Stream.Here())
}

// Info returns the RDB fields of INFO persistence.
func (s *Saver) Info() info.Save {
	return info.Save{Changes: s.dirty - s.dirtyAt, Busy: s.busy, Failed: s.failed, Count: s.count, Last: s.last, Began: s.began, Took: s.took,
		Loaded: s.loaded, Expired: s.expired}
}

// snapshotFault wraps the error of a failed save with a hint that the operator can retry with BGSAVE,
// because the next automatic save may be a long way off.
func snapshotFault(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("its last snapshot failed (fix the cause, then run BGSAVE on the node to retry): %w", err)
}
