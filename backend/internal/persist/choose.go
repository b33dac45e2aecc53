package persist

import (
	"fmt"
	"io"
	"log/slog"
	"path/filepath"

	"holdfast/backend/internal/format/aof"
	"holdfast/backend/internal/format/damage"
)

// Files decides which of its files a node loads if it has both a snapshot and append-only files.
//
// Redis always loads the append-only files. They are stale if the node has since run without
// appendonly, as after a downgrade, and loading them would silently undo every write from that period.
// Choose therefore compares the replication positions of the snapshot and the append-only files, and
// prefers the snapshot if it is provably newer. The node soon overwrites the files that it did not
// load, so Choose preserves them in another directory if they may hold writes that the loaded data
// lacks.
//
// Within a sentinel group, or under one replication ID, replication positions prove which file is
// newer. A master without a group takes a new ID at each start, so its files are compared by their
// timestamps as well.
type Files struct {
	Snapshot string // path of the snapshot
	Log      *aof.Dir
	Promised uint64                    // highest epoch that the node has accepted from its sentinels; 0 outside a group
	Watch    func(io.Reader) io.Reader // wraps every reader, for progress reports and cancellation
	Damaged  func(file string)         // is told of a damaged snapshot that the node does without
}

// Choose reports whether the node must load the snapshot instead of the append-only files, and then
// rewrite those files. Choose modifies neither, so after a crash it makes the same choice again until
// the rewrite is committed.
func (f Files) Choose(logger *slog.Logger) (useSnapshot bool, err error) {
	snapshot, err := f.readSnapshot()
	if err != nil {
		if f.snapshotDamaged() {
			f.Damaged(f.Snapshot)
		}
		logger.Warn("Ignoring the snapshot, which cannot be read, and loading the append-only file", "err", err)
		return false, nil
	}
	log, err := f.readLog()
	if err != nil {
		return false, nil // loading the append-only files will hit the same error and explain how to repair them
	}
	dir, logDir := filepath.Dir(f.Snapshot), filepath.Dir(f.Log.ManifestName())
	switch newer := snapshot.supersedes(log, f.Promised); {
	case newer && f.snapshotDamaged():
		return false, &damage.Error{File: f.Snapshot, Err: fmt.Errorf("cannot load %s, which seems newer than the append-only file. "+
			"Restore it from a copy, or move the file away to continue with the append-only file", f.Snapshot)}
	case newer:
		kept := unusedDir(dir, "aof", log.modified)
		logger.Warn(fmt.Sprintf("Loading %s, which is newer than the append-only file. Keeping the stale files of %s in %s: "+
			"delete that directory after you have verified the data", f.Snapshot, logDir, kept))
		return true, preserve(kept, append(f.Log.Paths(), f.Log.ManifestName())...)
	case snapshot.isRedundant(log) && !snapshot.wasBrought(log, arrival(f.Snapshot)):
		logger.Info(fmt.Sprintf("Loading the append-only file. To restore %s instead, move %s away before starting the node", f.Snapshot, logDir))
	default:
		kept := unusedDir(dir, "rdb", snapshot.modified)
		logger.Warn(fmt.Sprintf("Loading the append-only file: %s has different data, but is not provably newer. Keeping it in %s. "+
			"To restore it, stop the node, copy it back and move %s away", f.Snapshot, kept, logDir))
		return false, preserve(kept, f.Snapshot)
	}
	return false, nil
}
