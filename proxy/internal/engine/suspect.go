package engine

import (
	"slices"
	"time"

	"holdfast/backend/protocol"
	"holdfast/proxy/internal/monitor"
)

// The proxy does not resend a request that may crash masters (link.Suspicion). This file collects the evidence.

// blockedAfter is how long a blocking command must be in flight to count as blocked. A command that
// crashes its node does so sooner, so blocked clients are not blamed when masters fail in quick
// succession.
const blockedAfter = 200 * time.Millisecond

// mayKill reports whether a request that was in flight on qc could have crashed its node. This excludes commands that
// were merely blocked or paused, and the proxy's own requests, which are recognized by their onReply hook.
func (nq *nodeQueue) mayKill(qc *queueConn, e *entry) bool {
	x := e.extra
	if x != nil && x.onReply != nil && e.cmd != execCommand || nq.loop.engine.masterOnly.groupPause.covers(nq, e) {
		return false
	}
	if e.kind != kindBlocking || x == nil {
		return true
	}
	now := nq.loop.engine.clock.now()
	return time.Duration(min(now-x.issuedAt, now-qc.openedAt))*time.Millisecond < blockedAfter
}

// noteLongRequest records a node's report that a request on the connection r.Link has been running for
// a long time. The connection may already be lost. A report with Number 0 means that the request has
// finished, and clears the record. The record is kept if the node is a master that is being replaced:
// the request finished too late to be acknowledged, and resending it would block the next master for
// just as long.
func (l *loop) noteLongRequest(r protocol.LongRequest) {
	if r.Link == "" {
		return
	}
	for s := range l.pools {
		for _, nq := range slices.Concat([]*nodeQueue{s.master}, s.replicas, s.dedicated) {
			stands := func(runID string) bool { return r.Number == 0 && nq.leadsToMaster() && nq.shard.isReplaced(runID) }
			if qc := nq.conn; qc != nil && !stands(qc.hello.RunID) {
				qc.link.NoteLong(r)
			}
			if nq.lost != nil && !stands(nq.lost.Hello.RunID) {
				nq.lost.NoteLong(r)
			}
		}
	}
}

// NoteLongRequest implements monitor.Loops.
//
// A request reported as long-running is no longer suspected of a crash once the node replies to it or
// sends a newer report. If the connection to the control port is lost, the request stays suspected
// until the same node process reports again.
func (eng *Engine) NoteLongRequest(r monitor.LongRequest) {
	eng.eachLoop(func(l *loop) {
		if r.Was.Link != r.Now.Link {
			l.noteLongRequest(protocol.LongRequest{Link: r.Was.Link})
		}
		l.noteLongRequest(r.Now)
		l.noteExecutesLong(r.Addr, r.Now.Link != "")
	})
}
