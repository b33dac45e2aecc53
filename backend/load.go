package backend

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"holdfast/backend/internal/rdb"
	"holdfast/backend/internal/repl"
	"holdfast/backend/internal/role"
	"holdfast/conf"
)

// findData returns a function that loads the snapshot or append-only file of the previous run, or nil
// if there is nothing to load. Commands get -LOADING until the load has finished.
func (n *Node) findData(cfg *conf.NodeConfig) (load func() error) {
	name := filepath.Join(cfg.Dir, cfg.DBFilename)
	_, missing := os.Stat(name)
	n.Files.Adopt(name, nil)
	n.keeper.Look()
	err := n.aof.OpenDir(cfg)
	if err == nil && !cfg.AppendOnly && n.aof.Dir().Exists() {
		n.Log.Warn("Not loading the append-only file, since appendonly is off. If the node crashed, that file may have writes that the snapshot lacks: "+
			"to load them, stop the node, move the snapshot away and set appendonly", "file", n.aof.Dir().ManifestName())
	}
	switch {
	case err != nil && cfg.AppendOnly:
		load = func() error { return err }
	case cfg.AppendOnly:
		load = func() error { return n.startFromLog(name, !errors.Is(missing, fs.ErrNotExist)) }
	case errors.Is(missing, fs.ErrNotExist):
		return nil
	default:
		load = func() error { return n.loadFile(name) }
	}
	n.Mu.Lock()
	defer n.Mu.Unlock()
	n.Fitness.Expect(n.identity.Claimed())
	n.Loading.Store(true)
	n.refreshFlags()
	return load
}

// loadData loads the data. After an error the node must exit, because it would otherwise serve an empty data set or
// report one to its group.
func (n *Node) loadData(load func() error) error {
	cfg := n.Config()
	n.loading.Begin(0)
	if err := load(); err != nil {
		return n.repair.begin(cfg, err)
	}
	if n.alone.LostSyncedWrites() {
		n.Log.Warn("The data files lack writes that this node had synced as a master without replicas; starting as a new incarnation")
		if err := n.identity.Forfeit(); err != nil {
			return err
		}
	}
	if err := n.identity.Verify(); err != nil {
		return err
	}
	if damaged := n.setup.Recover(); damaged != "" {
		n.repair.note(damaged)
	}
	n.setup.IgnoreDeletedUsers()
	n.alone.Inherit()
	n.keeper.Look()
	n.Mu.Lock()
	n.Loading.Store(false)
	n.Fitness.Restore()
	n.refreshFlags()
	n.expireLoaded()
	n.copy.Loaded()
	n.Mu.Unlock()
	return nil
}

// expireLoaded deletes the expired keys of a freshly loaded snapshot, if the node is a master. Each
// deletion is replicated, for the replicas that resync partially. If the node is a replica, it waits
// for its master's DELs instead. Expired keys from an append-only file are left to the active expire
// cycle.
func (n *Node) expireLoaded() {
	if !n.Unit.Leads || !n.IsPrimary() || n.Config().AppendOnly {
		return
	}
	n.tick()
	n.saves.NoteExpired(n.Store.ExpireAll())
	n.Publish()
}

// loadFile loads the snapshot file.
func (n *Node) loadFile(name string) error {
	began := time.Now()
	fresh, info, err := n.loading.ReadSnapshot(name)
	if err != nil {
		n.Log.Warn(err.Error())
		if !n.SharedRole.Load().Managed {
			n.Log.Warn("Terminating server after rdb file reading failure.")
		}
		return fmt.Errorf("cannot load %s: %w%s", name, err, remedy(err))
	}
	n.Mu.Lock()
	if err := n.replaceFunctions(info.Functions); err != nil {
		n.Mu.Unlock()
		fresh.Close()
		return fmt.Errorf("cannot load %s: %w", name, err)
	}
	keys := fresh.Len()
	n.saves.NoteLoaded(keys)
	old := n.replaceStore(fresh)
	n.resumeHistory(info)
	n.setup.Adopt(info.Setup)
	n.Mu.Unlock()
	old.Close()
	for _, key := range info.Empty[:min(len(info.Empty), 100)] {
		n.Log.Warn("skipping empty key: " + key)
	}
	if len(info.Empty) > 0 {
		n.Log.Warn(fmt.Sprintf("Done loading RDB, empty keys skipped: %d.", len(info.Empty)))
	}
	n.logDamaged(info)
	n.Log.Info(fmt.Sprintf("DB loaded from disk: %.3f seconds", time.Since(began).Seconds()), "keys", keys)
	return nil
}

// remedy returns the sentence to append to the error of a snapshot that cannot be loaded: what to do about it.
func remedy(err error) string {
	if errors.Is(err, rdb.ErrUnsupported) {
		return "" // the error already says it
	}
	if errors.Is(err, rdb.ErrFewDatabases) {
		return ". Use the value of the server that wrote the file"
	}
	if errors.Is(err, fs.ErrPermission) {
		return ". Make the file readable for the user that runs the node"
	}
	return ". Restore the file from a copy, or move the file away to start empty"
}

// logDamaged logs which values of a snapshot are damaged and cannot be used, and what the loader has
// left out.
func (n *Node) logDamaged(info rdb.Info) {
	for _, warning := range info.Warnings {
		n.Log.Warn(warning)
	}
	for _, key := range info.Damaged[:min(len(info.Damaged), 100)] {
		n.Log.Warn("Loaded a damaged value: it is preserved but cannot be used; delete the key, or restore it from a backup", "key", clip([]byte(key)))
	}
	if len(info.Damaged) > 0 {
		n.Log.Warn("The snapshot contains damaged values; list them with SCAN 0 TYPE damaged", "values", len(info.Damaged))
	}
}

// resumeHistory restores the replication ID and offset stored in a loaded snapshot. A master then
// switches to a new ID, but replicas that know the old ID can still resync partially (Redis: server.c,
// loadDataFromDisk). The engine lock is held.
func (n *Node) resumeHistory(info rdb.Info) {
	if len(info.StreamID) != repl.IDLen {
		n.lastCopy.nameFiles()
		return
	}
	n.Stream.Reset(repl.NewHistory(info.StreamID, info.DataEpoch, info.StreamOffset), info.StreamOffset, info.StreamDB)
	n.Stream.RestoreCommitInfo(info.CommitInfo, false)
	n.Stream.Stamps().Restore(info.Backup)
	n.links.replies.Load(info.ReplyCache, info.RepliesExact)
	n.continueHistory()
	n.gate.hideLoadedData()
}

// continueHistory resumes the replication stream, as master or replica, at the end of the loaded data. A node without
// a role counts as a replica. Otherwise a rewrite would make it forget which database its master's stream has selected.
func (n *Node) continueHistory() {
	if n.Role.Kind == role.Master {
		n.Stream.Lead()
	} else {
		n.Stream.Follow()
	}
}
