package backend

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"holdfast/backend/internal/commands"
	"holdfast/backend/internal/rdb"
	"holdfast/backend/internal/repl"
	"holdfast/backend/internal/store"
)

// A replica that has room for a snapshot neither in memory nor on disk can rejoin only by dropping its
// data first. The rules:
//
//  1. Its master is sending a snapshot that may replace the data (mayDiscard).
//  2. That master confirms that it no longer counts the replica as a holder, and that another replica has
//     a complete copy (REPLCONF SPARE). An operator can waive this rule (HOLDFAST DROPDATA).
//  3. The replica takes a new incarnation before it drops anything, so no set of holders includes it.

// dropInstead is the third way of a resync. noRoom is why the second one failed.
func (r *resync) dropInstead(ctx context.Context, noRoom error) (repl.Loaded, error) {
	if !r.n.upstream.mayDrop.Load() {
		if err := r.askSpare(ctx); err != nil {
			return repl.Loaded{}, fmt.Errorf("old and new data do not fit in memory together, and there is %w. The node keeps its data, because %w. "+
				"Give it more memory or disk space, or send it HOLDFAST DROPDATA", noRoom, err)
		}
	}
	var old *store.Store
	drop := func() (err error) {
		if err := r.n.mayDiscard(r.Master, r.position(rdb.Info{})); err != nil {
			return err
		}
		reason := "it has dropped its data to make room for a snapshot; a restart loads its old files"
		r.n.renewNames(false, reason)
		old, err = r.vacate(reason, nil)
		return err
	}
	finish := func() error {
		old.Close()
		r.n.upstream.diskFull.Store(true)
		return fmt.Errorf("%w: the old data was dropped, %w", noRoom, repl.ErrAskAgain)
	}
	return repl.Loaded{Incomplete: true, Adopt: drop, Discard: func() {}, Finish: finish}, nil
}

// makeRoomForLog removes the old append-only files after a successful load, if the disk had no room for a
// snapshot beside them. The new base would never fit.
func (r *resync) makeRoomForLog() {
	n := r.n
	n.mu.Lock()
	dir, stopped := n.aof.dir, n.cfg().AppendOnly && n.aof.log == nil
	n.mu.Unlock()
	if !stopped || !n.upstream.diskFull.Load() {
		return
	}
	if err := dir.Discard(); err != nil {
		n.log.Warn("Cannot remove the old append-only files", "err", err)
	}
}

// askSpare asks the master whether rule 2 holds now. It returns why not.
func (r *resync) askSpare(ctx context.Context) error {
	if !r.Master.KnowsProgress {
		return errors.New("this version of the master cannot say whether another complete copy exists")
	}
	ctx, cancel := context.WithTimeout(ctx, seekWait)
	defer cancel()
	conn, err := r.n.talkAsReplica(ctx, r.Master.Addr)
	if err != nil {
		return fmt.Errorf("the master does not answer: %w", err)
	}
	defer conn.Close()
	v, err := conn.Do(ctx, "REPLCONF", "SPARE", r.Master.RunID, r.n.group.incarnation(), strconv.FormatUint(r.Offset, 10))
	switch {
	case err != nil:
		return fmt.Errorf("the master does not answer: %w", err)
	case v.Text != "OK":
		return errors.New(v.Text)
	}
	return nil
}

// replconfSpare carries out REPLCONF SPARE run-id incarnation offset. It replies OK if rule 2 holds for that
// incarnation and the data up to offset, and otherwise the reason.
func replconfSpare(s *session, x *commands.Ctx) {
	n, asker := s.node, string(x.Args[3])
	offset, err := strconv.ParseUint(string(x.Args[4]), 10, 64)
	pairs, agreed := n.confirm.Pairs()
	switch {
	case err != nil:
		x.Err(errNotInt)
	case string(x.Args[2]) != n.runID:
		x.Simple("the master was restarted")
	case n.role.kind == roleReplica && n.upstream.connected() && !n.role.managed:
		x.OK() // the asker is a sub-replica: this node and its master have copies
	case !n.role.serving || !agreed:
		x.Simple("the master does not serve")
	case !slices.ContainsFunc(n.feeds.Replicas(), func(r repl.ReplicaInfo) bool { return r.Incarnation != asker && hasCopy(r, offset) }):
		x.Simple("no other replica has a complete copy")
	case slices.ContainsFunc(pairs, func(h repl.Holders) bool { return slices.Contains(h.Members, asker) }):
		x.Simple("it is still one of the holders")
	default:
		x.OK()
	}
}

// hasCopy reports whether a replica is alive and has the data up to offset.
func hasCopy(r repl.ReplicaInfo, offset uint64) bool {
	const silence = 1500 * time.Millisecond // an idle replica acknowledges once a second
	return r.Native && r.State == repl.FeedOnline && r.Offset >= offset && r.Lag < silence
}

// nativeDropData carries out HOLDFAST DROPDATA. The permission lasts until the node follows a master again,
// or becomes one.
func nativeDropData(s *session, x *commands.Ctx) {
	n := s.node
	if n.upstream.status().Refusal == "" {
		x.Err("ERR HOLDFAST DROPDATA is for a replica that has no room for its master's snapshot; this node has refused none")
		return
	}
	n.log.Warn("An operator allows this node to drop its data for a full resync", "client", s.addr)
	n.upstream.mayDrop.Store(true)
	n.life.background(n.restartUpstream) // ends the backoff
	x.OK()
}
