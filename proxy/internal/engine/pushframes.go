package engine

import (
	"holdfast/backend/protocol"
	"holdfast/backend/resp"
)

// takePush handles a push frame of the HOLDFAST protocol. It returns false for any other push frame,
// such as a pub/sub message.
func (uc *upstreamConn) takePush(frame []byte) bool {
	f := protocol.ParseFrame(frame)
	switch f.Kind {
	case protocol.NotNative:
		return false
	case protocol.NodePosition:
		uc.position, uc.positionIsNew = f.Position, true
		if uc.native { // otherwise the frame has come before the reply to HELLO, or from another kind of server
			uc.progress.Advance(f.Position)
		}
	case protocol.ReplicaConfirmed:
		uc.upstream.loop.replicaConfirmed(f.RunID, f.Position)
	case protocol.MessageCursor:
		uc.upstream.bookmark.cursor = f.Cursor()
	case protocol.StillBlocked:
		uc.stillBlocked(f.Position)
	case protocol.Refused:
		uc.refused(string(f.Code), string(f.Text))
	case protocol.SlowScript:
		uc.leaveToSlowScript()
	case protocol.Unconfirmed:
		uc.unconfirmed(string(f.Text))
	}
	return true
}

// refused handles a Holdfast node's notice that it is not serving. The node has executed neither the
// refused request nor any later one on this connection, and never will, so they can all be resent on a
// new connection.
func (uc *upstreamConn) refused(reason, text string) {
	u := uc.upstream
	why := uc.addr + " refuses: " + reason + " " + text
	u.loop.stats.Refusals++
	if reason == protocol.Lagging {
		uc.node.lagsUntil = u.loop.engine.clock.elapsed() + laggingPause
	}
	if reason == protocol.Paused {
		u.restartHoldTimes()
	}
	u.disconnect(why, true)
	u.connectLater(why)
}

// replicaConfirmed records a replica's position as reported by the master.
func (l *loop) replicaConfirmed(runID []byte, p protocol.Position) {
	for _, n := range l.nodes {
		if n.runID == string(runID) { // the string conversion in a comparison does not allocate
			n.progress.Advance(p)
			return
		}
	}
}

// askPosition queries a Holdfast replica's replication position, unless such a query is already
// outstanding.
func (uc *upstreamConn) askPosition() {
	if uc.positionAsked || !uc.native {
		return
	}
	uc.positionAsked = true
	uc.upstream.askPosition(func(at protocol.Position, known bool) {
		if uc.positionAsked = false; known && uc.upstream != nil {
			uc.progress.Advance(at)
			uc.upstream.loop.waitingReads.retry()
		}
	}, nil)
}

// On a shared connection, a script that never ends blocks all requests behind it, including the SCRIPT
// KILL that would stop it. So when a script exceeds busy-reply-threshold, the node reports this in a
// push frame, and executes nothing that was sent after the script on that connection. From then on:
//
//  1. the connection belongs to the script's client alone, and the proxy resends on it the requests
//     that this client had sent after the script;
//  2. all other requests continue, in their order, on a new connection, where the node answers
//     them -BUSY until the script ends, as a single Redis does, and accepts SCRIPT KILL.

// leaveToSlowScript turns a shared connection into a dedicated one for the client whose slow script is
// running on it. The other clients' requests move to a new connection.
func (uc *upstreamConn) leaveToSlowScript() {
	u := uc.upstream
	if u.dedicated || u.queue.inFlight() == 0 {
		return
	}
	c := u.queue.peek().client
	mine := u.pool.newUpstream()
	mine.owner, mine.dedicated, mine.conn = c, true, uc
	mine.queue.answered = u.queue.answered
	others := queue{}
	if uc.toResend != nil {
		uc.toResend, uc.laterWrites = uc.toResend.takeClient(c, &others), nil
	}
	first := true
	u.queue.each(func(e *entry, frame []byte, sent bool) {
		switch {
		case first:
			mine.queue.push(*e, frame)
			mine.queue.markSent(1)
			mine.queue.push(ownEntry(1, nil, nil), aloneRequest)
			first = false
		case e.client == nil && (sent || e.kind == kindOwn): // nobody waits for the reply
			e.giveUpOwn()
		case e.client == c:
			mine.queue.push(*e, frame)
		default:
			others.push(*e, frame)
		}
	})
	u.queue, u.conn = others, nil
	u.graceTimer.Stop()
	u.graceTimer = nil
	u.settleSoon()
	if c == nil { // the script's client has disconnected; the script keeps running on the node
		uc.abandon()
		return
	}
	u.loop.countDedicated(1)
	u.pool.dedicated = append(u.pool.dedicated, mine)
	uc.upstream, c.current = mine, mine
	mine.followMaster()
	mine.settleSoon()
}

var aloneRequest = resp.AppendCommand(nil, protocol.AloneArgs()...)
