package engine

import (
	"bytes"
	"slices"
	"time"

	"holdfast/backend/resp"
)

// checkPatience is how long the first master may stay silent.
const checkPatience = 400 * time.Millisecond

// watchKeyless keeps a master that hangs from stopping the requests that any master can serve: those without
// keys, and the checks of logins and permissions. The cluster notices such a master only after
// cluster-node-timeout, and until then one shard would stop the new clients of all shards.
//
// If a connection with such a request stays silent, later ones go to the next master, and so do the pending
// reads and checks. A write that has been sent stays, because it may still run. The patience doubles with each move, so that
// a read also ends when all masters are slow.
func (nq *nodeQueue) watchKeyless(patience time.Duration) {
	v := nq.loop.cluster
	if v.watched[nq] {
		return
	}
	v.watched[nq] = true
	answered, wasIdle := nq.fifo.answered, nq.fifo.len() == 0
	nq.loop.io.After(patience, func() {
		delete(v.watched, nq)
		switch next := v.reachableAfter(nq.shard); {
		case nq.closed || nq.fifo.len() == 0:
		case next == nil, wasIdle, nq.fifo.answered != answered:
			nq.watchKeyless(patience)
		case nq.scriptWatch != nil && nq.scriptWatch.busyAddr != "": // the other requests get the node's -BUSY
			nq.moveReads(nq.set.to(next).master, patience, true)
			nq.watchKeyless(patience)
		default:
			if v.reachableShard() == nq.shard {
				v.standIn = next
			}
			nq.moveReads(nq.set.to(v.reachableShard()).master, patience, false)
		}
	})
}

// moveReads passes on the requests of the clients that wait for nothing but a check or, unless
// checksOnly is set, reads without keys.
func (nq *nodeQueue) moveReads(to *nodeQueue, patience time.Duration, checksOnly bool) {
	type request struct {
		entry entry
		frame []byte
	}
	movable := map[*client][]request{}
	nq.fifo.each(func(e *entry, frame []byte, _ bool) {
		switch c := e.client; {
		case c == nil || c.current != nq:
		case e.extra != nil && e.extra.isCheck && c.pending == 1:
			check := entry{client: c, repliesLeft: 1, kind: kindRead, noReply: e.noReply, extra: e.extra}
			check.extra.lostNumber, e.extra = 0, nil // a late reply must not run the callbacks
			movable[c] = []request{{check, bytes.Clone(frame)}}
		case !checksOnly && (e.kind == kindRead && e.extra == nil && e.large == nil || e.kind == kindLocalReply):
			movable[c] = append(movable[c], request{*e, bytes.Clone(frame)})
		}
	})
	for c, requests := range movable {
		if len(requests) != c.pending {
			continue
		}
		nq.fifo.forgetClient(c)
		c.current = to
		for _, q := range requests {
			to.push(q.entry, q.frame)
		}
		to.watchKeyless(2 * patience)
	}
	nq.settleSoon()
}

// sendCheck queues a request about the client's session, such as AUTH, that any master can answer. It is the client's
// only pending request. In a cluster, watchKeyless moves it if nq is shared and stays silent.
func (c *client) sendCheck(nq *nodeQueue, e entry, args []string) {
	c.enqueue(nq, e, resp.AppendCommand(nil, args...))
	if nq.loop.cluster != nil && nq == nq.pool.master {
		e.extra.isCheck = true
		nq.watchKeyless(checkPatience)
	}
}

// reachableAfter returns the next shard in turn that is not known to be down, or nil if only sh is left.
func (v *clusterView) reachableAfter(sh *shard) *shard {
	first := slices.Index(v.active, sh) + 1
	for i := range v.active {
		if next := v.active[(first+i)%len(v.active)]; next != sh && next.isReachable() {
			return next
		}
	}
	return nil
}

// keylessShard returns the shard for a request without keys, and watches that its master answers.
func (r *router) keylessShard() *shard {
	sh := r.view.reachableShard()
	r.client.queues.to(sh).master.watchKeyless(checkPatience)
	return sh
}

// rehomeHeld passes the requests without keys, such as PUBLISH, that are held for a shard which has left
// the cluster to the home shard. It drops the proxy's own requests for that shard.
func (v *clusterView) rehomeHeld(nq *nodeQueue) {
	if !nq.shard.retired || v.home == nil || nq != nq.pool.master || nq.fifo.inFlight() > 0 {
		return
	}
	home := nq.set.to(v.home).master
	nq.fifo.removeUnsent(func(e *entry, frame []byte) bool {
		switch {
		case e.routed:
			return false
		case e.client == nil:
			e.giveUpOwn()
		default:
			e.noteMove(home)
			home.fifo.push(*e, frame)
			home.settleSoon()
		}
		return true
	})
}
