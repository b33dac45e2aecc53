package backend

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"

	"holdfast/backend/internal/info"
	"holdfast/backend/internal/memory"
	"holdfast/backend/internal/rdb"
	"holdfast/backend/internal/repl"
	"holdfast/backend/internal/snapshot"
	"holdfast/backend/internal/store"
	"holdfast/backend/protocol"
)

// resync is one full resync of this node. It takes the first of these ways for which there is room:
//
//  1. Load the snapshot beside the old data, which stays in use until the load has succeeded.
//  2. Receive the snapshot to disk, verify and sync it. Then free the old data and load. From then on the
//     load continues whatever happens to the master.
//  3. Drop the old data and ask again, if other nodes have copies or an operator allows it (dropdata.go).
//
// In a group only newer data replaces any (mayDiscard). The old files stay until a load has succeeded.
type resync struct {
	n *Node
	repl.Sync
	need int64 // memory that the data takes on the master, bytes; 0: unknown
}

// Load receives the snapshot of a full resync.
func (f *follower) Load(ctx context.Context, sync repl.Sync, from io.Reader) (repl.Loaded, error) {
	n := (*Node)(f)
	if n.isNewerThan(sync.Master) {
		return repl.Loaded{}, errLowerEpoch
	}
	n.loading.begin(max(sync.Size, 0))
	n.upstream.resyncing.Store(true)
	defer n.upstream.resyncing.Store(false)
	in := bufio.NewReader(&loadReader{n, from})
	head, _ := in.Peek(rdb.HeadSize) // the next read returns the error again
	r := &resync{n: n, Sync: sync, need: rdb.UsedMemory(head)}
	return r.receive(ctx, in)
}

// receive chooses among the three ways.
func (r *resync) receive(ctx context.Context, in io.Reader) (repl.Loaded, error) {
	n, old := r.n, r.oldSize()
	if old == 0 || !n.upstream.crowded.Load() && n.headroom.bearsCopy(r.need) {
		loaded, err := r.loadBeside(ctx, in)
		if old > 0 && errors.As(err, new(*memory.Shortage)) {
			n.upstream.crowded.Store(true)
			err = fmt.Errorf("the snapshot does not fit in memory beside the old data: %w", repl.ErrAskAgain)
		}
		return loaded, err
	}
	if err := r.fitsAlone(old); err != nil {
		return repl.Loaded{}, err
	}
	loaded, err := r.receiveToDisk(in)
	if errors.Is(err, snapshot.ErrNoRoom) {
		return r.dropInstead(ctx, err)
	}
	return loaded, err
}

// bearsCopy reports whether there is memory to load data that takes size bytes elsewhere.
func (h *headroom) bearsCopy(size int64) bool { return h.guard.Bears(size + size/8) }

// oldSize returns about how much memory freeing the old data would release, 0 if there is no data.
func (r *resync) oldSize() int64 {
	n := r.n
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.hasNoData() {
		return 0
	}
	return n.store.ActiveMemory() + n.store.PendingMemory() + n.stream.Backlog().Memory()
}

// fitsAlone returns an error if the snapshot cannot fit even without the old data, which is then better
// kept. Only the size that a native master reports is comparable.
func (r *resync) fitsAlone(old int64) error {
	if !r.Master.Native || r.n.upstream.mayDrop.Load() {
		return nil
	}
	least := r.need - r.need/16 // data is more compact after a load
	if err := r.n.headroom.guard.Demand(least - old); err != nil && least > old {
		return fmt.Errorf("the master has %s of data: %w", info.Human(r.need), err)
	}
	return nil
}

// load reads a snapshot into a new store.
func (r *resync) load(ctx context.Context, in io.Reader) (*store.Store, rdb.Info, error) {
	fresh, err := r.n.newStore()
	if err != nil {
		return nil, rdb.Info{}, err
	}
	about, err := rdb.LoadWhole(in, fresh, r.n.watchLoad(ctx))
	if err != nil {
		fresh.Close()
		return nil, about, fmt.Errorf("cannot load the master's snapshot: %w", err)
	}
	r.n.logDamaged(about)
	return fresh, about, nil
}

// position returns where the snapshot with this header is in the group's history.
func (r *resync) position(about rdb.Info) protocol.Position {
	return protocol.Position{Epoch: max(about.DataEpoch, r.Master.Epoch), Offset: r.Offset}
}

// loadBeside is the first way.
func (r *resync) loadBeside(ctx context.Context, in io.Reader) (repl.Loaded, error) {
	fresh, about, err := r.load(ctx, in)
	if err != nil {
		return repl.Loaded{}, err
	}
	var old *store.Store
	adopt := func() (err error) {
		if err = r.n.mayDiscard(r.Master, r.position(about)); err == nil {
			old, err = r.install(fresh, about)
		}
		return err
	}
	return repl.Loaded{Adopt: adopt, Discard: fresh.Close, Finish: func() error { r.finish(old); return nil }}, nil
}

// receiveToDisk is the second way.
func (r *resync) receiveToDisk(in io.Reader) (repl.Loaded, error) {
	n := r.n
	n.log.Info("MASTER <-> REPLICA sync: old and new data do not fit in memory together, receiving the snapshot to disk")
	spool, err := snapshot.NewSpool(n.aof.disk, n.cfg().Dir, n.headroom.guard.Room())
	if err != nil {
		return repl.Loaded{}, err
	}
	about, err := r.verifyInto(spool, in)
	if err != nil {
		spool.Close()
		return repl.Loaded{}, err
	}
	var old *store.Store
	adopt := func() (err error) {
		at := r.position(about)
		if err = n.mayDiscard(r.Master, at); err == nil {
			old, err = r.vacate("it has freed its data to load a snapshot", &at)
		}
		return err
	}
	finish := func() error {
		old.Close()
		return r.loadFromDisk(spool)
	}
	return repl.Loaded{Adopt: adopt, Discard: spool.Close, Finish: finish}, nil
}

// verifyInto copies the snapshot to spool, verifies it on the way, and syncs it.
func (r *resync) verifyInto(spool *snapshot.Spool, in io.Reader) (rdb.Info, error) {
	scratch, err := r.n.newStore()
	if err != nil {
		return rdb.Info{}, err
	}
	defer scratch.Close()
	about, err := rdb.Verify(io.TeeReader(in, spool), scratch, rdb.Watch{Take: r.n.headroom.guard.Demand})
	if err != nil {
		return about, cmp.Or(spool.Err(), fmt.Errorf("cannot load the master's snapshot: %w", err))
	}
	return about, spool.Sync()
}

// vacate takes the old data out of use and returns it. The node is unfit from now on, and leaves its files
// as they are. next is the position of the snapshot that it loads from disk now, nil if there is none.
func (r *resync) vacate(reason string, next *protocol.Position) (old *store.Store, err error) {
	n := r.n
	empty, err := n.newStore()
	if err != nil {
		return nil, err
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.shutdown.stopped || n.loading.Load() {
		empty.Close()
		return nil, fmt.Errorf("the node is saving or loading its files: %w", repl.ErrAskAgain)
	}
	n.log.Info("MASTER <-> REPLICA sync: Flushing old data")
	n.fitness.recoverable.Store(next)
	n.fitness.fault.Store(&dataFault{reason: reason, dropped: true, had: n.stream.Position()})
	n.loading.Store(next != nil)
	n.stopLog()
	old = n.replaceStore(empty)
	_ = n.replaceFunctions(nil) // no library can fail to load
	n.stream.Reset(repl.NewHistory(repl.NewID(), 0, 0), 0, 0)
	n.resetKeyOffsets()
	n.feeds.DropAll("the data was freed for a full resync")
	return old, nil
}

// loadFromDisk loads and closes the spool, after the old data was freed.
func (r *resync) loadFromDisk(spool *snapshot.Spool) error {
	n := r.n
	n.loading.begin(spool.Size())
	fresh, about, err := r.load(n.life.ctx, &loadReader{n, spool})
	spool.Close()
	if err != nil {
		return r.failLoad(err)
	}
	empty, err := r.install(fresh, about)
	if err != nil {
		fresh.Close()
		return r.failLoad(err)
	}
	r.finish(empty)
	return nil
}

// failLoad gives up the claims to the old data and to the snapshot, and returns err.
func (r *resync) failLoad(err error) error {
	n := r.n
	if n.life.ctx.Err() != nil { // the next start loads the old files
		return err
	}
	reason := "it has freed its data and could not load the snapshot; a restart loads its old files"
	n.renewNames(false, reason)
	n.mu.Lock()
	defer n.mu.Unlock()
	had, _ := n.fitness.dropped()
	n.fitness.fault.Store(&dataFault{reason: reason, dropped: true, had: had})
	n.loading.Store(false)
	n.fitness.recoverable.Store(nil)
	n.refreshFlags()
	return err
}

// install puts the loaded data in use and returns the store that it replaces.
func (r *resync) install(fresh *store.Store, about rdb.Info) (old *store.Store, err error) {
	n := r.n
	n.mu.Lock()
	defer n.mu.Unlock()
	if err := n.replaceFunctions(about.Functions); err != nil {
		return nil, fmt.Errorf("cannot load the master's snapshot: %w", err)
	}
	if n.fitness.recovering() {
		n.loading.Store(false)
	}
	old = n.replaceStore(fresh)
	n.stream.Reset(repl.NewHistory(r.ID, r.position(about).Epoch, r.Offset), r.Offset, about.StreamDB)
	n.stream.RestoreCommitInfo(about.CommitInfo, true)
	n.links.replies.Restore(about.ReplyCache)
	n.links.replies.ExpectMarks()
	n.stream.Follow()
	n.adoptSetup(about.Setup)
	n.newUpstreamID()
	n.resetKeyOffsets()
	n.hideLoadedData()
	n.fitness.restore()
	n.feeds.DropAll("the data was replaced by a full resync")
	return old, nil
}

// finish does the slow work after install, for which a SEAL must not wait.
func (r *resync) finish(old *store.Store) {
	n := r.n
	old.Close()
	r.makeRoomForLog()
	n.upstream.rejoined()
	n.mu.Lock()
	defer n.mu.Unlock()
	n.remeasure()
	n.resumeLog()
}

// resumeLog starts the append-only file again if vacate has stopped it. The engine lock is held.
func (n *Node) resumeLog() {
	if cfg := n.cfg(); cfg.AppendOnly && n.aof.log == nil && n.life.ctx.Err() == nil {
		n.startLog(cfg, nil, 0, nil)
		n.rewriteWhenPossible()
	}
}
