package backend

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync/atomic"
	"time"

	"holdfast/backend/internal/aof"
	"holdfast/backend/internal/enginelock"
	"holdfast/backend/internal/persist"
	"holdfast/backend/internal/repl"
)

// upstream manages the replication link to this node's master.
type upstream struct {
	config func() repl.LinkConfig
	log    *slog.Logger

	link      atomic.Pointer[repl.Link] // connection to the master; nil if the node has no master
	resyncing atomic.Bool               // the snapshot of a full resync is being received; the old data is still in use
	joined    atomic.Bool               // this process has replicated from a master, or has been one

	// Results of earlier full resync attempts.
	crowded  atomic.Bool // a snapshot did not fit in memory beside the old data
	diskFull atomic.Bool // a snapshot fit neither in memory nor on disk, so the old data was dropped
	mayDrop  atomic.Bool // an operator has allowed dropping the data (HOLDFAST DROPDATA)

	asked atomic.Bool // REPLICAOF has named the master, and the node has not replicated from it yet

	ended <-chan struct{} // closed when the latest connection to a master has ended; nil if there was none. Guarded by roleManager.change.

	// The engine lock guards the rest.
	clientID     int64              // ID of the master connection in CLIENT LIST
	cancelRewind context.CancelFunc // cancels the running truncation of the append-only file (rewind.go); nil if none is running
	sealDue      uint64             // epoch of the failover whose SEAL request canceled a truncation of the append-only file
}

// linkConfig returns the settings and callbacks that this node uses to replicate from a master.
func (n *Node) linkConfig() repl.LinkConfig {
	st := n.SharedRole.Load()
	return repl.LinkConfig{
		Group: st.GroupID(), Epoch: st.ActedEpoch, Follower: (*follower)(n), Clock: &n.clock.Clock,
		Login:    func() (string, string) { cfg := n.Config(); return cfg.Login(cfg.MasterUser, cfg.MasterAuth) },
		Announce: func() (string, int) { return n.Config().ReplicaAnnounceIP, n.joiner.AnnouncedPort() },
		RunID:    n.RunID, Names: n.identity.Names, Renew: n.identity.Renew, Setup: n.setup.ReplicaState, Dial: n.dialMaster,
		Reads: n.readsToReport,
		// In a failover, the replicas are redirected at the same moment as the new master is promoted,
		// so they may connect before it is ready. They must retry soon, because writes wait for their
		// acknowledgements.
		RetryMin: 5 * time.Millisecond, RetryMax: time.Second,
		Timeout: func() time.Duration { return n.Config().ReplTimeout },
		Memory:  n.pressure.demand,
		Log:     n.Log,
	}
}

// start begins replicating from the master at addr. For the FAILOVER command, the answered callback is
// not nil: the server at addr is then first asked to become the master, and the callback receives its
// decision. The caller holds roleManager.change.
func (u *upstream) start(addr string, answered func(accepted bool)) {
	cfg := u.config()
	cfg.Addr, cfg.After, cfg.TakeOver = addr, u.ended, answered
	link := repl.StartLink(cfg)
	u.link.Store(link)
	u.ended = link.Done()
}

// awaitEnd waits until the latest connection to a master has ended completely. It may still be loading
// a snapshot after upstream.stop has returned. The caller holds roleManager.change.
func (u *upstream) awaitEnd() {
	if u.ended != nil {
		<-u.ended
	}
}

// rejoined clears the state left by failed full resyncs. It is called when the node replicates from
// its master again, or becomes a master.
func (u *upstream) rejoined() {
	u.joined.Store(true)
	u.crowded.Store(false)
	u.diskFull.Store(false)
	u.mayDrop.Store(false)
	u.asked.Store(false)
}

// stop disconnects from the master. When it returns, nothing more is applied or acknowledged.
// The caller holds roleManager.change, but not the engine lock.
func (u *upstream) stop() {
	link := u.link.Swap(nil)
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
		u.log.Warn("Still waiting for the replication link to end: this replica has not finished applying data from its master", "err", err)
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
	from.Unfit = !f.Fitness.Fit()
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
	n.upstream.asked.Store(false)
	n.newUpstreamID()
	if !m.Native {
		n.Stream.RestoreCommitInfo("", true) // a plain Redis master does not announce up to which offset its replicas have acknowledged writes
	}
	n.gate.updateReadable()
	return nil
}

// isNewerThan reports whether this node is managed by sentinels and has data from a later epoch (term
// of a master) than master m. In that case m has been replaced by a failover, and must not overwrite
// this node's data.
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
	f.upstream.rejoined() // forget earlier failed resyncs only now, not on connecting: the master's first command could have failed and required another full resync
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
	if err := n.headroom.exhausted(); err != nil {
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
	n.applying = false
	n.refreshFlags()
	if err != nil {
		return nil, err
	}
	n.serveReady()
	n.tracker.broadcast()
	n.Stream.Relay(b)
	n.Stream.Publish()
	n.gate.updateReadable()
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
// never catches up, so disconnecting from the master (upstream.stop) also ends the wait; otherwise a
// shutdown or a failover would hang.
func (f *follower) awaitDisk(log *aof.Log, end uint64) error {
	for log != nil && end > log.Pos()+persist.LagLimit {
		if f.upstream.link.Load() == nil {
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

// readsToReport returns the arguments of the next REPLCONF READS, which tells the master which keys
// were read on this replica, or nil. It does not wait for the engine lock, which would delay
// acknowledgements.
func (n *Node) readsToReport() [][]byte {
	if !n.Mu.TryLock() {
		return nil
	}
	defer n.Mu.Unlock()
	return n.replicaReads.Take()
}
