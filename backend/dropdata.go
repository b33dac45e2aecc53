package backend

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"holdfast/backend/internal/commands"
	"holdfast/backend/internal/group/join"
	"holdfast/backend/internal/rdb"
	"holdfast/backend/internal/repl"
	"holdfast/backend/internal/role"
	"holdfast/backend/internal/store"
	"holdfast/backend/protocol"
)

// A replica that has room for a snapshot neither in memory nor on disk can rejoin only by dropping its
// data first. The rules:
//
//  1. Its master is sending a snapshot that may replace the data (mayDiscard).
//  2. That master confirms that the replica's acknowledgements no longer count toward write-acks, and
//     that another replica has a complete copy (REPLCONF SPARE). An operator can waive this rule
//     (HOLDFAST DROPDATA).
//  3. Before it drops anything, the replica takes a new incarnation, so that the group no longer relies on it for the
//     writes that it acknowledged earlier.

// dropInstead prepares to drop the replica's current data, to make room for the master's snapshot, and
// then to request the snapshot again. noRoom is the reason why the snapshot could not be stored on
// disk.
func (r *resync) dropInstead(ctx context.Context, noRoom error) (repl.Loaded, error) {
	if !r.n.upstream.MayDrop.Load() {
		if err := r.askSpare(ctx); err != nil {
			return repl.Loaded{}, fmt.Errorf("old and new data do not fit in memory together, and there is %w. The node keeps its data, because %w. "+
				"Give it more memory or disk space, or send it HOLDFAST DROPDATA", noRoom, err)
		}
	}
	var old *store.Store
	drop := func() (err error) {
		if err := r.mayDiscard(r.position(rdb.Info{})); err != nil {
			return err
		}
		reason := "it has dropped its data to make room for a snapshot; a restart loads its old files"
		r.n.identity.Renew(false, reason)
		old, err = r.vacate(reason, nil)
		return err
	}
	finish := func() error {
		old.Close()
		r.n.upstream.DiskFull.Store(true)
		return fmt.Errorf("%w: the old data was dropped from this replica's memory to make room for the master's snapshot, %w", noRoom, repl.ErrAskAgain)
	}
	return repl.Loaded{Incomplete: true, Adopt: drop, Discard: func() {}, Finish: finish}, nil
}

// makeRoomForLog frees disk space for a new append-only file by removing the old append-only files. It
// does so after a successful full resync, and only if the disk was too full to store the master's
// snapshot. In that case a new AOF base file would not fit beside the old files either.
func (r *resync) makeRoomForLog() {
	n := r.n
	if !n.Config().AppendOnly || !n.upstream.DiskFull.Load() {
		return
	}
	if err := n.aof.Discard(); err != nil {
		n.Log.Warn("Cannot remove the old append-only files after a full resync: the disk may have no room for the new ones", "err", err)
	}
}

// askSpare asks the master whether this replica may drop its data: writes must no longer depend on its
// acknowledgements, and another replica must have a complete copy. It returns nil if so, and otherwise
// the reason.
func (r *resync) askSpare(ctx context.Context) error {
	if !r.Master.KnowsProgress {
		return errors.New("this version of the master cannot say whether another complete copy exists on a different replica")
	}
	ctx, cancel := context.WithTimeout(ctx, join.RequestTimeout)
	defer cancel()
	conn, err := r.n.joiner.ConnectAsReplica(ctx, r.Master.Addr)
	if err != nil {
		return fmt.Errorf("the master does not answer: %w", err)
	}
	defer conn.Close()
	v, err := conn.Do(ctx, "REPLCONF", "SPARE", r.Master.RunID, r.n.identity.Incarnation(), strconv.FormatUint(r.Offset, 10))
	switch {
	case err != nil:
		return fmt.Errorf("the master does not answer: %w", err)
	case v.Text != "OK":
		return errors.New(v.Text)
	}
	return nil
}

// replconfSpare implements REPLCONF SPARE run-id incarnation offset, with which a replica asks whether it may drop its
// data. run-id is this node's run ID, and incarnation is the replica's own. The reply is OK if writes do not depend on
// that replica and another replica has everything up to offset; otherwise it is the reason for refusing.
func replconfSpare(s *session, x *commands.Ctx) {
	n, asker := s.node, string(x.Args[3])
	offset, err := strconv.ParseUint(string(x.Args[4]), 10, 64)
	pairs, agreed := n.Confirm.Pairs()
	switch {
	case err != nil:
		x.Err(errNotInt)
	case string(x.Args[2]) != n.RunID:
		x.Simple("the master was restarted")
	case n.Role.Kind == role.Replica && n.upstream.Connected() && !n.Role.Managed:
		x.OK() // the asking node may drop its data: this node is itself a replica, so both this node and its master have a copy
	case !n.Role.Serving || !agreed:
		x.Simple("the master does not serve")
	case !slices.ContainsFunc(n.Feeds.Replicas(), func(r repl.ReplicaInfo) bool { return r.Incarnation != asker && hasCopy(r, offset) }):
		x.Simple("no other replica has a complete copy")
	case slices.ContainsFunc(pairs, func(h repl.Holders) bool { return slices.Contains(h.Members, asker) }):
		x.Simple("it is still one of the holders (the replicas that acknowledge writes)")
	default:
		x.OK()
	}
}

// hasCopy reports whether a replica is alive and has the data up to offset.
func hasCopy(r repl.ReplicaInfo, offset uint64) bool {
	const silence = 1500 * time.Millisecond // an idle replica acknowledges once a second
	return r.Native && r.State == repl.FeedOnline && r.Offset >= offset && r.Lag < silence
}

// nativeDropData implements HOLDFAST DROPDATA, with which an operator allows a replica to drop its
// data to make room for a full resync. The permission lasts until the node replicates from a master
// again, or becomes one.
func nativeDropData(s *session, x *commands.Ctx) {
	n := s.node
	if n.upstream.Status().Refusal == "" {
		x.Err("ERR HOLDFAST DROPDATA is for a replica that refuses its master's snapshot; this node has not refused a snapshot")
		return
	}
	n.Log.Warn("An operator allows this node to drop its data for a full resync (HOLDFAST DROPDATA), even if no other replica has a complete copy", "client", s.addr)
	n.upstream.MayDrop.Store(true)
	n.Tasks.Go(n.roles.Reconnect) // reconnect to the master now instead of after the retry delay
	x.OK()
}

var (
	errOlderData    = errors.New("refusing a full resync: this node's data is newer than the master's snapshot, so loading the snapshot could lose acknowledged writes")
	errHistoryMoved = fmt.Errorf("the master's replication history changed after the handshake, so this replica did not load its snapshot: %w", repl.ErrAskAgain)
)

// mayDiscard returns nil if a full resync may replace this node's data with the master's snapshot,
// which was taken at the given replication position. A node that sentinels manage refuses a snapshot
// that is older than its own data, so that no confirmed write is lost. Before it accepts a snapshot,
// it saves to disk any writes that it has and the master lacks.
func (r *resync) mayDiscard(at protocol.Position) error {
	n, m := r.n, r.Master
	n.Mu.Lock()
	own, managed := n.Stream.Position(), n.Role.Managed
	n.Mu.Unlock()
	if had, dropped := n.Fitness.Dropped(); dropped { // the data was dropped from memory but is still on disk, so its position still counts
		own = had
	}
	switch {
	case n.Fitness.Damaged():
		return n.repair.removeFiles()
	case !managed:
		return nil
	case r.supersedes:
		m.History = nil // equal epoch numbers would suggest a common past
		n.discarded.Abandon(m)
		return nil
	case at.Before(own):
		return errOlderData
	case m.History != nil && m.History.DataEpoch() != at.Epoch:
		return errHistoryMoved // the node will reconnect and ask again where its replication history diverges from the master's
	}
	lost, err := n.discarded.FromBacklog(m)
	if lost != nil {
		err = n.discarded.Commit(lost)
	}
	switch {
	case err == nil:
	case n.upstream.MayDrop.Load():
		n.Log.Error("Discarding writes that the master lacks without saving them, as allowed by HOLDFAST DROPDATA", "err", err)
		n.discarded.Abandon(m)
	default:
		return fmt.Errorf("%w. Make room on the disk, or send the node HOLDFAST DROPDATA", err)
	}
	return nil
}
