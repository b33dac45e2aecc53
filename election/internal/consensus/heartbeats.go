package consensus

import (
	"errors"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"holdfast/backend/netio/pace"
)

// heartbeats sends the leader's heartbeats, and tells raft which members are in contact.
//
// Raft steps down when a majority has not replied for one election timeout. That limit can be neither longer than the
// timeout nor changed at run time, so a slow link or one lost packet would depose the leader. Raft's call therefore
// does not wait for the reply: a member is in contact until a heartbeat fails or is refused, or until it has been
// silent for too long. Only the moment of stepping down depends on that. Node.Verify counts real replies.
//
// The heartbeats to all members leave together, in a few batches per election timeout. Raft alone sends about 30 per
// second to each member, which would dominate the CPU use of an idle group.
type heartbeats struct {
	timeout time.Duration // the configured election timeout
	wg      *sync.WaitGroup
	send    func(raft.ServerID, raft.ServerAddress, *raft.AppendEntriesRequest, *raft.AppendEntriesResponse) error
	silent  func(raft.ServerID) bool // reports whether a member has not replied for too long

	// wake starts a leadership check of raft, and does not wait for it. That is the only way to skip raft's random
	// sleep after each heartbeat, which would cause another wakeup.
	wake func()

	mu      sync.Mutex
	request raft.AppendEntriesRequest // a heartbeat of the latest term in which this member has led
	pulses  map[raft.ServerID]*pulse  // of that term
	batchAt time.Time
	stopped bool
}

// pulse is the state of the heartbeats to one member.
type pulse struct {
	underWay int
	wanted   bool                       // a leadership check waits for a heartbeat that could not be started
	reply    raft.AppendEntriesResponse // of the heartbeat that has ended last
	err      error
}

// maxUnderWay limits the heartbeats that await a member's reply. Each has its own connection, so they reach a distant
// member as often as a near one, and a lost packet delays only one of them.
const maxUnderWay = 6

// batchesPerTimeout makes every third batch fall on a multiple of the timeout. It costs no extra wakeup, because the
// sentinel probes the nodes at that moment.
const batchesPerTimeout = 3

var errSilent = errors.New("raft: the sentinel does not reply")

// isHeartbeat reports whether the request is only a heartbeat.
func isHeartbeat(req *raft.AppendEntriesRequest) bool {
	return len(req.Entries) == 0 && req.PrevLogEntry == 0
}

// noteTerm learns from any request of raft that this member leads in the request's term.
func (h *heartbeats) noteTerm(req *raft.AppendEntriesRequest) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if req.Term > h.request.Term {
		h.request = raft.AppendEntriesRequest{RPCHeader: req.RPCHeader, Term: req.Term}
		h.pulses = map[raft.ServerID]*pulse{}
	}
}

// beat sends a heartbeat with the next batch, and returns the outcome of the latest one that has ended.
func (h *heartbeats) beat(id raft.ServerID, addr raft.ServerAddress) (raft.AppendEntriesResponse, error) {
	h.awaitBatch()
	silent := h.silent(id)
	h.mu.Lock()
	defer h.mu.Unlock()
	p := h.pulseOf(id)
	h.start(id, addr, p)
	if p.err == nil && silent {
		return p.reply, errSilent
	}
	return p.reply, p.err
}

// hurry sends a heartbeat of the given term to each of the members, without waiting for the next batch.
func (h *heartbeats) hurry(term uint64, members []Member) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if term == 0 || term != h.request.Term {
		return
	}
	for _, m := range members {
		p := h.pulseOf(raft.ServerID(m.ID))
		p.wanted = true
		h.start(raft.ServerID(m.ID), raft.ServerAddress(m.Addr), p)
	}
}

func (h *heartbeats) pulseOf(id raft.ServerID) *pulse {
	if h.pulses[id] == nil {
		h.pulses[id] = &pulse{reply: raft.AppendEntriesResponse{Term: h.request.Term, Success: true}}
	}
	return h.pulses[id]
}

// start sends a heartbeat, unless too many are under way. The caller holds mu.
func (h *heartbeats) start(id raft.ServerID, addr raft.ServerAddress, p *pulse) {
	if p.underWay == maxUnderWay || h.stopped {
		return
	}
	p.underWay++
	p.wanted = false
	req := h.request
	h.wg.Go(func() {
		var reply raft.AppendEntriesResponse
		err := h.send(id, addr, &req, &reply)
		h.mu.Lock()
		defer h.mu.Unlock()
		p.underWay, p.reply, p.err = p.underWay-1, reply, err
		if p.wanted && p == h.pulses[id] {
			h.start(id, addr, p)
		}
	})
}

// awaitBatch waits until the next batch is due. The first caller in each batch wakes raft.
func (h *heartbeats) awaitBatch() {
	between := h.timeout / batchesPerTimeout
	wait := pace.Until(h.timeout) % between
	if wait < between/16 { // the next batch is too close; wait for the one after it
		wait += between
	}
	time.Sleep(wait)
	h.mu.Lock()
	first := time.Since(h.batchAt) > between/2
	if first {
		h.batchAt = time.Now()
	}
	h.mu.Unlock()
	if first {
		h.wake()
	}
}

// stop ends the sending of heartbeats.
func (h *heartbeats) stop() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.stopped = true
}
