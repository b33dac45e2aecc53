package engine

import (
	"sync/atomic"
	"time"

	"holdfast/backend/command"
	"holdfast/backend/netio"
	"holdfast/backend/protocol"
)

// groupPause is the CLIENT PAUSE that the master of a group has reported, wherever it was given. The master holds
// the requests that reach it, and so does the next master. All event loops share the record. The proxy adds:
//
//  1. During a pause of ALL requests, a request stays in its client's input. Neither the proxy nor a replica answers it.
//  2. CLIENT UNPAUSE, and the login before it, pass. They use other connections, because a request that was sent
//     before the report arrived stops the usual one.
//  3. The time that a request waits at a paused master does not count toward hold-timeout. Nor is the request
//     suspected if that master crashes (suspect.go).
type groupPause struct {
	until    atomic.Uint64 // in ms on the proxy's clock; 0 without a pause
	allUntil atomic.Uint64 // the same for a pause of all requests
}

// notePause takes a report of the master.
func (eng *Engine) notePause(report protocol.Pause) {
	p, until := &eng.masterOnly.groupPause, uint64(0)
	if report.LeftMS > 0 {
		until = uint64(time.Since(eng.clock.start).Milliseconds()) + report.LeftMS // the cached time of an idle proxy is old
	}
	if p.until.Store(until); report.All {
		p.allUntil.Store(until)
	} else if p.allUntil.Swap(0) != 0 {
		eng.eachLoop(func(l *loop) { l.pausedClients.review() })
	}
}

// holdsAll reports whether requests have to pass admits.
func (p *groupPause) holdsAll(now *clock) bool {
	until := p.allUntil.Load()
	return until != 0 && now.coarse() < until
}

// admits applies rules 1 and 2. It returns false if the request has to wait.
func (p *groupPause) admits(cmd *command.Command, args [][]byte, c *client) bool {
	switch {
	case cmd == unpauseCommand, cmd != nil && (cmd.Name == "auth" || cmd.Name == "hello"):
		return moveToStripe(pausedReads, c)
	case cmd != nil && cmd.Name == "quit", cmd == infoCommand && asksForConditions(args): // health checks
		return true
	}
	c.loop.pausedClients.arm()
	return false
}

// excuse applies rule 3 to the requests of a node queue that is losing its connection.
func (p *groupPause) excuse(nq *nodeQueue) {
	if nq.conn.open && nq.loop.engine.clock.coarse() < p.until.Load() {
		nq.restartHoldTimes()
	}
}

// covers reports whether the pause has kept a master from executing e, a request in nq. A read on a dedicated
// connection is taken to wait behind its client's write.
func (p *groupPause) covers(nq *nodeQueue, e *entry) bool {
	now := nq.loop.engine.clock
	return nq.leadsToMaster() && (p.holdsAll(now) || now.coarse() < p.until.Load() && (e.mayHaveChanged() || nq.dedicated))
}

// restartHoldTimes gives every queued request the whole hold-timeout again.
func (nq *nodeQueue) restartHoldTimes() {
	nq.fifo.each(func(e *entry, _ []byte, _ bool) { e.heldSince = 0 })
}

// pausedClients wakes an event loop's clients at the end of a groupPause.
type pausedClients struct {
	loop  *loop
	timer *netio.Timer // nil unless a client waits
}

// pauseReview is how often a loop with paused clients checks the deadline. It matters only while no master reports
// the end of the pause.
const pauseReview = 100 * time.Millisecond

func (w *pausedClients) arm() {
	if w.timer == nil {
		w.timer = w.loop.io.After(pauseReview, w.review)
	}
}

func (w *pausedClients) review() {
	if w.timer == nil {
		return
	}
	w.timer.Stop()
	w.timer = nil
	if eng := w.loop.engine; eng.masterOnly.groupPause.holdsAll(eng.clock) {
		w.arm()
		return
	}
	for c := range w.loop.clients.Values {
		if c.stalled {
			w.loop.wake(c)
		}
	}
}
