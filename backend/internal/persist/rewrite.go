package persist

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"holdfast/backend/internal/fitness"
	"holdfast/backend/internal/format/aof"
	"holdfast/backend/internal/format/snapshot"
	"holdfast/backend/internal/rdb"
	"holdfast/conf"
)

// rewriteState tracks rewrites of the append-only file. The engine lock guards it.
type rewriteState struct {
	cancel    context.CancelFunc // ends the rewrite in progress; nil if there is none
	scheduled bool
	failed    bool // the last rewrite failed
	noRoom    bool // the last rewrite failed because the disk is full or read-only
	failures  int  // number of failures since the last successful rewrite
	count     int64
	began     time.Time
	ended     time.Time
	took      time.Duration
	notBefore time.Time // earliest time of the next automatic rewrite, after repeated failures
}

// After rewriteFailures consecutive failures, automatic AOF rewrites back off for up to
// rewriteMaxMinutes minutes. Redis calls these constants AOF_REWRITE_LIMITE_THRESHOLD and
// AOF_REWRITE_LIMITE_MAX_MINUTES.
const (
	rewriteFailures   = 3
	rewriteMaxMinutes = 60
)

// forgetFailures resets the backoff that delays automatic AOF rewrites after failures. For example,
// when a failed disk recovers, rewrites must resume promptly or the growing AOF could fill the disk.
func (r *rewriteState) forgetFailures() { r.failures, r.notBefore = 0, time.Time{} }

// Rewriting reports whether a rewrite is in progress.
func (a *AOF) Rewriting() bool { return a.rewrite.cancel != nil }

// ScheduleRewrite makes RewriteIfDue start a rewrite as soon as possible.
func (a *AOF) ScheduleRewrite() {
	a.rewrite.scheduled = true
	a.rewrite.forgetFailures()
}

// rewriteWhenPossible rewrites the append-only file as soon as no snapshot is being written.
func (a *AOF) rewriteWhenPossible() {
	r := &a.rewrite
	r.forgetFailures() // the AOF starts from scratch, so earlier rewrite failures must not delay this rewrite
	if a.InExec {
		a.Log.Info("AOF was enabled during a transaction. An AOF background was scheduled to start when possible.")
		r.scheduled = true
		return
	}
	if a.Saves.Busy() || r.cancel != nil {
		a.Log.Info("AOF was enabled but there is already another background operation. An AOF background was scheduled to start when possible.")
		r.scheduled = true
		return
	}
	a.RewriteInBackground()
}

// RewriteIfDue starts a rewrite if one is scheduled, the base file is missing, or the files have grown
// enough. The engine lock is held.
func (a *AOF) RewriteIfDue() {
	r := &a.rewrite
	if r.cancel != nil || a.Saves.Busy() || a.Loading.Load() || a.Stopped || !a.Fitness.Fit() {
		return
	}
	if r.scheduled {
		a.RewriteInBackground()
		return
	}
	if a.log == nil {
		return
	}
	if a.mayRescue(time.Now()) {
		a.RewriteInBackground()
		return
	}
	growth, due := a.growth()
	if (!due || a.Hashing) && !a.log.Fresh() || a.rewritesPaused() {
		return
	}
	if due {
		a.Log.Info(fmt.Sprintf("Starting automatic rewriting of AOF on %d%% growth", growth))
	}
	a.RewriteInBackground()
}

// rescuePause is the shortest time between the attempts to rewrite an append-only file that is unusable.
const rescuePause = 2 * time.Second

// mayRescue reports whether to start a rewrite because the file cannot be written, or lacks its base. A new
// base may fit where the pending commands do not, and frees the space of the old files. The attempts ignore
// rewritesPaused, so that the node recovers soon after there is space, but take at most a tenth of the time.
func (a *AOF) mayRescue(now time.Time) bool {
	r := &a.rewrite
	stuck := a.failed != nil && now.Sub(a.failingSince) >= rescuePause && a.Config().AOFRewritePercentage > 0
	return (stuck || a.log.Fresh() && r.noRoom) && now.Sub(r.ended) >= max(rescuePause, 10*r.took)
}

// growth returns the percentage by which the append-only files have grown since the last rewrite, and
// whether that growth makes an automatic rewrite due.
func (a *AOF) growth() (percent int64, due bool) {
	cfg := a.Config()
	size, base := a.dir.Size()
	percent = size*100/max(base, 1) - 100
	return percent, cfg.AOFRewritePercentage > 0 && size > cfg.AOFRewriteMinSize && percent >= int64(cfg.AOFRewritePercentage)
}

// rewritesPaused reports whether automatic rewrites pause after repeated failures.
func (a *AOF) rewritesPaused() bool {
	r := &a.rewrite
	if r.failures < rewriteFailures {
		return false
	}
	if r.notBefore.IsZero() {
		minutes := min(1<<min(r.failures-rewriteFailures, 6), rewriteMaxMinutes)
		r.notBefore = time.Now().Add(time.Duration(minutes) * time.Minute)
		a.Log.Warn(fmt.Sprintf("Background AOF rewrite has repeatedly failed and triggered the limit, will retry in %d minutes", minutes))
	}
	return time.Now().Before(r.notBefore)
}

// RewriteInBackground rewrites the file on a goroutine. The engine lock is held.
func (a *AOF) RewriteInBackground() {
	ctx, cancel := context.WithCancel(a.Tasks.Context())
	r := &a.rewrite
	r.cancel, r.scheduled, r.began = cancel, false, time.Now()
	a.Counters.Forks++
	a.Log.Info("Background append only file rewriting started")
	a.Tasks.Go(func() {
		defer cancel()
		err := a.writeBase(ctx)
		a.rewritten(err, ctx.Err() != nil || errors.Is(err, fitness.ErrUnfit))
	})
}

// rewritten records the result of a rewrite. A canceled rewrite does not count as a failure.
func (a *AOF) rewritten(err error, stopped bool) {
	a.Mu.Lock()
	defer a.Mu.Unlock()
	r := &a.rewrite
	r.cancel, r.ended, r.took = nil, time.Now(), time.Since(r.began)
	r.count++
	r.notBefore, r.noRoom = time.Time{}, conf.Unwritable(err)
	switch {
	case err == nil:
		r.failed, r.failures = false, 0
		a.Log.Info("Background AOF rewrite finished successfully")
		return
	case stopped:
		a.Log.Info("Background AOF rewrite was stopped")
	default:
		a.Log.Warn("Background AOF rewrite terminated with error", "err", err)
		r.failed = true
		r.failures++
	}
	if a.log != nil && a.log.Fresh() && r.failures < rewriteFailures {
		r.scheduled = true // retry, because the append-only files cannot be loaded until a rewrite has produced a base file
	}
}

// writeBase writes a snapshot of the current data as the new base. If the node writes an append-only file,
// later commands go to a new incremental file.
func (a *AOF) writeBase(ctx context.Context) (err error) {
	if _, err := a.awaitStopped(ctx); err != nil {
		return err
	}
	dir, preamble := a.dir, a.Config().AOFUseRDBPreamble
	f, err := dir.NewBase()
	if err != nil {
		return err
	}
	defer func() {
		if err != nil {
			dir.DropBase()
		}
	}()
	base := &snapshot.SyncedWriter{File: f}
	var log *aof.Log
	var rotated <-chan error
	defer func() {
		if err != nil && log != nil {
			log.Withdraw(rotated)
		}
	}()
	begin := func() rdb.Info {
		cut := a.Stream.Cut()
		if log = a.log; log != nil {
			rotated = log.Rotate(cut.Offset, a.fileHeader(cut))
		}
		info := a.Describe(cut)
		info.AOFBase = true
		return info
	}
	take := func(w io.Writer) error { return a.Snapshots.Take(ctx, a.baseEncoder(preamble), begin, w) }
	if preamble {
		err = take(base)
	} else {
		err = aof.WriteBatch(f, base, take)
	}
	if err == nil {
		err = f.Sync()
	}
	if err = errors.Join(err, f.Close()); err != nil {
		return err
	}
	var file int64
	if log != nil {
		log.Cover(rotated)
		if err := a.awaitRotation(ctx, log, rotated); err != nil {
			return err
		}
		file = log.FileID()
	}
	if err := dir.Commit(base.Size, preamble, file); err != nil {
		return err
	}
	if log != nil {
		log.BaseWritten()
	}
	return nil
}

// exitGrace is how long a shutdown lets the log retry its writes.
const exitGrace = 3 * time.Second

// awaitRotation waits until the log has begun its new file. The log retries for as long as its disk fails, so
// a shutdown gives up instead. Otherwise the process would never exit.
func (a *AOF) awaitRotation(ctx context.Context, log *aof.Log, rotated <-chan error) error {
	for {
		select {
		case err := <-rotated:
			return err
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(exitGrace):
			if err := log.Err(); err != nil && a.exiting.Load() {
				return err
			}
		}
	}
}

// baseEncoder returns an encoder for a base of the append-only file.
func (a *AOF) baseEncoder(preamble bool) snapshot.Encoder {
	if preamble {
		return fileEncoder(a.Config(), a.Log.Warn)
	}
	return snapshot.NewCommandWriter(a.Config().AOFTimestamps)
}
