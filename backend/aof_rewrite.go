package backend

import (
	"context"
	"errors"
	"fmt"
	"time"

	"holdfast/backend/internal/aof"
	"holdfast/backend/internal/commands"
	"holdfast/backend/internal/rdb"
	"holdfast/backend/internal/snapshot"
)

var aofRows = []row{
	{"bgrewriteaof", rewriteLog},
	{"waitaof", waitLog},
}

// rewriteState has what the node knows about rewrites of the append-only file. The engine lock guards
// it.
type rewriteState struct {
	cancel    context.CancelFunc // ends the rewrite under way; nil: there is none
	scheduled bool
	failed    bool // the last rewrite failed
	failures  int  // since the last successful rewrite
	count     int64
	began     time.Time
	ended     time.Time
	took      time.Duration
	notBefore time.Time // automatic rewrites wait until then
}

// After so many failures in a row automatic rewrites become rarer, up to one in rewriteMaxMinutes
// (AOF_REWRITE_LIMITE_THRESHOLD, AOF_REWRITE_LIMITE_MAX_MINUTES).
const (
	rewriteFailures   = 3
	rewriteMaxMinutes = 60
)

// forgetFailures lets automatic rewrites begin at once again. A disk that works again has to be used before the
// file, which was not rewritten meanwhile, fills it.
func (r *rewriteState) forgetFailures() { r.failures, r.notBefore = 0, time.Time{} }

func rewriteLog(s *session, x *commands.Ctx) {
	n := s.node
	switch r := &n.aof.rewrite; {
	case r.cancel != nil:
		x.Err("ERR Background append only file rewriting already in progress")
	case n.saves.busy || !x.CanWait:
		r.scheduled = true
		r.forgetFailures()
		x.Simple("Background append only file rewriting scheduled")
	default:
		n.rewriteInBackground()
		x.Simple("Background append only file rewriting started")
	}
}

// rewriteWhenPossible rewrites the file as soon as no snapshot is being written.
func (n *Node) rewriteWhenPossible() {
	r := &n.aof.rewrite
	r.forgetFailures() // they concerned other files
	if n.inExec {
		n.log.Info("AOF was enabled during a transaction. An AOF background was scheduled to start when possible.")
		r.scheduled = true
		return
	}
	if n.saves.busy || r.cancel != nil {
		n.log.Info("AOF was enabled but there is already another background operation. An AOF background was scheduled to start when possible.")
		r.scheduled = true
		return
	}
	n.rewriteInBackground()
}

// rewriteIfDue starts a rewrite if one was put off, if the files are worthless without one because
// they lack a base, or if they have grown enough. The engine lock is held.
func (n *Node) rewriteIfDue() {
	a, r := &n.aof, &n.aof.rewrite
	if r.cancel != nil || n.saves.busy || n.loading.Load() || n.shutdown.stopped || !n.fitness.fit() {
		return
	}
	if r.scheduled {
		n.rewriteInBackground()
		return
	}
	if a.log == nil {
		return
	}
	growth, due := n.logGrowth()
	if !due && !a.log.Fresh() || n.rewritesPaused() {
		return
	}
	if due {
		n.log.Info(fmt.Sprintf("Starting automatic rewriting of AOF on %d%% growth", growth))
	}
	n.rewriteInBackground()
}

// logGrowth returns by how many percent the files have grown since the last rewrite, and whether
// that is enough for the next.
func (n *Node) logGrowth() (percent int64, due bool) {
	cfg := n.cfg()
	size, base := n.aof.dir.Size()
	percent = size*100/max(base, 1) - 100
	return percent, cfg.AOFRewritePercentage > 0 && size > cfg.AOFRewriteMinSize && percent >= int64(cfg.AOFRewritePercentage)
}

// rewritesPaused reports whether automatic rewrites pause after repeated failures.
func (n *Node) rewritesPaused() bool {
	r := &n.aof.rewrite
	if r.failures < rewriteFailures {
		return false
	}
	if r.notBefore.IsZero() {
		minutes := min(1<<min(r.failures-rewriteFailures, 6), rewriteMaxMinutes)
		r.notBefore = time.Now().Add(time.Duration(minutes) * time.Minute)
		n.log.Warn(fmt.Sprintf("Background AOF rewrite has repeatedly failed and triggered the limit, will retry in %d minutes", minutes))
	}
	return time.Now().Before(r.notBefore)
}

// rewriteInBackground rewrites the file on a goroutine. The engine lock is held.
func (n *Node) rewriteInBackground() {
	ctx, cancel := context.WithCancel(n.life.ctx)
	r := &n.aof.rewrite
	r.cancel, r.scheduled, r.began = cancel, false, time.Now()
	n.stats.Forks++
	n.log.Info("Background append only file rewriting started")
	n.life.background(func() {
		defer cancel()
		err := n.writeBase(ctx)
		n.rewritten(err, ctx.Err() != nil || errors.Is(err, errUnfit))
	})
}

// rewritten records the result of a rewrite. A rewrite that was stopped, because its file is no
// longer written, did not fail.
func (n *Node) rewritten(err error, stopped bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	a, r := &n.aof, &n.aof.rewrite
	r.cancel, r.ended, r.took = nil, time.Now(), time.Since(r.began)
	r.count++
	r.notBefore = time.Time{}
	switch {
	case err == nil:
		r.failed, r.failures = false, 0
		n.log.Info("Background AOF rewrite finished successfully")
		return
	case stopped:
		n.log.Info("Background AOF rewrite was stopped")
	default:
		n.log.Warn("Background AOF rewrite terminated with error", "err", err)
		r.failed = true
		r.failures++
	}
	if a.log != nil && a.log.Fresh() && r.failures < rewriteFailures {
		r.scheduled = true // without a base the files are worthless
	}
}

// writeBase writes a snapshot of this moment as the new base. If the node writes an append-only
// file, later commands go to a new incremental file.
func (n *Node) writeBase(ctx context.Context) (err error) {
	dir, preamble := n.aof.dir, n.cfg().AOFUseRDBPreamble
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
	err = n.snapshots.Take(ctx, n.baseEncoder(preamble), func() rdb.Info {
		cut := n.stream.Cut()
		if log = n.aof.log; log != nil {
			rotated = log.Rotate(cut.Offset, n.logHead(cut))
		}
		info := n.aboutSnapshot(cut)
		info.AOFBase = true
		return info
	}, base)
	if err == nil {
		err = f.Sync()
	}
	if err = errors.Join(err, f.Close()); err != nil {
		return err
	}
	var file int64
	if log != nil {
		if err := awaitOrder(ctx, rotated); err != nil {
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

func awaitOrder(ctx context.Context, done <-chan error) error {
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}
