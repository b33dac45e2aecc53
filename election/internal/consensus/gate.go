package consensus

import (
	"errors"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// gate is a raft transport that suppresses the leader's heartbeats while the leader's disk is failing,
// so that the followers elect a leader that can write. The disk counts as failing if a write has
// failed or taken longer than rpcTimeout. It also counts as failing if it still lacks entries
// gate.patience after a majority of the members stored them. Heartbeats resume when the disk recovers.
// They are not suppressed if all members' disks are equally slow.
type gate struct {
	raft.Transport
	limit   time.Duration
	timeout time.Duration // the followers' election timeout
	log     *slog.Logger

	mayAskForVotes func() bool
	diskFails      func(outrunBy int) bool // reports whether the local disk is failing; outrunBy counts the followers whose replies have waited for that disk too long

	wasClosed     atomic.Bool
	standsBack    atomic.Bool // see Node.StandBack
	confirmations *confirmations

	mu      sync.Mutex
	waiting map[*time.Timer]struct{} // one timer for each follower's reply that is waiting for the local disk
	stalled int                      // number of replies that have waited for the local disk too long
	replied map[string]time.Time     // when another member last replied to this one, by its ID
}

var errReplaced = errors.New("raft: this sentinel was replaced by another with the same ID")

var errStalled = errors.New("raft: the local disk is not responding")

func newGate(t raft.Transport, timeout time.Duration, log *slog.Logger) *gate {
	return &gate{Transport: t, limit: 8 * timeout, timeout: timeout, log: log, confirmations: newConfirmations(), waiting: map[*time.Timer]struct{}{}, replied: map[string]time.Time{}}
}

// patience returns how long the leader's disk may lag behind a follower that has stored entries in the given time.
// It is short beside fast followers, because a failover may be waiting. Slow disks vary more, and elect slowly.
func (g *gate) patience(follower time.Duration) time.Duration {
	return min(g.limit, 3*max(g.timeout, DefaultTimeout)+4*follower)
}

// watch starts timing how long the leader's disk takes to store entries that a follower has already
// stored. The caller calls done when the wait ends. A wait that exceeds patience is counted in
// g.stalled.
func (g *gate) watch(patience time.Duration) (done func()) {
	over := false
	var t *time.Timer
	g.mu.Lock()
	defer g.mu.Unlock()
	t = time.AfterFunc(patience, func() {
		g.mu.Lock()
		defer g.mu.Unlock()
		if _, waits := g.waiting[t]; waits {
			over = true
			g.stalled++
		}
	})
	g.waiting[t] = struct{}{}
	return func() {
		g.mu.Lock()
		defer g.mu.Unlock()
		t.Stop()
		delete(g.waiting, t)
		if over {
			over = false
			g.stalled--
		}
	}
}

func (g *gate) closed() bool {
	g.mu.Lock()
	outrunBy := g.stalled
	g.mu.Unlock()
	fails := g.diskFails(outrunBy)
	if !g.wasClosed.Swap(fails) && fails {
		g.log.Warn("The local disk is not responding: giving up leadership of the sentinels, so that one with a working disk can be elected")
	}
	return fails
}

// close stops the timers that watch started.
func (g *gate) close() {
	g.mu.Lock()
	defer g.mu.Unlock()
	for t := range g.waiting {
		t.Stop()
	}
}

func (g *gate) AppendEntries(id raft.ServerID, addr raft.ServerAddress, req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	if g.closed() {
		return errStalled
	}
	check := g.confirmations.checks.Load()
	err := g.Transport.AppendEntries(id, addr, req, resp)
	if err == nil && resp.Success {
		g.confirmations.add(string(id), confirmation{req.Term, check})
	}
	return g.note(id, err)
}

// note records contact with a member if err is nil, and returns err.
func (g *gate) note(id raft.ServerID, err error) error {
	if err == nil {
		g.mu.Lock()
		defer g.mu.Unlock()
		g.replied[string(id)] = time.Now()
	}
	return err
}

// heard returns when a member last replied, or the zero time if it never did.
func (g *gate) heard(id string) time.Time {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.replied[id]
}

// silent reports whether a member has not replied for so long that it is out of contact. The limit leaves time for TCP
// to send a packet again three times.
func (g *gate) silent(id raft.ServerID) bool { return time.Since(g.heard(string(id))) > g.limit }

// RequestPreVote implements the optional interface raft.WithPreVote. Without this method raft would
// skip pre-votes, and a member that returns from a network partition would depose the leader.
func (g *gate) RequestPreVote(id raft.ServerID, addr raft.ServerAddress, req *raft.RequestPreVoteRequest, resp *raft.RequestPreVoteResponse) error {
	if err := g.checkCandidacy(); err != nil {
		return err
	}
	return g.note(id, g.Transport.(raft.WithPreVote).RequestPreVote(id, addr, req, resp))
}

// checkCandidacy returns why this member begins no election by itself, or nil.
func (g *gate) checkCandidacy() error {
	switch {
	case !g.mayAskForVotes():
		return errReplaced
	case g.standsBack.Load():
		return errStandsBack
	}
	return nil
}

func (g *gate) RequestVote(id raft.ServerID, addr raft.ServerAddress, req *raft.RequestVoteRequest, resp *raft.RequestVoteResponse) error {
	if !g.mayAskForVotes() {
		return errReplaced
	}
	return g.note(id, g.Transport.RequestVote(id, addr, req, resp))
}
