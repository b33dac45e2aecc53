package engine

import (
	"slices"
	"sync/atomic"
	"time"

	"holdfast/election/topology"
	"holdfast/proxy/internal/discovery"
	"holdfast/proxy/internal/reload"
)

const (
	// maxStopped is how many clients of an event loop may be suspended at once while they wait to move
	// to the new process. Neither process serves a suspended client.
	maxStopped = 32
	// maxMoved is the maximum number of buffered bytes that are passed to the new process with a
	// client. A client with more stays in the old process until its buffers drain.
	maxMoved = 4 << 20
	// maxMovedLate replaces maxMoved after half of the handover's time. An open transaction, or the
	// requests behind a blocked command, may never drain.
	maxMovedLate = 64 << 20
	// arrivalRetry is how often a request that names a client in the other process is tried again.
	arrivalRetry = 20 * time.Millisecond
	// idMargin is the number of client IDs reserved for the clients that the old process accepts while
	// the new process is starting.
	idMargin = 1_000_000
)

// reloadState is the engine's part in a reload, whose rules are those of package reload.
type reloadState struct {
	handingOver atomic.Bool // the next process has been started
	clientsMove atomic.Bool // clients are being transferred to it
	adopting    atomic.Bool // the previous process may still have clients

	// Inherit sets these before the first client arrives.
	lastID    int64 // upper bound of the previous process's client IDs
	otherData bool  // the previous process served another data set, so its clients' replication positions are invalid
	otherKind bool  // exactly one of the two processes serves a cluster
	wasFixed  bool  // the previous process had a fixed master
	bothFixed bool  // so has this one
}

// BeginHandover sends all reads to the master, because the next process will acknowledge writes that this one
// does not see.
func (eng *Engine) BeginHandover() {
	eng.reload.handingOver.Store(true)
	eng.masterOnly.otherProcess.Store(true)
}

// CancelHandover undoes BeginHandover when the next process has failed.
func (eng *Engine) CancelHandover() {
	eng.reload.handingOver.Store(false)
	eng.resumeReplicaReads()
}

// Bequeath adds to w what the next process passes to Inherit.
func (eng *Engine) Bequeath(w *reload.Welcome) {
	w.NextID, w.Counters, w.Scripts = eng.nextID.Load()+idMargin, eng.counters.load(), eng.scripts.Snapshot()
	w.ProxySession, w.SecondSession = eng.sessions.State()
	w.Monitored = eng.masterOnly.groupMonitor.active(eng.clock)
	if until, now := eng.masterOnly.pausedUntil.Load(), eng.clock.coarse(); until > now {
		w.PausedMS = until - now
	}
}

// handover offers the engine's clients to the new process.
type handover struct {
	engine *Engine
	out    *reload.Outbox
	batch  *clientBatch // the clients that must move together; nil if the new process does not support that
	lateAt time.Time    // when maxMovedLate begins to apply
	onPoll func()
}

// Offer transfers to the new process all clients that become ready to move before the timeout, and closes out.
// After an error, this process resumes serving the clients that the new process has not confirmed. Offer calls
// onPoll each time before it looks for clients that are ready.
func (eng *Engine) Offer(out *reload.Outbox, takesBatch bool, onPoll func()) error {
	h := &handover{engine: eng, out: out, onPoll: onPoll}
	h.lateAt = time.Now().Add(h.timeout() / 2)
	if takesBatch {
		h.batch = &clientBatch{stale: eng.staleLogins()}
	}
	eng.reload.clientsMove.Store(true)
	defer eng.reload.clientsMove.Store(false)
	err := h.moveAll()
	if out.Close(err != nil); err != nil { // the event loops have stopped making offers
		eng.sumLoops((*loop).keepClients)
	}
	return err
}

func (h *handover) moveAll() error {
	deadline := time.Now().Add(h.timeout())
	if err := h.repeat(deadline, func(l *loop) int { return l.offerClients(h) }); err != nil {
		return err
	}
	if time.Now().After(deadline) { // timed out; otherwise the remaining clients move together in moveBatch
		h.engine.sumLoops(func(l *loop) int { return l.offerNoMore(h) })
	}
	if err := h.out.Await(h.engine.tasks.Context()); err != nil || h.batch == nil {
		return err
	}
	if err := h.moveBatch(); err != nil {
		return err
	}
	return h.out.Await(h.engine.tasks.Context())
}

// timeout returns how long clients get during a reload to finish their pending requests. It is at
// least hold-timeout, because the requests may be waiting for a master.
func (h *handover) timeout() time.Duration {
	return max(h.engine.cfg.DrainTimeout, h.engine.cfg.HoldTimeout)
}

// repeat calls the function step on every event loop, again and again, until all calls return 0 or the
// deadline has passed.
func (h *handover) repeat(deadline time.Time, step func(*loop) int) error {
	return h.out.Poll(h.engine.tasks.Context(), func() bool {
		h.onPoll()
		return h.engine.sumLoops(step) == 0 || time.Now().After(deadline)
	})
}

// Repoint replaces a fixed master during a handover. It returns when the subscribers have moved, because a publisher
// would not wait for them once it is in the next process.
func (eng *Engine) Repoint(t *topology.Topology) {
	eng.Install(discovery.Map{Shards: []*topology.Topology{t}})
	awaits := func(l *loop) int {
		if l.shards[0].resubscription != nil {
			return 1
		}
		return 0
	}
	for eng.tasks.Context().Err() == nil && eng.sumLoops(awaits) > 0 {
		time.Sleep(arrivalRetry)
	}
}

// HoldsRequests reports whether requests wait because a master has refused them or cannot be reached.
func (eng *Engine) HoldsRequests() bool {
	holds := func(nq *nodeQueue) bool { return nq.fifo.len() > 0 && nq.isDown() }
	return eng.hold.commands.Load() > 0 && eng.sumLoops(func(l *loop) (n int) {
		for p := range l.pools {
			if holds(p.master) || p.dryRun != nil && holds(p.dryRun) || p.broadcast != nil && holds(p.broadcast.nq) || slices.ContainsFunc(p.dedicated, holds) {
				n++
			}
		}
		return n
	}) > 0
}
