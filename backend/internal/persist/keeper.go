package persist

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"holdfast/backend/internal/engine"
	"holdfast/backend/internal/format/aof"
	"holdfast/backend/internal/format/snapshot"
	"holdfast/backend/internal/rdb"
	"holdfast/backend/protocol"
	"holdfast/conf"
)

// Keeper preserves data that the node is about to replace and that may be the last copy, in directories
// named unused-…, and reports them until an operator removes them. It is safe for concurrent use, and
// only Report and Look may be called with the engine lock held.
type Keeper struct {
	Deps
	AOF *AOF

	found atomic.Pointer[[]string] // the directories, as of the last look

	mu       sync.Mutex
	watching bool // a goroutine waits for the directories to be removed
}

// lookInterval is how often a Keeper checks whether its directories were removed.
const lookInterval = time.Second

// KeepData writes the data in memory to a snapshot in dir, unless an earlier call has done so. The
// node's own files would not do: they may be incomplete, or turned off.
func (k *Keeper) KeepData(ctx context.Context, dir string) error {
	return k.keepSnapshot(ctx, k.Snapshots, dir, func() rdb.Info { return k.Describe(k.Stream.Here()) })
}

func (k *Keeper) keepSnapshot(ctx context.Context, from *snapshot.Snapshotter, dir string, header func() rdb.Info) error {
	defer k.Look()
	cfg := k.Config()
	name := filepath.Join(dir, cfg.DBFilename)
	if _, err := os.Stat(name); err == nil {
		return nil
	}
	temp := filepath.Join(cfg.Dir, keptTemp)
	defer os.Remove(temp) // cleans up after an error
	err := writeSnapshot(ctx, from, fileEncoder(cfg, k.Log.Warn), temp, header)
	if err == nil {
		err = aof.OS.MkdirAll(dir)
	}
	if err == nil {
		err = os.Rename(temp, name)
	}
	if err != nil {
		return err
	}
	return errors.Join(conf.SyncDir(dir), conf.SyncDir(cfg.Dir))
}

// keptTemp is the file that KeepData writes before it is complete. It differs from that of Saver, which
// may be saving at the same time.
const keptTemp = "temp-unused.rdb"

// KeepFiles links the node's snapshot and append-only files into dir, which needs no free space. It is
// for data that cannot be saved from memory.
func (k *Keeper) KeepFiles(dir string) error {
	defer k.Look()
	k.Mu.Lock()
	log := k.AOF.Dir()
	k.Mu.Unlock()
	var files []string
	if name := snapshotPath(k.Config()); statOrNil(name) != nil {
		files = append(files, name)
	}
	if log != nil && log.Exists() {
		files = append(append(files, log.Paths()...), log.ManifestName())
	}
	if len(files) == 0 {
		return nil
	}
	return preserve(dir, files...)
}

// Detach replaces the preserved links to the files of log by copies. A node that restarts before its full resync
// continues those files, and may truncate them. A snapshot never changes, so it stays linked.
func (k *Keeper) Detach(log *aof.Dir) {
	for _, dir := range unusedDirs(k.Config().Dir) {
		for _, live := range log.Paths() {
			kept := filepath.Join(dir, filepath.Base(live))
			if filepath.Ext(live) == ".rdb" || !os.SameFile(statOrNil(live), statOrNil(kept)) {
				continue
			}
			if err := copyFile(live, kept); err != nil {
				k.Log.Warn("Cannot copy a preserved file, so it will change with the append-only file. Copy it elsewhere", "file", kept, "err", err)
			}
		}
	}
}

// Look searches the node's dir for preserved files. While there are any, it is repeated in the
// background: Report must not wait for a disk.
func (k *Keeper) Look() {
	k.mu.Lock()
	defer k.mu.Unlock()
	found := unusedDirs(k.Config().Dir)
	k.found.Store(&found)
	if len(found) == 0 || k.watching || k.Tasks.Canceled() {
		return
	}
	k.watching = true
	k.Tasks.Go(func() {
		if engine.Sleep(k.Tasks.Context(), lookInterval) != nil {
			return
		}
		k.mu.Lock()
		k.watching = false
		k.mu.Unlock()
		k.Look()
	})
}

// Count returns the number of directories that ReplacedDir has named. Foreign files must not use up their limit.
func (k *Keeper) Count() int { return countReplaced(k.Config().Dir) }

// Report adds a notice that names the preserved files, if there are any.
func (k *Keeper) Report(cs *protocol.Conditions) {
	if found := k.found.Load(); found != nil && len(*found) > 0 {
		cs.Noticef("unused-data", "the node keeps data that it does not use, and that may be the only copy, in %s. "+
			"Restore it if you need it (holdfast cli --restore FILE --functions=false, or holdfast backup restore DIR for append-only files); this notice ends when you move it elsewhere", strings.Join(*found, ", "))
	}
}

func snapshotPath(cfg *conf.NodeConfig) string { return filepath.Join(cfg.Dir, cfg.DBFilename) }

func statOrNil(path string) fs.FileInfo {
	info, _ := os.Stat(path)
	return info
}

// writeSnapshot writes the data to a new file and syncs it. It calls header with the engine lock held.
func writeSnapshot(ctx context.Context, from *snapshot.Snapshotter, enc *rdb.Writer, name string, header func() rdb.Info) error {
	f, err := os.OpenFile(name, os.O_CREATE|os.O_TRUNC|os.O_WRONLY, 0o640)
	if err != nil {
		return err
	}
	if err = from.Take(ctx, enc, header, &snapshot.SyncedWriter{File: f}); err == nil {
		err = f.Sync()
	}
	return errors.Join(err, f.Close())
}
