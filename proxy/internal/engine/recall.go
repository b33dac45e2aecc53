package engine

import (
	"bytes"
	"context"

	"holdfast/proxy/internal/link"
)

// recallBlocked asks a replaced master to end the command that is blocked on the connection, so that it can
// be sent to the new master. The old master may be demoted only many seconds later. If the proxy
// just closed the connection, it could not tell whether the command had taken an element. A Holdfast node
// needs this only if a reload has left its group.
func (qc *queueConn) recallBlocked() {
	sh := qc.shard
	if sh.term == 0 || sh.retired || qc.native && !sh.loop.engine.reload.otherData || qc.clientID == 0 || !qc.nodeQueue.fifo.hasBlocking() {
		return
	}
	if sh.toRecall == nil {
		sh.toRecall = map[string][]int64{}
		sh.loop.io.Post(sh.sendRecalls)
	}
	qc.recalled, sh.toRecall[qc.addr] = true, append(sh.toRecall[qc.addr], qc.clientID)
}

// sendRecalls sends CLIENT UNBLOCK for the collected connections. If that fails, their grace period ends them.
func (sh *shard) sendRecalls() {
	eng := sh.loop.engine
	for addr, ids := range sh.toRecall {
		eng.tasks.Go(func(context.Context) {
			ctx, cancel := context.WithTimeout(context.Background(), plannedGrace)
			defer cancel()
			link := eng.nodes.To(addr, eng.own)
			defer link.Close()
			for _, id := range ids {
				if v, err := link.Do(ctx, "CLIENT", "UNBLOCK", itoa(int(id)), "ERROR"); err != nil || v.Err() != nil {
					return
				}
			}
		})
	}
	sh.toRecall = nil
}

// awaitsRecall reports whether a recalled command is likely to return, because its node has not failed.
func (qc *queueConn) awaitsRecall() bool {
	return qc.recalled && (qc.native || hasWorkingReplica(qc.shard.topology, qc.addr))
}

// isRecall reports whether a reply is the error that recallBlocked has caused.
func (qc *queueConn) isRecall(reply []byte) bool {
	return qc.recalled && bytes.HasPrefix(reply, []byte("-UNBLOCKED client unblocked "))
}

// aloneKnowsAnOutcome reports whether qc leads to a working replica, and has a request in flight about which the next
// master knows nothing, such as ACL SETUSER. It applies only if the proxy has seen no switchover begin: it cannot tell
// one that it has missed from a failover, and would give up on the old master too soon.
func (qc *queueConn) aloneKnowsAnOutcome() bool {
	q := &qc.nodeQueue.fifo
	at := q.find(func(e *entry) bool { return e.mayHaveChanged() && !link.LeavesTrace(e.cmd, qc.hello) })
	return !qc.shard.planned && qc.link.Numbered() && at >= 0 && at < q.inFlight() && hasWorkingReplica(qc.shard.topology, qc.addr)
}
