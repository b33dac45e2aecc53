package backend

import (
	"cmp"
	"context"
	"errors"
	"io"
	"time"

	"holdfast/backend/internal/persist"
	"holdfast/backend/internal/rdb"
	"holdfast/backend/internal/repl"
	"holdfast/backend/internal/store"
	"holdfast/backend/internal/store/types"
)

// snapshotEngine adapts Node to the interface that package snapshot needs.
type snapshotEngine Node

func (e *snapshotEngine) Lock()   { e.Mu.Lock() }
func (e *snapshotEngine) Unlock() { e.Mu.Unlock() }

// Store returns the data to snapshot. It fails if the data is inconsistent: a shutdown interrupted a
// script, or the node needs a full resync.
func (e *snapshotEngine) Store() (*store.Store, error) {
	if e.scripts.dead {
		return nil, errEnding
	}
	if err := e.Fitness.Err(); err != nil {
		return nil, err
	}
	return e.State.Store, nil
}

func (e *snapshotEngine) CommandTime() int64 { return int64(e.State.CommandTime) }

func (e *snapshotEngine) Room() int {
	return int(max(e.memory.Allowance.Ample, e.memory.Guard.Limits().Everyday()) / 4)
}

func (e *snapshotEngine) Dir() string { return e.Settings.Config().Dir }

func (e *snapshotEngine) KeyDelay() time.Duration {
	return time.Duration(e.Settings.Config().KeySaveDelay) * time.Microsecond
}

func (e *snapshotEngine) Pressure() float64 {
	limits := e.Settings.Config().OutputLimits.Replica
	limit := limits.Hard
	if limits.Soft > 0 && (limit == 0 || limits.Soft < limit) {
		limit = limits.Soft
	}
	if limit == 0 || !e.snapshots.ForReplicas() {
		return 0
	}
	return min(float64(e.Feeds.Behind())/float64(limit), 1)
}

// salvageEngine also allows a snapshot of an unfit node, for persist.Unapplied.
type salvageEngine struct{ *snapshotEngine }

func (e salvageEngine) Store() (*store.Store, error) {
	if e.scripts.dead {
		return nil, errEnding
	}
	return e.State.Store, nil
}

// source takes the snapshots for full resyncs of replicas (repl.Source).
type source Node

// Snapshot writes an RDB snapshot of the data, or of the requested part, to w. The snapshot shows the
// data as of the moment when the begin callback is called.
func (f *source) Snapshot(ctx context.Context, part repl.Part, reader types.Dialect, begin func() repl.Cut, w io.Writer) error {
	n := (*Node)(f)
	cut := func() rdb.Info { return n.snapshotHeader(begin()) }
	if part == repl.Whole {
		ctx, refuse := context.WithCancelCause(ctx)
		defer refuse(nil)
		enc := persist.NewEncoder(n.Config()).For(reader, func(dispute string) {
			refuse(errors.New("the form that the replica reads is unknown, and " + dispute))
		})
		err := n.snapshots.TakeForReplica(ctx, enc, cut, w)
		return cmp.Or(context.Cause(ctx), err) // after an error the replica gets no end mark, and discards the snapshot
	}
	_, err := w.Write(n.withoutKeys(part, cut))
	return err
}

// withoutKeys returns an RDB snapshot that contains only the function libraries or, for repl.Nothing,
// no data at all.
func (n *Node) withoutKeys(part repl.Part, cut func() rdb.Info) []byte {
	n.Mu.Lock()
	defer n.Mu.Unlock()
	about := cut()
	about.ScanOrder = ""
	about.Setup = ""
	if part == repl.Nothing {
		about.Functions = nil
	}
	enc := persist.NewEncoder(n.Config())
	enc.Header(about)
	return enc.Seal(enc.Take(rdb.Piece{}), true)
}

// snapshotHeader returns the header for a snapshot taken now at the given stream position. It also brings the
// backup to that position, because the next master may start from the snapshot. The engine lock is held.
func (n *Node) snapshotHeader(at repl.Cut) rdb.Info {
	n.backup.UploadNow()
	return rdb.Info{
		RedisVersion: RedisVersion, Created: n.Now / 1000, UsedMemory: n.Store.UsedMemory(), Keys: rdb.CountKeys(n.Store),
		StreamID: at.ID, StreamOffset: at.Offset, StreamDB: at.DB, DataEpoch: at.Epoch, CommitInfo: at.CommitInfo, Backup: at.Backup,
		ReplyCache: n.links.replies.String(), RepliesExact: n.links.replies.Exact(),
		Functions: n.scripts.Codes(),
		ScanOrder: n.Store.ScanOrder().Secret(),
		Setup:     n.setup.ForSnapshot(),
	}
}
