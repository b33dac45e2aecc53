package consensus

import (
	"errors"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"holdfast/backend/netio/pace"
)

// gate is a raft transport that suppresses the leader's heartbeats while the leader's disk is failing,
// so that the followers elect a leader that can write. The disk counts as failing if a write has
// failed or taken longer than rpcTimeout. It also counts as failing if it still lacks entries
// gate.patience after a majority of the members stored them. Heartbeats resume when the disk recovers.
// They are not suppressed if all members' disks are equally slow.
//
// The gate also sends the heartbeats to all members together, in a few batches per election timeout.
// Raft alone sends about 30 per second to each member, which would dominate the CPU use of an idle
// group.
//
// After each reply raft sleeps for a random time before the next heartbeat, which would cause another
// wakeup. Only a leadership check (raft.VerifyLeader) skips that sleep. The gate therefore starts a
// check with each batch, and holds the resulting heartbeats until the next batch is due.
type gate struct {
	raft.Transport
	limit   time.Duration
	timeout time.Duration // the followers' election timeout
	log     *slog.Logger

	mayAskForVotes func() bool
	diskFails      func(outrunBy int) bool // reports whether the local disk is failing; outrunBy counts the followers whose replies have waited for that disk too long
	verifyLeader   func()                  // starts a leadership check without waiting for it

	wasClosed     atomic.Bool
	standsBack    atomic.Bool // see Node.StandBack
	confirmations *confirmations

	mu        sync.Mutex
	waiting   map[*time.Timer]struct{} // one timer for each follower's reply that is waiting for the local disk
	stalled   int                      // number of replies that have waited for the local disk too long
	sentAt    time.Time                // time of the last regular batch of heartbeats
	asked     uint64                   // number of leadership checks started
	questions int                      // number of leadership checks in progress
	hurried   chan struct{}            // closed when a leadership check starts
	replied   map[string]time.Time     // when another member last replied to this one, by its ID
}

var errReplaced = errors.New("raft: this sentinel was replaced by another with the same ID")

var errStalled = errors.New("raft: the local disk is not responding")

func newGate(t raft.Transport, timeout time.Duration, log *slog.Logger) *gate {
	return &gate{Transport: t, limit: 8 * timeout, timeout: timeout, log: log, confirmations: newConfirmations(), waiting: map[*time.Timer]struct{}{}, hurried: make(chan struct{}), replied: map[string]time.Time{}}
}

// hurry records that this leader is checking whether a majority still follows it, and returns the
// number of the check. Until the caller calls done, heartbeats are sent immediately instead of in periodic
// batches.
func (g *gate) hurry() (check uint64, done func()) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.asked++
	g.questions++
	close(g.hurried)
	g.hurried = make(chan struct{})
	return g.asked, func() {
		g.mu.Lock()
		defer g.mu.Unlock()
		g.questions--
	}
}

// awaitHeartbeat waits until the next batch of heartbeats is due.
func (g *gate) awaitHeartbeat() {
	g.mu.Lock()
	now, hurried := g.questions > 0, g.hurried
	g.mu.Unlock()
	if now {
		return
	}
	t := time.NewTimer(g.untilHeartbeat())
	defer t.Stop()
	select {
	case <-t.C:
		g.beginNext()
	case <-hurried:
	}
}

// heartbeats is the number of heartbeats per election timeout. Every third heartbeat falls on a
// multiple of the timeout. It costs no extra wakeup, because the sentinel probes the nodes at that
// moment.
const heartbeats = 3

func (g *gate) untilHeartbeat() time.Duration {
	between := g.timeout / heartbeats
	wait := pace.Until(g.timeout) % between
	if wait < between/16 { // the next batch is too close; wait for the one after it
		wait += between
	}
	return wait
}

// beginNext starts a leadership check, which makes raft produce its next heartbeats without sleeping
// first. It is called for each follower, but starts only one check per batch of heartbeats.
func (g *gate) beginNext() {
	now := time.Now()
	g.mu.Lock()
	first := now.Sub(g.sentAt) > g.timeout/heartbeats/2
	if first {
		g.sentAt = now
	}
	g.mu.Unlock()
	if first {
		g.verifyLeader()
	}
}

// isHeartbeat reports whether the request is only a heartbeat.
func isHeartbeat(req *raft.AppendEntriesRequest) bool {
	return len(req.Entries) == 0 && req.PrevLogEntry == 0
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
	if !isHeartbeat(req) {
		return g.append(id, addr, req, resp)
	}
	g.awaitHeartbeat()
	return g.heartbeat(id, addr, req, resp)
}

// heartbeat sends a heartbeat and stores the reply in resp. It repeats the heartbeat if a leadership
// check began meanwhile, so that the reply is never older than the check.
func (g *gate) heartbeat(id raft.ServerID, addr raft.ServerAddress, req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	for {
		asked := g.questionsSoFar()
		if err := g.append(id, addr, req, resp); err != nil || asked == g.questionsSoFar() {
			return err
		}
		// A leadership check began while this heartbeat was in flight, and raft would count the reply toward it.
		// The reply may predate the election of another leader, so send a new heartbeat.
	}
}

func (g *gate) append(id raft.ServerID, addr raft.ServerAddress, req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	if g.closed() {
		return errStalled
	}
	check := g.questionsSoFar()
	err := g.Transport.AppendEntries(id, addr, req, resp)
	if err == nil && resp.Success {
		g.confirmations.add(string(id), confirmation{req.Term, check})
	}
	return g.note(id, err)
}

func (g *gate) questionsSoFar() uint64 {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.asked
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

// RequestPreVote implements the optional interface raft.WithPreVote. Without this method raft would
// skip pre-votes, and a member that returns from a network partition would depose the leader.
func (g *gate) RequestPreVote(id raft.ServerID, addr raft.ServerAddress, req *raft.RequestPreVoteRequest, resp *raft.RequestPreVoteResponse) error {
	if !g.mayAskForVotes() {
		return errReplaced
	}
	if g.standsBack.Load() {
		return errStandsBack
	}
	return g.note(id, g.Transport.(raft.WithPreVote).RequestPreVote(id, addr, req, resp))
}

func (g *gate) RequestVote(id raft.ServerID, addr raft.ServerAddress, req *raft.RequestVoteRequest, resp *raft.RequestVoteResponse) error {
	if !g.mayAskForVotes() {
		return errReplaced
	}
	return g.note(id, g.Transport.RequestVote(id, addr, req, resp))
}
