package backup

import (
	"time"

	"holdfast/backend/internal/archive"
	"holdfast/backend/internal/backup/objectstore"
)

// pruner deletes a term's expired objects (rule 6). The engine lock guards it.
type pruner struct {
	snapshot uint64 // of the last pruning
	err      error
}

// pruning is an occasion to prune. The zero value is none.
type pruning struct {
	snapshot  uint64 // the offset of the newest one that the term has stored
	retention time.Duration
}

func (p pruning) due() bool { return p.retention > 0 }

// next returns the pruning that is due: after a snapshot, and while uploads or deletions fail, as in a full store.
func (r *pruner) next(t *term) pruning {
	wanted := t.snapshots.offset != r.snapshot || t.err() != nil || r.err != nil
	if !wanted || t.Disputed || t.isLeaving() || !t.branch.mayPrune(t) {
		return pruning{}
	}
	return pruning{t.snapshots.offset, t.Config().BackupRetention}
}

func (r *pruner) prune(t *term, c *archive.Catalog, p pruning) {
	interval := t.Config().BackupSnapshotInterval
	keep := archive.Retention{Period: p.retention, SnapshotInterval: interval, Now: time.Now(), History: t.history}
	t.locked(func() {
		keep.Idle = min(time.Since(t.stats.LastUpload), time.Since(t.began))
		if _, isDir := t.store.(objectstore.Dir); isDir { // its clock may be the node's own, so a count protects against a wrong one
			missed := min(time.Since(t.snapshots.taken), time.Since(t.began)) / interval
			keep.Snapshots = int(p.retention/interval-missed) + 1
		}
	})
	var err error
	if names := c.Expired(keep); len(names) > 0 {
		err = t.request(func() error { return c.Prune(t.ctx, names) })
	}
	if t.ctx.Err() == nil {
		t.locked(func() { r.note(t, p, err) })
	}
}

func (r *pruner) note(t *term, p pruning, err error) {
	if err != nil {
		t.stats.Failures++
	}
	if err != nil && r.err == nil {
		t.Log.Warn("Cannot delete expired objects of the backup, which continues: allow deletion, or set backup-retention to 0", "url", t.stats.URL, "err", err)
	}
	r.snapshot, r.err = p.snapshot, err
}
