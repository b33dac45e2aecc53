package backup

import (
	"time"

	"holdfast/backend/internal/archive"
	"holdfast/backend/internal/objectstore"
	"holdfast/conf"
)

// prune deletes the expired objects (rule 6). It follows each snapshot, and audit repeats it if necessary.
func (t *term) prune() {
	var leaving bool
	if t.locked(func() { leaving = t.isLeaving() }); leaving {
		return
	}
	if err := t.deleteExpired(t.Config()); t.ctx.Err() == nil {
		t.locked(func() { t.notePruned(err) })
	}
}

func (t *term) deleteExpired(cfg *conf.NodeConfig) error {
	if cfg.BackupRetention == 0 {
		return nil
	}
	catalog, err := t.list()
	if err != nil {
		return err
	}
	keep := archive.Retention{Period: cfg.BackupRetention, SnapshotInterval: cfg.BackupSnapshotInterval, Now: time.Now(), History: t.history}
	t.locked(func() { keep.Idle = min(time.Since(t.stats.LastUpload), time.Since(t.began)) })
	if _, isDir := t.store.(objectstore.Dir); isDir { // its clock may be the node's own, so a count protects against a wrong one
		keep.Snapshots = int((cfg.BackupRetention-keep.Idle.Truncate(cfg.BackupSnapshotInterval))/cfg.BackupSnapshotInterval) + 1
	}
	names := catalog.Expired(keep)
	t.locked(func() {
		if t.branch.owed = !t.branch.mayPrune(t) || len(catalog.Meetings(t.dir.ID, t.branch.known)) > 0; t.branch.owed {
			names = nil
		}
	})
	if len(names) == 0 {
		return nil
	}
	return t.request(func() error { return catalog.Prune(t.ctx, names) })
}

func (t *term) notePruned(err error) {
	if err != nil {
		t.stats.Failures++
	}
	if err != nil && t.snapshots.pruneErr == nil {
		t.Log.Warn("Cannot delete expired objects of the backup, which continues: allow deletion, or set backup-retention to 0", "url", t.stats.URL, "err", err)
	}
	t.snapshots.pruneErr = err
}
