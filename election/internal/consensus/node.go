package consensus

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"holdfast/backend/protocol"
)

// Machine applies the log's entries. Its methods are called from one goroutine, except that a
// snapshot may be written while entries are applied.
type Machine interface {
	// Apply applies a committed entry; its result is what Propose returns. replay reports that the entry was
	// in this member's log when it started.
	Apply(entry []byte, replay bool) error
	// Snapshot returns the state as bytes.
	Snapshot() ([]byte, error)
	// Restore replaces the state by what Snapshot returned.
	Restore(snapshot []byte) error
}

// ErrNotLeader is returned by Propose, Barrier and Verify if this member is not, or is no longer, the
// leader. A proposed entry may still be committed.
var ErrNotLeader = errors.New("raft: this sentinel is not the leader")

// Node is one running member. Its methods are safe for concurrent use.
type Node struct {
	cfg        Config
	raft       *raft.Raft
	transport  raft.Transport
	gate       *gate
	store      *store
	notices    *commitNotices
	heartbeats *heartbeats
	timeouts   *timeouts
	commits    commits
	copies     logCopies
	linkTests  linkTests
	ctx        context.Context // ends when the member stops
	stop       context.CancelFunc
	wg         sync.WaitGroup // goroutines that end with ctx
	log        *slog.Logger
	unsecured  *lastLogged // rate-limits warnings about connections without TLS or a password
	foundings  *foundings
	strangers  protocol.Strangers
	claims     claims
	listedAt   listIndex
	addr       string      // the address with which this member joined, regardless of its configuration
	opened     atomic.Bool // true once the fields above are initialized; connections to the raft port may arrive earlier

	transition   transition
	laggardTests laggardTests

	transferring atomic.Bool // no entry is appended, because a successor is about to take over
	verifying    atomic.Bool // the goroutine of verifyLeader runs
}

const (
	trailingLogs = 256             // entries kept after a snapshot
	snapshotEach = 1024            // entries between two snapshots
	openTimeout  = time.Second     // timeout for locking raft.db
	applyQueue   = time.Second     // timeout for enqueueing an entry in raft
	changeQueue  = 4 * time.Second // timeout for enqueueing a membership change, which waits for the previous change
	closeTimeout = 5 * time.Second // timeout for shutting raft down
)

// Open starts a member: it opens its port, reads its log, and joins the others. The port accepts
// connections immediately, but raft answers none before the list of members is in the log.
func Open(cfg Config, m Machine) (*Node, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	if cfg.Logger == nil {
		cfg.Logger = slog.Default()
	}
	if cfg.Timeout == 0 {
		cfg.Timeout = DefaultTimeout
	}
	n := newNode(cfg)
	n.ctx, n.stop = context.WithCancel(context.Background())
	if err := n.open(m); err != nil {
		n.release()
		return nil, err
	}
	return n, nil
}

// newNode returns a member that requires its protection of everybody, until it has read its log.
func newNode(cfg Config) *Node {
	n := &Node{cfg: cfg, log: cfg.Logger, unsecured: newLastLogged()}
	n.transition.state.Wanted = cfg.protection()
	return n
}

func (n *Node) open(m Machine) error {
	var err error
	if n.transport, err = n.listen(); err != nil {
		return err
	}
	n.gate = newGate(n.transport, n.cfg.Timeout, n.log)
	n.gate.mayAskForVotes = n.mayAskForVotes
	n.gate.diskFails = n.diskFails
	n.timeouts = &timeouts{configured: n.cfg.Timeout, reload: n.reloadTimeouts}
	n.heartbeats = &heartbeats{timeout: n.cfg.Timeout, wg: &n.wg, send: n.gate.AppendEntries, silent: n.gate.silent, wake: n.verifyLeader}
	n.notices = &commitNotices{transport: n.gate, wg: &n.wg, followers: map[raft.ServerID]*commitNotice{}}
	if n.store, err = openStore(n.ctx, &n.cfg, n.diskWaitFor); err != nil {
		return err
	}
	n.wg.Go(func() { n.store.writer.run(n.ctx) })
	stored := loadTransition(n.store.writeBehind)
	c := n.raftConfig()
	if err := n.loadMembers(c); err != nil {
		return err
	}
	last, err := n.store.LastIndex()
	if err != nil {
		return fmt.Errorf("raft: cannot read the log in %s: %w", n.cfg.Dir, err)
	}
	n.foundings = loadFoundings(m, n.store, &n.cfg)
	f := &fsm{m: n.foundings, replayTo: last}
	requests := make(chan raft.RPC)
	t := &durableTransport{
		gate: n.gate, ctx: n.ctx, wg: &n.wg, store: n.store.writeBehind, notices: n.notices,
		ballot: &ballot{suspend: n.timeouts.suspend}, timeouts: n.timeouts, beats: n.heartbeats, copies: &n.copies,
		base: &n.store.base, installs: &installer{base: &n.store.base, toRaft: requests, received: make(chan raft.RPC)},
		requests: requests, replicatesTo: n.replicatesTo, vouchFor: n.vouchFor,
	}
	n.wg.Go(t.receive)
	if n.raft, err = raft.NewRaft(c, f, guardedLog{n.store, n}, n.store, n.store.snapshots, t); err != nil {
		return fmt.Errorf("raft: %w", err)
	}
	n.beginTransition(stored)
	n.opened.Store(true)
	return nil
}

// diskFails reports whether this sentinel should give up the leadership because its own disk is
// failing or slow. outrunBy counts the followers that are far ahead of this disk: each stored an entry
// more than gate.patience ago that this sentinel has still not stored.
func (n *Node) diskFails(outrunBy int) bool {
	d := n.Disk()
	return d.Err != nil || d.Running > max(rpcTimeout, n.gate.limit) || outrunBy > 0 && outrunBy > len(n.Members())/2
}

// Disk describes this member's writes to raft.db.
func (n *Node) Disk() DiskState { return n.store.writer.state() }

// Slow reports whether the last election or commit of this member was slow. Entries that are proposed at
// nearly the same time are then committed together.
func (n *Node) Slow() bool { return n.store.gather.Load() > 0 }

func (n *Node) raftConfig() *raft.Config {
	c := raft.DefaultConfig()
	c.LocalID = raft.ServerID(n.cfg.ID)
	c.HeartbeatTimeout = n.cfg.Timeout
	c.ElectionTimeout = n.cfg.Timeout
	c.LeaderLeaseTimeout = n.cfg.Timeout // the longest that raft allows; see heartbeats
	// After CommitTimeout without new entries, raft resends the commit index to the followers. That is
	// only a fallback, because commitNotices already tells them about each commit. A shorter timeout
	// would cost CPU time on an idle sentinel.
	c.CommitTimeout = time.Second
	c.MaxAppendEntries = maxEntries
	c.SnapshotThreshold = snapshotEach
	c.TrailingLogs = trailingLogs
	c.SnapshotInterval = time.Minute
	c.NoLegacyTelemetry = true
	c.ShutdownOnRemove = false // if removed from the cluster, the sentinel shuts itself down and says why (see NoteRemoved)
	c.Logger = newLogger(n.log)
	return c
}

// Propose appends an entry to the log, waits until this member has applied it, and returns the error
// from Machine.Apply. After ErrNotLeader or a context error, the entry may or may not be committed.
func (n *Node) Propose(ctx context.Context, entry []byte) error {
	if n.transferring.Load() {
		return errTransferring
	}
	f := n.raft.Apply(entry, applyQueue)
	settled := make(chan error, 1)
	go func() { settled <- n.awaitCommit(f) }()
	select {
	case err := <-settled:
		if err != nil {
			return leaderError(err)
		}
		if refused, ok := f.Response().(error); ok {
			return refused
		}
		return nil
	case <-ctx.Done(): // raft may never resolve an entry proposed during a leader change
		return fmt.Errorf("raft: the entry was not committed in time (the change may still take effect; check that a majority of the sentinels is reachable): %w", ctx.Err())
	}
}

// awaitCommit waits until this member has applied the entry of f, and then tells the followers that
// the entry is committed.
func (n *Node) awaitCommit(f raft.Future) error {
	began := time.Now()
	end := n.commits.begin(n.Term(), began)
	err := f.Error()
	end(err == nil, time.Now())
	if err != nil {
		return err
	}
	n.store.noteRound(time.Since(began))
	var e raft.Log
	if at, has := f.(raft.IndexFuture); has && n.store.GetLog(at.Index(), &e) == nil {
		n.notices.committed(&e)
	}
	return nil
}

// Barrier waits until all previously committed entries are applied locally. It fails if leadership is
// lost or ctx ends. If the local disk stalls, this member stops sending heartbeats, and Barrier waits
// until it has lost the leadership.
func (n *Node) Barrier(ctx context.Context) error {
	if n.transferring.Load() {
		return errTransferring
	}
	passed := make(chan error, 1)
	go func() {
		err := n.awaitCommit(n.raft.Barrier(applyQueue))
		for errors.Is(err, raft.ErrEnqueueTimeout) && n.IsLeader() && ctx.Err() == nil {
			err = n.awaitCommit(n.raft.Barrier(applyQueue))
		}
		passed <- err
	}()
	select {
	case err := <-passed:
		return leaderError(err)
	case <-ctx.Done():
		return fmt.Errorf("raft: the log was not applied in time on this sentinel (check its disk and its connections to the other sentinels): %w", ctx.Err())
	}
}

// verifyLeader asks raft to confirm this member's leadership, and ignores the result. The call may block while the
// local disk is stalled, so it has a goroutine, but only one at a time. That ends when raft shuts down.
func (n *Node) verifyLeader() {
	if n.opened.Load() && !n.verifying.Swap(true) {
		go func() {
			defer n.verifying.Store(false)
			n.raft.VerifyLeader()
		}()
	}
}

var errTooSlow = errors.New("no reply in time")

// within calls wait, and returns errTooSlow if that takes longer than limit.
func within(limit time.Duration, wait func() error) error {
	answered := make(chan error, 1)
	go func() { answered <- wait() }()
	select {
	case err := <-answered:
		return err
	case <-time.After(limit):
		return errTooSlow
	}
}

func leaderError(err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, raft.ErrNotLeader), errors.Is(err, raft.ErrLeadershipLost), errors.Is(err, raft.ErrRaftShutdown):
		return fmt.Errorf("%w (%w)", ErrNotLeader, err)
	}
	return fmt.Errorf("raft: %w", err)
}

// Leadership sends true each time this member becomes the leader, and false when it ceases to
// be. Changes in quick succession may be dropped; IsLeader is always right.
func (n *Node) Leadership() <-chan bool { return n.raft.LeaderCh() }

// IsLeader reports whether this member believes that it is the leader.
func (n *Node) IsLeader() bool { return n.raft.State() == raft.Leader }

// Leader returns the ID of the known leader, or "".
func (n *Node) Leader() string {
	_, id := n.raft.LeaderWithID()
	return string(id)
}

// Term returns the current raft term.
func (n *Node) Term() uint64 { return n.raft.CurrentTerm() }

// leadsIn reports whether this member is the leader of the given term.
func (n *Node) leadsIn(term uint64) bool { return n.opened.Load() && n.IsLeader() && n.Term() == term }

func (n *Node) replicatesTo(m Member, term uint64) bool {
	return n.leadsIn(term) && (slices.Contains(n.Members(), m) || slices.Contains(n.Joining(), m))
}

// Close stops the member, and returns when its goroutines have ended and its files are closed.
func (n *Node) Close() error {
	f := n.raft.Shutdown()
	n.stop() // cancel requests that are waiting for a disk, because Shutdown waits for them
	stopped := make(chan error, 1)
	go func() {
		err := f.Error()
		n.release()
		stopped <- err
	}()
	select {
	case err := <-stopped:
		return err
	case <-time.After(closeTimeout):
		return fmt.Errorf("raft: did not stop within %v", closeTimeout)
	}
}

func (n *Node) release() {
	n.opened.Store(false)
	n.stop()
	if n.gate != nil {
		n.heartbeats.stop()
		n.notices.stop()
		n.gate.close()
	}
	if c, ok := n.transport.(raft.WithClose); ok {
		c.Close()
	}
	n.wg.Wait()
	if n.store != nil {
		n.store.file.Close()
	}
}
