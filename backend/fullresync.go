package backend

import (
	"context"
	"io"

	"holdfast/backend/internal/rdb"
	"holdfast/backend/internal/repl"
	"holdfast/backend/internal/store"
)

// replaceStore replaces the store in use by fresh and returns the old one. The engine lock is held.
func (n *Node) replaceStore(fresh *store.Store) (old *store.Store) {
	old = n.store
	n.store, fresh.Stats = fresh, old.Stats
	n.expiry.ownKeys = nil
	n.links.replies.Forget()
	n.connectStore(fresh)
	n.limitTables()
	fresh.SetNow(n.now)
	n.refreshFlags()
	n.flushed(-1)
	return old
}

// source takes the snapshots for full resyncs of replicas (repl.Source).
type source Node

// Snapshot writes the data, or the requested part of it, as it is when Snapshot calls begin.
func (f *source) Snapshot(ctx context.Context, part repl.Part, begin func() repl.Cut, w io.Writer) error {
	n := (*Node)(f)
	cut := func() rdb.Info { return n.aboutSnapshot(begin()) }
	if part == repl.Whole {
		return n.snapshots.TakeForReplica(ctx, n.rdbEncoder(), cut, w)
	}
	_, err := w.Write(n.withoutKeys(part, cut))
	return err
}

// withoutKeys returns a snapshot with the functions only, or with nothing.
func (n *Node) withoutKeys(part repl.Part, cut func() rdb.Info) []byte {
	n.mu.Lock()
	defer n.mu.Unlock()
	about := cut()
	about.ScanOrder = ""
	about.Setup = ""
	if part == repl.Nothing {
		about.Functions = nil
	}
	enc := n.rdbEncoder()
	enc.Header(about)
	return enc.Seal(enc.Take(rdb.Piece{}), true)
}

// aboutSnapshot returns the header of a snapshot of this moment, for a position in the stream. The
// engine lock is held.
func (n *Node) aboutSnapshot(at repl.Cut) rdb.Info {
	return rdb.Info{
		RedisVersion: RedisVersion, Created: n.now / 1000, UsedMemory: n.store.UsedMemory(), Keys: rdb.CountKeys(n.store),
		StreamID: at.ID, StreamOffset: at.Offset, StreamDB: at.DB, DataEpoch: at.Epoch, CommitInfo: at.CommitInfo,
		ReplyCache: n.links.replies.String(),
		Functions:  n.scripts.Codes(),
		ScanOrder:  n.store.ScanOrder().Secret(),
		Setup:      n.setupForSnapshot(),
	}
}
