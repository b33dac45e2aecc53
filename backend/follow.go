package backend

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"holdfast/backend/internal/enginelock"
	"holdfast/backend/internal/format/aof"
	"holdfast/backend/internal/group/rolechange"
	"holdfast/backend/internal/persist"
	"holdfast/backend/internal/repl"
	"holdfast/backend/internal/role"
	"holdfast/backend/protocol"
)

// upstream is the replication link to this node's master, with the state of what arrives over it.
type upstream struct {
	rolechange.Upstream
	resyncing atomic.Bool // the snapshot of a full resync is being received; the old data is still in use

	// The engine lock guards the rest.
	clientID     int64              // ID of the master connection in CLIENT LIST
	cancelRewind context.CancelFunc // cancels the running truncation of the append-only file (rewind.go); nil if none is running
	sealDue      uint64             // epoch of the failover whose SEAL request canceled a truncation of the append-only file
	reaching     reachWaits
}

// linkConfig returns the settings and callbacks that this node uses to replicate from a master.
func (n *Node) linkConfig() repl.LinkConfig {
	st := n.SharedRole.Load()
	var files repl.Files
	var told *repl.Report
	if st.Managed {
		files, told = n.setup, &n.copy.Told
	}
	return repl.LinkConfig{
		Group: st.GroupID(), Epoch: st.ActedEpoch, Follower: (*follower)(n), Clock: &n.clock.Clock,
		Login:    func() (string, string) { cfg := n.Config(); return cfg.ComponentLogin(cfg.MasterUser, cfg.MasterAuth) },
		Announce: func() (string, int) { return n.Config().ReplicaAnnounceIP, n.joiner.AnnouncedPort() },
		RunID:    n.RunID, Names: n.identity.Names, Renew: n.identity.Renew, Setup: n.setup.ReplicaState, Dial: n.dialMaster,
		Accesses: n.accesses.own.Log, Files: files, Copy: told,
		// In a failover, the replicas are redirected at the same moment as the new master is promoted,
		// so they may connect before it is ready. They must retry soon, because writes wait for their
		// acknowledgements.
		RetryMin: 5 * time.Millisecond, RetryMax: time.Second,
		Timeout: func() time.Duration { return n.Config().ReplTimeout },
		Memory:  n.memory.Demand,
		Log:     n.Log,
	}
}

// mayReplayRedis reports whether the node may execute commands that Redis has replicated: from its files,
// from its master, or from the server that its group follows. The engine lock is held.
func (n *Node) mayReplayRedis() bool {
	followsServer := n.Site.Peer.IsServer() && n.Site.State != protocol.SitePrimary
	if n.Loading.Load() || followsServer {
		return true
	}
	return !n.Role.Managed && n.Role.Kind == role.Replica && !n.upstream.Status().Master.Native
}

// hasNoData reports whether the node has no data that a client could read.
func (n *Node) hasNoData() bool {
	for i := range n.Store.Databases() {
		if n.Store.DB(i).Len() > 0 {
			return false
		}
	}
	return true
}

// follower adapts Node to repl.Follower, the interface that the replication link calls.
type follower Node

// lockEngine takes the engine lock. If a slow read holds it, the master and the sentinels learn why the
// replica lags.
func (f *follower) lockEngine() { f.observer.vitals.Waiters.Lock(&f.Mu) }

// ResumePoint returns the point from which to continue the master's stream.
func (f *follower) ResumePoint() repl.ResumePoint {
	f.lockEngine()
	defer f.Mu.Unlock()
	from := f.Stream.ResumePoint()
	from.Unfit = !f.Fitness.Fit() || f.copy.WantsResync() || f.identity.NeedsFullResync()
	return from
}

var errLowerEpoch = errors.New("refusing to follow a master of a lower epoch: this node's data is newer, so a failover has already replaced that master")

// Continue is called when the master accepts a partial resync. id is the master's replication ID.
func (f *follower) Continue(m repl.Master, id string) error {
	n := (*Node)(f)
	if n.isNewerThan(m) {
		return errLowerEpoch
	}
	f.lockEngine()
	defer n.Mu.Unlock()
	if n.Stream.Continue(id) {
		n.Feeds.DropAll("the replication id changed")
	}
	n.Stream.LearnFormerID(m.History)
	n.upstream.Asked.Store(false)
	n.newUpstreamID()
	n.backup.NoteMaster(false)
	if !m.Native {
		n.Stream.RestoreCommitInfo("", true) // a plain Redis master does not announce up to which offset its replicas have acknowledged writes
	}
	n.gate.updateReadable()
	return nil
}

// isNewerThan reports whether this node is managed by sentinels and has data from a later epoch than master m. In that
// case m has been replaced by a failover, and must not overwrite this node's data.
func (n *Node) isNewerThan(m repl.Master) bool {
	had, _ := n.Fitness.Dropped()
	return n.SharedRole.Load().Managed && m.Native && m.Epoch < max(had.Epoch, n.Stream.History().DataEpoch())
}

// Apply executes a batch of the master's stream and passes it on to the node's own replicas.
func (f *follower) Apply(b *repl.Batch) error {
	log, err := f.applyBatch(b)
	if err != nil {
		return err
	}
	f.Stream.Wake()
	if log != nil {
		log.Prompt(b.End())
	}
	f.upstream.Rejoined() // forget earlier failed resyncs only now, not on connecting: the master's first command could have failed and required another full resync
	return f.awaitDisk(log, b.End())
}

// applyBatch executes a batch of the master's commands under the engine lock. It returns the writer of
// the append-only file.
func (f *follower) applyBatch(b *repl.Batch) (*aof.Log, error) {
	n := (*Node)(f)
	f.lockEngine()
	defer n.Mu.Unlock() // must be deferred, because this goroutine exits in mid-call if the node abandons a running script (scriptRunner.onProgress)
	if n.Stopped {
		return nil, fmt.Errorf("%w: %w", errEnding, repl.ErrAskAgain)
	}
	if err := n.memory.Exhausted(); err != nil {
		return nil, err
	}
	for i := range b.Commands {
		if err := n.checkDB(b.Commands[i].DB); err != nil {
			return nil, f.diverge(err, false)
		}
	}
	n.tick()
	n.gate.updateConfirmed()
	n.Mu.Begin(enginelock.Stream)
	n.applying = true
	n.refreshFlags()
	err := f.applyUnits(b)
	n.CommandTime += time.Since(n.Began)
	n.applying = false
	n.refreshFlags()
	if err != nil {
		return nil, err
	}
	n.serveReady()
	n.tracker.broadcast()
	n.Stream.Relay(b)
	n.links.release(b.Receipts)
	if b.Filler {
		n.links.replies.Omit(n.Stream.Position())
		n.Feeds.DropUnableToFill()
	}
	if b.LacksMessages {
		n.hub.cursors.restartLog()
	}
	n.Stream.Publish()
	n.gate.updateReadable()
	n.upstream.reaching.advance(n.Stream.Position())
	return n.aof.Writer(), nil
}

// checkDB returns an error if another server's data uses a database that this node does not have.
func (n *Node) checkDB(db int) error {
	if db >= n.Store.Databases() {
		return fmt.Errorf("database %d does not exist here: set databases above it in this node's configuration", db)
	}
	return nil
}

// awaitDisk waits while the append-only file is more than persist.LagLimit bytes behind the
// replication offset end. This bounds the data that waits to be written. With a full disk the file
// never catches up, so disconnecting from the master (Upstream.Stop) also ends the wait; otherwise a
// shutdown or a failover would hang.
func (f *follower) awaitDisk(log *aof.Log, end uint64) error {
	for log != nil && end > log.Pos()+persist.LagLimit {
		if f.upstream.Link() == nil {
			return fmt.Errorf("the append-only file lags behind the data received from the master: %w", repl.ErrAskAgain)
		}
		select {
		case <-log.Done():
			return nil
		case <-f.Tasks.Context().Done():
			return errEnding
		case <-time.After(10 * time.Millisecond):
		}
	}
	return nil
}

// Followed reports whether this node has replicas.
func (f *follower) Followed() bool { return f.Feeds.Any() }

// Durable returns the offset up to which the append-only file is on disk, whether there is such a
// file, and whether only durable data may be acknowledged.
func (f *follower) Durable() (pos uint64, ok, must bool) {
	n, cfg := (*Node)(f), f.Settings.Config()
	return n.aof.Durable.Synced(), cfg.AppendOnly, cfg.WriteAcksDurable
}
