package engine

import (
	"errors"
	"slices"
	"syscall"
	"time"

	"holdfast/backend/protocol"
	"holdfast/proxy/internal/monitor"
)

// A request can crash its master, by using up all memory or by hanging the node until it is killed. If
// the proxy kept resending it, the request would take down one master after another. So the following
// requests are not resent after a lost connection, even though they have changed nothing:
//
//  1. A request that, according to the node's own report, had been executing for more than 100 ms when
//     the connection was lost.
//  2. A request that was in flight at the deaths of two masters. A master that was only paused or cut
//     off does not count, nor does a connection that was lost while the process lived on. A command
//     that has been blocked for a while does nothing, so it cannot have crashed its master.
//
// A request that is not resent because it may crash a master gets a -NOTAPPLIED error. Client
// libraries do not automatically retry after this error code, as many do after LOADING, READONLY or
// TRYAGAIN.

// maxDeadMasters is the number of masters that must die with the same request in flight before the
// proxy stops resending that request.
const maxDeadMasters = 2

// blockedAfter is how long a blocking command must be in flight to count as blocked. A command that
// crashes its node does so sooner, so blocked clients are not blamed when masters fail in quick
// succession.
const blockedAfter = 200 * time.Millisecond

// mayHaveDied reports whether a connection error is consistent with a crash of the peer. A timeout
// indicates a partition instead.
func mayHaveDied(err error) bool { return !errors.Is(err, syscall.ETIMEDOUT) }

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

// noteInFlight records that the request e was in flight when the node queue lost its connection to the master. Whether
// that master has died is decided later, from the run ID seen on the next connection (masterDied).
func (nq *nodeQueue) noteInFlight(qc *queueConn, e *entry, number uint64, lost *lostConn) {
	nq.lost, e.mayHaveKilled = lost, qc.peerMayHaveDied && nq.mayKill(qc, e)
	e.setNumber(number)
}

// killedReplica reports whether a read that was in flight at a replica must not be sent to the master,
// since the replica may have crashed because of it. A replica whose connection is lost is assumed to have died.
func (nq *nodeQueue) killedReplica(qc *queueConn, e *entry, number uint64, lost *lostConn) bool {
	if !qc.peerMayHaveDied || !nq.mayKill(qc, e) {
		return false
	}
	e.deadMasters++
	return lost.wasLongRequest(e, number)
}

// masterDied reports whether the master of the lost connection is assumed to have died: its run ID is
// unknown, or differs from the run ID seen on the next connection.
func (lost *lostConn) masterDied(next *queueConn) bool {
	return lost.runID == "" || lost.runID != next.hello.RunID
}

// whySuspect returns the reason why the request e is suspected of crashing masters and must not be
// resent, or "" if it may be resent.
func (lost *lostConn) whySuspect(e *entry, next *queueConn) string {
	switch {
	case lost.wasLongRequest(e, e.number()) && lost.masterDied(next):
		return lost.longRequestText()
	case e.deadMasters >= maxDeadMasters:
		return "it was in flight when " + lost.addr + " died, and when the master before that did"
	}
	return ""
}

// wasLongRequest reports whether e contains the request that the node reported as long-running. The
// parameter number is the sequence number of the last command in e.
func (lost *lostConn) wasLongRequest(e *entry, number uint64) bool {
	return lost.longRequest <= number && lost.longRequest+e.requests() > number && lost.longRequest > 0
}

func (lost *lostConn) longRequestText() string {
	return "it had been executing for a while when " + lost.addr + " was lost"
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
			if qc := nq.conn; qc != nil && qc.id == r.Link && !stands(qc.hello.RunID) {
				qc.longRequest = r.Number
			} else if lost := nq.lost; lost != nil && lost.id == r.Link && !stands(lost.runID) {
				lost.longRequest = r.Number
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
