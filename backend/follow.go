package backend

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"holdfast/backend/internal/aof"
	"holdfast/backend/internal/enginelock"
	"holdfast/backend/internal/repl"
)

// upstream is the replication from this node's master.
type upstream struct {
	link      atomic.Pointer[repl.Link] // nil: the node follows nobody
	resyncing atomic.Bool               // a full resync is read while the old data stays in use

	// What the attempts to rejoin have found out so far.
	crowded  atomic.Bool // a snapshot did not fit in memory beside the old data
	diskFull atomic.Bool // nor on disk, and the old data was dropped
	mayDrop  atomic.Bool // an operator allows that (HOLDFAST DROPDATA)

	ended <-chan struct{} // Done of the newest link; nil: there was none. Guarded by roleChange.

	// The engine lock guards the rest.
	clientID     int64              // of the connection, in CLIENT LIST
	cancelRewind context.CancelFunc // ends a cut of the append-only file (rewind.go); nil: there is none
	sealDue      uint64             // epoch of the SEAL for which a cut was cancelled
}

// startUpstream begins to follow the master at addr. If answered is not nil, the master is asked to
// take over. The caller holds roleChange.
func (n *Node) startUpstream(addr string, answered func(accepted bool)) {
	link := repl.StartLink(repl.LinkConfig{
		Addr: addr, Group: n.roleSnapshot.Load().groupID(), Follower: (*follower)(n), After: n.upstream.ended,
		Login:    func() (string, string) { cfg := n.cfg(); return cfg.MasterUser, cfg.MasterAuth },
		Announce: func() (string, int) { return n.cfg().ReplicaAnnounceIP, n.announcedPort() },
		RunID:    n.runID, Names: n.group.names, Renew: n.renewNames, Setup: n.saysSetup, Dial: n.dialMaster, TakeOver: answered,
		Reads: n.readsToTell,
		// After a failover the replicas are told to follow at the same moment as the
		// new master is told to lead, so they may come too early. The next attempt
		// must follow soon, since writes wait for it.
		RetryMin: 5 * time.Millisecond, RetryMax: time.Second,
		Timeout: func() time.Duration { return n.cfg().ReplTimeout },
		Memory:  n.pressure.demand,
		Log:     n.log,
	})
	n.upstream.link.Store(link)
	n.upstream.ended = link.Done()
}

// awaitEnd waits for the load that may continue after stopUpstream. The caller holds roleChange.
func (u *upstream) awaitEnd() {
	if u.ended != nil {
		<-u.ended
	}
}

// rejoined is called when the node follows its master again, or becomes a master.
func (u *upstream) rejoined() {
	u.crowded.Store(false)
	u.diskFull.Store(false)
	u.mayDrop.Store(false)
}

// restartUpstream disconnects from the master and connects again.
func (n *Node) restartUpstream() {
	n.roleChange.Lock()
	defer n.roleChange.Unlock()
	if st := n.roleSnapshot.Load(); st.kind == roleReplica && n.life.ctx.Err() == nil {
		n.stopUpstream()
		n.startUpstream(st.master, nil)
	}
}

// stopUpstream disconnects from the master. When it returns, nothing more is applied or acknowledged.
// The caller holds roleChange, but not the engine lock.
func (n *Node) stopUpstream() {
	link := n.upstream.link.Swap(nil)
	if link == nil {
		return
	}
	for {
		ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
		err := link.Stop(ctx)
		cancel()
		if err == nil {
			return
		}
		n.log.Warn("Still waiting for the replication link to end", "err", err)
	}
}

func (u *upstream) status() repl.LinkStatus {
	if l := u.link.Load(); l != nil {
		return l.Status()
	}
	return repl.LinkStatus{}
}

func (u *upstream) connected() bool { return u.status().State == repl.LinkConnected }

// hasNoData reports whether the node has no data that a client could read.
func (n *Node) hasNoData() bool {
	for i := range n.store.Databases() {
		if n.store.DB(i).Len() > 0 {
			return false
		}
	}
	return true
}

// follower is the node as its link to the master sees it (repl.Follower).
type follower Node

// ResumePoint returns the point from which to continue the master's stream.
func (f *follower) ResumePoint() repl.ResumePoint {
	f.mu.Lock()
	defer f.mu.Unlock()
	from := f.stream.ResumePoint()
	from.Unfit = !f.fitness.fit()
	return from
}

var errLowerEpoch = errors.New("refusing to follow a master of a lower epoch: this node's data is newer")

// Continue is called when the master lets the node continue its stream, whose id is now id.
func (f *follower) Continue(m repl.Master, id string) error {
	n := (*Node)(f)
	if n.isNewerThan(m) {
		return errLowerEpoch
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.stream.Continue(id) {
		n.feeds.DropAll("the replication id changed")
	}
	n.stream.LearnFormerID(m.History)
	n.newUpstreamID()
	if !m.Native {
		n.stream.RestoreCommitInfo("", true) // a Redis says nothing about confirmations
	}
	n.updateReadable()
	return nil
}

// isNewerThan reports whether the data of this node, which belongs to a group, is of a later epoch
// than the master's. Such a master was replaced and must not overwrite the data.
func (n *Node) isNewerThan(m repl.Master) bool {
	had, _ := n.fitness.dropped()
	return n.roleSnapshot.Load().managed && m.Native && m.Epoch < max(had.Epoch, n.stream.History().DataEpoch())
}

// Apply executes a batch of the master's stream and passes it on to the node's own replicas.
func (f *follower) Apply(b *repl.Batch) error {
	log, err := f.applyBatch(b)
	if err != nil {
		return err
	}
	f.stream.Wake()
	f.upstream.rejoined() // not at Continue: the first unit may be refused, and need a full resync
	return f.awaitDisk(log, b.End())
}

// applyBatch is the part of Apply under the engine lock. It returns the log that writes the stream
// to the append-only file.
func (f *follower) applyBatch(b *repl.Batch) (*aof.Log, error) {
	n := (*Node)(f)
	n.mu.Lock()
	defer n.mu.Unlock() // deferred, because a script that is given up ends the goroutine (onScriptProgress)
	if n.shutdown.stopped {
		return nil, fmt.Errorf("%w: %w", errEnding, repl.ErrAskAgain)
	}
	if err := n.headroom.exhausted(); err != nil {
		return nil, err
	}
	for i := range b.Commands {
		if err := n.checkDB(b.Commands[i].DB); err != nil {
			return nil, f.diverge(err, false)
		}
	}
	n.tick()
	n.updateConfirmed()
	n.mu.Begin(enginelock.Stream)
	n.applying = true
	n.refreshFlags()
	err := f.applyUnits(b)
	n.applying = false
	n.refreshFlags()
	if err != nil {
		return nil, err
	}
	n.serveReady()
	n.broadcast()
	n.stream.Relay(b)
	n.stream.Publish()
	n.updateReadable()
	return n.aof.log, nil
}

// checkDB returns an error if another server's data uses a database that this node does not have.
func (n *Node) checkDB(db int) error {
	if db >= n.store.Databases() {
		return fmt.Errorf("database %d does not exist here: set databases above it", db)
	}
	return nil
}

// awaitDisk waits while the append-only file lags too far behind an offset. That bounds how much
// data waits to be written. A full disk never catches up, so the wait ends with stopUpstream: a
// shutdown and a SEAL wait for that.
func (f *follower) awaitDisk(log *aof.Log, end uint64) error {
	for log != nil && end > log.Pos()+lagLimit {
		if f.upstream.link.Load() == nil {
			return fmt.Errorf("the append-only file lags behind: %w", repl.ErrAskAgain)
		}
		select {
		case <-log.Done():
			return nil
		case <-f.life.ctx.Done():
			return errEnding
		case <-time.After(10 * time.Millisecond):
		}
	}
	return nil
}

// Followed reports whether this node has replicas.
func (f *follower) Followed() bool { return f.feeds.Any() }

// Durable returns the offset up to which the append-only file is on disk, whether there is such a
// file, and whether only durable data may be acknowledged.
func (f *follower) Durable() (pos uint64, ok, must bool) {
	n, cfg := (*Node)(f), f.settings.Config()
	return n.aof.durable.Synced(), cfg.AppendOnly, cfg.WriteAcksDurable
}
