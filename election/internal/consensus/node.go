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
	// Apply applies a committed entry; its result is what Propose returns.
	// replay says that the entry was in this member's log when it started.
	Apply(entry []byte, replay bool) error
	// Snapshot returns the state as bytes.
	Snapshot() ([]byte, error)
	// Restore replaces the state by what Snapshot returned.
	Restore(snapshot []byte) error
}

// ErrNotLeader is what Propose, Barrier and Verify return at a member that does
// not lead, or no longer does; the entry may yet be committed.
var ErrNotLeader = errors.New("raft: this sentinel is not the leader")

// Node is one running member. Its methods are safe for concurrent use.
type Node struct {
	cfg       Config
	raft      *raft.Raft
	transport raft.Transport
	gate      *gate
	store     *store
	notices   *commitNotices
	ctx       context.Context // ends when the member stops
	stop      context.CancelFunc
	wg        sync.WaitGroup // goroutines that end with ctx
	log       *slog.Logger
	unsecured *lastLogged // raft ports that were connected to without TLS
	foundings *foundings
	strangers protocol.Strangers
	addr      string      // at which this member belongs to the group, whatever its file says
	opened    atomic.Bool // everything above is set; the port answers greetings before
}

const (
	trailingLogs = 256             // entries kept after a snapshot
	snapshotEach = 1024            // entries
	openTimeout  = time.Second     // for the lock on the log's file
	applyQueue   = time.Second     // for a place in raft's own queue
	changeQueue  = 4 * time.Second // the same for a change of the members: the one before has to be committed first
	closeTimeout = 5 * time.Second // of a shutdown
)

// Open starts a member: it opens its port, reads its log, and joins the others. The port
// accepts connections at once, but raft answers none before the list of members is in the log.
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
	n := &Node{cfg: cfg, log: cfg.Logger, unsecured: newLastLogged()}
	n.ctx, n.stop = context.WithCancel(context.Background())
	if err := n.open(m); err != nil {
		n.release()
		return nil, err
	}
	return n, nil
}

func (n *Node) open(m Machine) error {
	var err error
	if n.transport, err = n.listen(); err != nil {
		return err
	}
	n.gate = newGate(n.transport, n.cfg.Timeout, n.log)
	n.gate.mayAskForVotes = n.mayAskForVotes
	n.gate.verifyLeader = n.verifyLeader
	n.gate.diskFails = n.diskFails
	n.notices = &commitNotices{transport: n.gate, wg: &n.wg, followers: map[raft.ServerID]*commitNotice{}}
	if n.store, err = openStore(n.ctx, &n.cfg, n.mayCommitAlone); err != nil {
		return err
	}
	n.wg.Go(func() { n.store.writer.run(n.ctx) })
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
	t := &durableTransport{
		gate: n.gate, ctx: n.ctx, wg: &n.wg, store: n.store.writeBehind, notices: n.notices,
		ballot: &ballot{suspend: n.suspendElectionTimeout}, requests: make(chan raft.RPC),
	}
	n.wg.Go(t.receive)
	if n.raft, err = raft.NewRaft(c, f, n.store, n.store, n.store.snapshots, t); err != nil {
		return fmt.Errorf("raft: %w", err)
	}
	n.opened.Store(true)
	return nil
}

// mayCommitAlone reports whether entries could count without a reply from another member.
func (n *Node) mayCommitAlone(entries []*raft.Log) bool {
	changesMembers := func(e *raft.Log) bool { return e.Type == raft.LogConfiguration }
	return !n.opened.Load() || n.IsLeader() && (len(n.Members()) < 2 || slices.ContainsFunc(entries, changesMembers))
}

// diskFails is asked by the gate.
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
	// The lease only ends the term of a leader that hears nobody; nothing is
	// read under it. A shorter one ends it for every pause of a busy machine.
	c.LeaderLeaseTimeout = n.cfg.Timeout
	// For the rare case that a commit notice is lost. Shorter costs CPU when nothing happens.
	c.CommitTimeout = time.Second
	c.MaxAppendEntries = maxEntries
	c.SnapshotThreshold = snapshotEach
	c.TrailingLogs = trailingLogs
	c.SnapshotInterval = time.Minute
	c.NoLegacyTelemetry = true
	c.ShutdownOnRemove = false // it ends when it has said why (NoteRemoved)
	c.Logger = newLogger(n.log)
	return c
}

// Propose appends an entry and returns once it was applied here, with Apply's
// error. ErrNotLeader and a context's error leave it open whether the entry is
// committed after all.
func (n *Node) Propose(ctx context.Context, entry []byte) error {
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
	case <-ctx.Done(): // raft may never answer an entry that met a change of leader
		return fmt.Errorf("raft: the entry was not committed in time: %w", ctx.Err())
	}
}

// awaitCommit waits until an entry is applied here, and then tells the followers.
func (n *Node) awaitCommit(f raft.Future) error {
	began := time.Now()
	if err := f.Error(); err != nil {
		return err
	}
	n.store.noteRound(time.Since(began))
	var e raft.Log
	if at, has := f.(raft.IndexFuture); has && n.store.GetLog(at.Index(), &e) == nil {
		n.notices.committed(&e)
	}
	return nil
}

// Barrier returns when every entry committed before it has been applied here, and an
// error when this member lost the lead before that, or ctx ended. A disk that stalls
// is waited for: the gate then has the others elect.
func (n *Node) Barrier(ctx context.Context) error {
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
		return fmt.Errorf("raft: the log was not applied in time: %w", ctx.Err())
	}
}

// Verify returns nil if a majority still takes this member for the leader.
func (n *Node) Verify() error {
	defer n.gate.hurry()()
	return leaderError(n.answer(n.raft.VerifyLeader()))
}

// verifyLeader is called by the gate. Raft may not take the question while its disk stalls.
func (n *Node) verifyLeader() {
	if n.opened.Load() {
		go n.raft.VerifyLeader()
	}
}

// answer waits for raft's answer, but not for ever: raft gives none while its disk stalls.
func (n *Node) answer(f raft.Future) error { return within(n.gate.limit, f.Error) }

func within(limit time.Duration, wait func() error) error {
	answered := make(chan error, 1)
	go func() { answered <- wait() }()
	select {
	case err := <-answered:
		return err
	case <-time.After(limit):
		return errStalled
	}
}

func leaderError(err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, raft.ErrNotLeader), errors.Is(err, raft.ErrLeadershipLost),
		errors.Is(err, raft.ErrLeadershipTransferInProgress), errors.Is(err, raft.ErrRaftShutdown):
		return fmt.Errorf("%w (%w)", ErrNotLeader, err)
	}
	return fmt.Errorf("raft: %w", err)
}

// Leadership sends true each time this member becomes the leader, and false when it ceases to
// be. Changes in quick succession may be dropped; IsLeader is always right.
func (n *Node) Leadership() <-chan bool { return n.raft.LeaderCh() }

// IsLeader reports whether this member takes itself for the leader.
func (n *Node) IsLeader() bool { return n.raft.State() == raft.Leader }

// Leader returns the id of the member that is taken for the leader; "" if there is none.
func (n *Node) Leader() string {
	_, id := n.raft.LeaderWithID()
	return string(id)
}

// Term is the present raft term.
func (n *Node) Term() uint64 { return n.raft.CurrentTerm() }

// ID is this member's id.
func (n *Node) ID() string { return n.cfg.ID }

// StepDown hands the leadership to another member. It does nothing on a follower.
func (n *Node) StepDown() error {
	if !n.IsLeader() {
		return nil
	}
	return n.answer(n.raft.LeadershipTransfer())
}

// Transfer hands the leadership to the member with that id. It returns when that member leads,
// or an error if that takes longer than an election.
func (n *Node) Transfer(id string) error {
	for _, m := range n.Members() {
		if m.ID == id {
			return leaderError(n.answer(n.raft.LeadershipTransferToServer(raft.ServerID(m.ID), raft.ServerAddress(m.Addr))))
		}
	}
	return fmt.Errorf("raft: %q is no member", id)
}

// Close stops the member, and returns when its goroutines have ended and its files are closed.
func (n *Node) Close() error {
	f := n.raft.Shutdown()
	n.stop() // raft waits for its requests, and those may wait for a disk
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
