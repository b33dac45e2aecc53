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

// gate lets no heartbeat out while this member's disk is of no use to the group: a write has failed or
// outlasted rpcTimeout, or a majority without this member has had entries for longer than limit that its
// own disk still lacks. The followers then elect a leader that can write. The gate opens by itself when
// the disk has answered, and stays open where all disks are equally slow.
//
// It also has the heartbeats leave together, a few times in each timeout. raft alone sends about
// 30 a second to every other member, which costs an idle group more than all else.
//
// After each reply raft waits for a random time before it begins the next heartbeat, and the process
// would wake for that too. Only a question whether this member still leads has it begin at once. So
// the gate puts one whenever heartbeats leave, and the next ones wait here.
type gate struct {
	raft.Transport
	limit   time.Duration
	timeout time.Duration // after which the others elect
	log     *slog.Logger

	mayAskForVotes func() bool
	diskFails      func(outrunBy int) bool // given the followers that are over the limit
	verifyLeader   func()                  // puts the question, and does not wait for the answer

	wasClosed atomic.Bool

	mu        sync.Mutex
	waiting   map[*time.Timer]struct{} // replies of followers that wait for this member's disk
	stalled   int                      // of them, those over the limit
	sentAt    time.Time                // when heartbeats last left at their pace
	asked     uint64                   // how many questions there were whether this member still leads
	questions int                      // those that heartbeats still have to answer
	hurried   chan struct{}            // closed when there is another question
	replied   map[string]time.Time     // when another member last replied to this one, by its id
}

var errReplaced = errors.New("raft: another sentinel has this one's id")

var errStalled = errors.New("raft: this member's disk does not answer")

func newGate(t raft.Transport, timeout time.Duration, log *slog.Logger) *gate {
	return &gate{Transport: t, limit: 8 * timeout, timeout: timeout, log: log, waiting: map[*time.Timer]struct{}{}, hurried: make(chan struct{}), replied: map[string]time.Time{}}
}

// hurry has heartbeats leave at once until done is called.
func (g *gate) hurry() (done func()) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.asked++
	g.questions++
	close(g.hurried)
	g.hurried = make(chan struct{})
	return func() {
		g.mu.Lock()
		defer g.mu.Unlock()
		g.questions--
	}
}

// awaitHeartbeat waits until the next heartbeats are to leave.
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

// heartbeats is how many leave in each timeout. Every third one leaves at a multiple of the timeout,
// when a sentinel wakes for its probes anyway.
const heartbeats = 3

func (g *gate) untilHeartbeat() time.Duration {
	between := g.timeout / heartbeats
	wait := pace.Until(g.timeout) % between
	if wait < between/16 { // they leave now
		wait += between
	}
	return wait
}

// beginNext has raft begin the next heartbeats, once for all those that leave now.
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

// isHeartbeat recognizes the messages by which a leader only says that it lives.
func isHeartbeat(req *raft.AppendEntriesRequest) bool {
	return len(req.Entries) == 0 && req.PrevLogEntry == 0
}

// watch begins to time a wait for this member's disk. done ends that.
func (g *gate) watch() (done func()) {
	over := false
	var t *time.Timer
	g.mu.Lock()
	defer g.mu.Unlock()
	t = time.AfterFunc(g.limit, func() {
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
		g.log.Warn("The disk of this sentinel does not answer, so it leaves the lead to another one")
	}
	return fails
}

// close ends every watch.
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

// heartbeat returns the reply to a heartbeat that left after the last question.
func (g *gate) heartbeat(id raft.ServerID, addr raft.ServerAddress, req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	for {
		asked := g.questionsSoFar()
		if err := g.append(id, addr, req, resp); err != nil || asked == g.questionsSoFar() {
			return err
		}
		// Raft would take this reply for an answer to a question that was put while it was on its way.
		// It may be old, and the others may have elected another leader since.
	}
}

func (g *gate) append(id raft.ServerID, addr raft.ServerAddress, req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	if g.closed() {
		return errStalled
	}
	return g.note(id, g.Transport.AppendEntries(id, addr, req, resp))
}

func (g *gate) questionsSoFar() uint64 {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.asked
}

// note notes that a member has replied, unless err says that it has not.
func (g *gate) note(id raft.ServerID, err error) error {
	if err == nil {
		g.mu.Lock()
		defer g.mu.Unlock()
		g.replied[string(id)] = time.Now()
	}
	return err
}

// heard returns when a member last replied; the zero time if it never did.
func (g *gate) heard(id string) time.Time {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.replied[id]
}

// RequestPreVote belongs to an optional interface of raft's transports. Without it raft does
// without pre-votes, and a member that was cut off unseats the leader when it returns.
func (g *gate) RequestPreVote(id raft.ServerID, addr raft.ServerAddress, req *raft.RequestPreVoteRequest, resp *raft.RequestPreVoteResponse) error {
	if !g.mayAskForVotes() {
		return errReplaced
	}
	return g.note(id, g.Transport.(raft.WithPreVote).RequestPreVote(id, addr, req, resp))
}

func (g *gate) RequestVote(id raft.ServerID, addr raft.ServerAddress, req *raft.RequestVoteRequest, resp *raft.RequestVoteResponse) error {
	if !g.mayAskForVotes() {
		return errReplaced
	}
	return g.note(id, g.Transport.RequestVote(id, addr, req, resp))
}
