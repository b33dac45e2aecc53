package backend

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"

	"holdfast/backend/internal/fitness"
	"holdfast/backend/internal/format/snapshot"
	"holdfast/backend/internal/info"
	"holdfast/backend/internal/memory"
	"holdfast/backend/internal/rdb"
	"holdfast/backend/internal/repl"
	"holdfast/backend/internal/store"
	"holdfast/backend/protocol"
)

// resync is one full resync of this node. It uses the first of these strategies that fits:
//
//  1. Load the snapshot beside the old data, which stays in use until the load has succeeded.
//  2. Receive the snapshot to disk, verify and sync it. Then free the old data and load. From then on the
//     load continues whatever happens to the master.
//  3. Drop the old data and request the snapshot again, if other nodes have copies of the data or an
//     operator allows it (dropdata.go).
//
// In a group managed by sentinels, a node never replaces its data with a snapshot that is older than
// that data (see mayDiscard). The node keeps its old data files until the snapshot has loaded
// successfully. Data that the master does not continue is saved first (see lastCopy).
type resync struct {
	n *Node
	repl.Sync
	need int64 // memory that the data takes on the master, in bytes; 0 means unknown

	supersedes bool // the node's data is unrelated to its group's, and lastCopy has dealt with it
}

// Load receives the snapshot of a full resync.
func (f *follower) Load(ctx context.Context, sync repl.Sync, from io.Reader) (repl.Loaded, error) {
	n := (*Node)(f)
	supersedes := n.lastCopy.supersededBy(sync.Master)
	if !supersedes && n.isNewerThan(sync.Master) {
		return repl.Loaded{}, errLowerEpoch
	}
	if err := n.lastCopy.protect(ctx, sync); err != nil {
		return repl.Loaded{}, err
	}
	n.copy.BeforeResync(ctx)
	n.loading.Begin(max(sync.Size, 0))
	n.upstream.resyncing.Store(true)
	defer n.upstream.resyncing.Store(false)
	in := bufio.NewReader(n.loading.Reader(from))
	head, _ := in.Peek(rdb.HeadSize) // an error can be ignored here, because the next read returns it again
	r := &resync{n: n, Sync: sync, need: rdb.UsedMemory(head), supersedes: supersedes}
	return r.receive(ctx, in)
}

// receive picks the resync strategy that fits the available memory and disk space.
func (r *resync) receive(ctx context.Context, in io.Reader) (repl.Loaded, error) {
	n, old := r.n, r.oldSize()
	if old == 0 || !n.upstream.Crowded.Load() && n.memory.FitsCopy(r.need) {
		loaded, err := r.loadBeside(ctx, in)
		if old > 0 && errors.As(err, new(*memory.Shortage)) {
			n.upstream.Crowded.Store(true)
			err = fmt.Errorf("the snapshot does not fit in memory beside the old data of this replica: %w", repl.ErrAskAgain)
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

// oldSize returns about how much memory freeing the old data would release, or 0 if there is no data.
func (r *resync) oldSize() int64 {
	n := r.n
	n.Mu.Lock()
	defer n.Mu.Unlock()
	if n.hasNoData() {
		return 0
	}
	return n.Store.ActiveMemory() + n.Store.PendingMemory() + n.Stream.Backlog().Memory()
}

// fitsAlone returns an error if the snapshot would not fit in memory even after freeing the old data,
// in which case the old data should be kept. The check is skipped for a Redis master, whose memory use
// is not comparable.
func (r *resync) fitsAlone(old int64) error {
	if !r.Master.Native || r.n.upstream.MayDrop.Load() {
		return nil
	}
	least := r.need - r.need/16 // freshly loaded data takes less memory than it does on the master
	if err := r.n.memory.Guard.Demand(least - old); err != nil && least > old {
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
	about, err := rdb.LoadWhole(in, fresh, r.n.loading.Watch(ctx))
	if err != nil {
		fresh.Close()
		return nil, about, fmt.Errorf("cannot load the master's snapshot: %w", err)
	}
	r.n.logDamaged(about)
	return fresh, about, nil
}

// position returns the epoch and replication offset of the snapshot, given its header.
func (r *resync) position(about rdb.Info) protocol.Position {
	return protocol.Position{Epoch: max(about.DataEpoch, r.Master.Epoch), Offset: r.Offset}
}

// loadBeside loads the snapshot into memory while the old data remains in use.
func (r *resync) loadBeside(ctx context.Context, in io.Reader) (repl.Loaded, error) {
	fresh, about, err := r.load(ctx, in)
	if err != nil {
		return repl.Loaded{}, err
	}
	var old *store.Store
	adopt := func() (err error) {
		if err = r.mayDiscard(r.position(about)); err == nil {
			old, err = r.install(fresh, about)
		}
		return err
	}
	return repl.Loaded{Adopt: adopt, Discard: fresh.Close, Finish: func() error { r.finish(old); return nil }}, nil
}

// receiveToDisk stores the snapshot on disk, so that the old data can be freed before the load.
func (r *resync) receiveToDisk(in io.Reader) (repl.Loaded, error) {
	n := r.n
	n.Log.Info("MASTER <-> REPLICA sync: old and new data do not fit in memory together, receiving the snapshot to disk")
	spool, err := snapshot.NewSpool(n.disk.FS, n.Config().Dir, n.memory.Guard.Room())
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
		if err = r.mayDiscard(at); err == nil {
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
	about, err := rdb.Verify(io.TeeReader(in, spool), scratch, rdb.Watch{Take: r.n.memory.Guard.Demand})
	if err != nil {
		return about, cmp.Or(spool.Err(), fmt.Errorf("cannot load the master's snapshot: %w", err))
	}
	return about, spool.Sync()
}

// vacate replaces the store with an empty one and returns the old store. Until a full resync succeeds,
// the node cannot confirm writes or be promoted, and leaves its data files unchanged. next is the
// position of the snapshot that is about to be loaded from disk, or nil if there is none.
func (r *resync) vacate(reason string, next *protocol.Position) (old *store.Store, err error) {
	n := r.n
	empty, err := n.newStore()
	if err != nil {
		return nil, err
	}
	n.Mu.Lock()
	defer n.Mu.Unlock()
	if n.Stopped || n.Loading.Load() {
		empty.Close()
		return nil, fmt.Errorf("the node is saving or loading its files, so its data cannot be replaced yet: %w", repl.ErrAskAgain)
	}
	n.Log.Info("MASTER <-> REPLICA sync: Flushing old data")
	n.Fitness.SetRecoverable(next)
	n.Fitness.SetFault(&fitness.Fault{Reason: reason, Dropped: true, Had: n.Stream.Position()})
	n.Loading.Store(next != nil)
	return n.forgetData(empty), nil
}

// forgetData gives an unfit node an empty store and stream, and returns the old store. The engine lock is held.
func (n *Node) forgetData(empty *store.Store) (old *store.Store) {
	n.aof.Stop()
	old = n.replaceStore(empty)
	_ = n.replaceFunctions(nil) // cannot fail with an empty list
	n.Stream.Reset(repl.NewHistory(repl.NewID(), 0, 0), 0, 0)
	n.gate.ResetKeyOffsets()
	n.Feeds.DropAll("the data was freed for a full resync")
	return old
}

// loadFromDisk loads the snapshot from its temporary file and closes the file. The old data has
// already been freed.
func (r *resync) loadFromDisk(spool *snapshot.Spool) error {
	n := r.n
	n.loading.Begin(spool.Size())
	fresh, about, err := r.load(n.Tasks.Context(), n.loading.Reader(spool))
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

// failLoad handles a load that failed after the old data was freed. The node now has neither the old nor the new data,
// so it takes a new incarnation. failLoad returns err.
func (r *resync) failLoad(err error) error {
	n := r.n
	if n.Tasks.Canceled() { // the node is stopping, and the next start loads the old files
		return err
	}
	reason := "it has freed its data and could not load the snapshot; a restart loads its old files"
	n.identity.Renew(false, reason)
	n.Mu.Lock()
	defer n.Mu.Unlock()
	had, _ := n.Fitness.Dropped()
	n.Fitness.SetFault(&fitness.Fault{Reason: reason, Dropped: true, Had: had})
	n.Loading.Store(false)
	n.Fitness.SetRecoverable(nil)
	n.refreshFlags()
	return err
}

// install puts the loaded data in use and returns the store that it replaces.
func (r *resync) install(fresh *store.Store, about rdb.Info) (old *store.Store, err error) {
	n := r.n
	n.Mu.Lock()
	defer n.Mu.Unlock()
	if err := n.replaceFunctions(about.Functions); err != nil {
		return nil, fmt.Errorf("cannot load the master's snapshot: %w", err)
	}
	if n.Fitness.Recovering() {
		n.Loading.Store(false)
	}
	old = n.replaceStore(fresh)
	n.Stream.Reset(repl.NewHistory(r.ID, r.position(about).Epoch, r.Offset), r.Offset, about.StreamDB)
	n.Stream.RestoreCommitInfo(about.CommitInfo, true)
	n.Stream.Stamps().Restore(about.Backup)
	n.links.replies.Load(about.ReplyCache, about.RepliesExact)
	n.links.replies.ExpectMarks()
	n.Stream.Follow()
	n.setup.Adopt(about.Setup)
	n.newUpstreamID()
	n.backup.NoteMaster(false)
	n.gate.ResetKeyOffsets()
	n.gate.hideLoadedData()
	n.Fitness.Restore()
	n.copy.Resynced()
	n.identity.Resynced()
	n.Feeds.DropAll("the data was replaced by a full resync")
	return old, nil
}

// finish frees the old store and resumes the append-only file after a full resync. This work is slow. It is kept out of
// resync.install so that it does not delay SEAL, and thus a failover.
func (r *resync) finish(old *store.Store) {
	n := r.n
	old.Close()
	r.makeRoomForLog()
	n.upstream.Rejoined()
	n.Mu.Lock()
	defer n.Mu.Unlock()
	n.memory.Remeasure()
	n.aof.Resume()
}
