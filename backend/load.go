package backend

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"sync/atomic"
	"time"

	"holdfast/backend/internal/rdb"
	"holdfast/backend/internal/repl"
	"holdfast/backend/internal/store"
	"holdfast/conf"
)

// findData returns a function that loads the data of the last run, nil if there is none. Until it
// is done, commands get -LOADING.
func (n *Node) findData(cfg *conf.NodeConfig) (load func() error) {
	name := filepath.Join(cfg.Dir, cfg.DBFilename)
	_, missing := os.Stat(name)
	err := n.openLogDir(cfg)
	if err == nil && !cfg.AppendOnly && n.aof.dir.Exists() {
		n.log.Warn("Not loading the append-only file, since appendonly is off. After a crash it has writes that the snapshot lacks: "+
			"to load them, stop the node, move the snapshot away and set appendonly", "file", n.aof.dir.ManifestName())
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
	n.mu.Lock()
	defer n.mu.Unlock()
	n.fitness.expect(n.group.identity.claim)
	n.loading.Store(true)
	n.refreshFlags()
	return load
}

// loadData loads the data and reports whether that worked. If not, the node ends. Otherwise it
// would serve without its data, or make its group believe that it has none.
func (n *Node) loadData(load func() error) (ok bool) {
	n.loading.began.Store(time.Now().UnixNano())
	err := load()
	if err == nil {
		err = n.settleIdentity()
	}
	if err != nil {
		n.life.fail(err)
		return false
	}
	n.mu.Lock()
	n.loading.Store(false)
	n.fitness.restore()
	n.refreshFlags()
	n.expireLoaded()
	n.mu.Unlock()
	return true
}

// fail makes Run return an error, because the node cannot serve.
func (l *lifecycle) fail(err error) {
	select {
	case l.fatal <- err:
	default: // the node is ending already
	}
}

// expireLoaded deletes expired keys of a loaded snapshot, if the node is a master. Replicas that
// continue from the old history get a DEL of each. A replica waits for its master's DEL. Expired
// keys of an append-only file are left to the expire cycle.
func (n *Node) expireLoaded() {
	if !n.unit.Leads || n.cfg().AppendOnly {
		return
	}
	n.tick()
	n.saves.expired = n.store.ExpireAll()
	n.saves.loaded -= n.saves.expired
	if n.unit.Publish() {
		n.stream.Wake()
	}
}

// loadFile loads the snapshot file.
func (n *Node) loadFile(name string) error {
	began := time.Now()
	fresh, info, err := n.readFile(name)
	if err != nil {
		n.log.Warn(err.Error())
		n.log.Warn("Terminating server after rdb file reading failure.")
		return fmt.Errorf("cannot load %s: %w. %s, or move the file away to start empty", name, err, remedy(err))
	}
	n.mu.Lock()
	if err := n.replaceFunctions(info.Functions); err != nil {
		n.mu.Unlock()
		fresh.Close()
		return fmt.Errorf("cannot load %s: %w", name, err)
	}
	keys := fresh.Len()
	n.saves.loaded = keys
	old := n.replaceStore(fresh)
	n.resumeHistory(info)
	n.adoptSetup(info.Setup)
	n.mu.Unlock()
	old.Close()
	for _, key := range info.Empty[:min(len(info.Empty), 100)] {
		n.log.Warn("skipping empty key: " + key)
	}
	if len(info.Empty) > 0 {
		n.log.Warn(fmt.Sprintf("Done loading RDB, empty keys skipped: %d.", len(info.Empty)))
	}
	n.logDamaged(info)
	n.log.Info(fmt.Sprintf("DB loaded from disk: %.3f seconds", time.Since(began).Seconds()), "keys", keys)
	return nil
}

// remedy says what to do about a snapshot that cannot be loaded.
func remedy(err error) string {
	if errors.Is(err, rdb.ErrUnsupported) {
		return "Delete such keys at the server that wrote the file, or change them into what Redis " + RedisVersion + " has, and save again"
	}
	return "Restore the file from a copy"
}

// logDamaged logs which values of a snapshot are damaged and cannot be used.
func (n *Node) logDamaged(info rdb.Info) {
	for _, key := range info.Damaged[:min(len(info.Damaged), 100)] {
		n.log.Warn("a value is damaged: it is kept as it is, and cannot be used", "key", clip([]byte(key)))
	}
	if len(info.Damaged) > 0 {
		n.log.Warn("there are damaged values, of which SCAN 0 TYPE damaged tells", "values", len(info.Damaged))
	}
}

// readFile loads a snapshot file into a new store.
func (n *Node) readFile(name string) (*store.Store, rdb.Info, error) {
	f, err := os.Open(name)
	if err != nil {
		return nil, rdb.Info{}, err
	}
	defer f.Close()
	fresh, err := n.newStore()
	if err != nil {
		return nil, rdb.Info{}, err
	}
	if stat, err := f.Stat(); err == nil {
		n.loading.total.Store(stat.Size())
	}
	info, err := rdb.LoadUnder(&loadReader{n, f}, fresh, n.watchLoad(n.life.ctx))
	if err != nil {
		fresh.Close()
		return nil, info, err
	}
	return fresh, info, nil
}

// loadState is how far the node has read a snapshot, at the start or in a full resync. INFO prints
// it.
type loadState struct {
	atomic.Bool              // the node is loading a file, and has no data to serve meanwhile
	began       atomic.Int64 // unix nanoseconds
	total, read atomic.Int64 // bytes; the total is 0 if it is not known
}

// begin resets the progress for a snapshot of total bytes.
func (p *loadState) begin(total int64) {
	p.began.Store(time.Now().UnixNano())
	p.total.Store(total)
	p.read.Store(0)
}

// loadReader counts the bytes that are read. It fails when the node ends.
type loadReader struct {
	n *Node
	io.Reader
}

func (r *loadReader) Read(p []byte) (int, error) {
	if err := r.n.life.ctx.Err(); err != nil {
		return 0, err
	}
	n, err := r.Reader.Read(p)
	r.n.loading.read.Add(int64(n))
	return n, err
}

// watchLoad stops a load that needs more memory than there is, before the kernel kills the node.
func (n *Node) watchLoad(ctx context.Context) rdb.Watch {
	return rdb.Watch{Each: func() error { return n.delayLoad(ctx) }, Take: n.headroom.guard.Demand}
}

// delayLoad waits for key-load-delay after each loaded key.
func (n *Node) delayLoad(ctx context.Context) error {
	if delay := n.cfg().KeyLoadDelay; delay > 0 {
		return sleep(ctx, time.Duration(delay)*time.Microsecond)
	}
	return nil
}

// delayedReader reads files of commands until ctx ends. With key-load-delay it waits after each
// KiB, which stands for a key.
type delayedReader struct {
	n   *Node
	ctx context.Context
	io.Reader
}

func (r *delayedReader) Read(p []byte) (int, error) {
	if err := r.ctx.Err(); err != nil {
		return 0, err
	}
	if r.n.cfg().KeyLoadDelay > 0 {
		if err := r.n.delayLoad(r.ctx); err != nil {
			return 0, err
		}
		p = p[:min(len(p), 1<<10)]
	}
	return r.Reader.Read(p)
}

// resumeHistory continues the history that loaded data belongs to. A master gives it a new id from
// here on; replicas that know the old one may continue (server.c, loadDataFromDisk). The engine
// lock is held.
func (n *Node) resumeHistory(info rdb.Info) {
	if len(info.StreamID) != repl.IDLen {
		return
	}
	n.stream.Reset(repl.NewHistory(info.StreamID, info.DataEpoch, info.StreamOffset), info.StreamOffset, info.StreamDB)
	n.stream.RestoreCommitInfo(info.CommitInfo, false)
	n.links.replies.Restore(info.ReplyCache)
	n.continueHistory()
	n.hideLoadedData()
}

// continueHistory continues at the end of a loaded history.
func (n *Node) continueHistory() {
	switch n.role.kind {
	case roleMaster:
		n.stream.Lead()
	case roleReplica:
		n.stream.Follow()
	}
}
