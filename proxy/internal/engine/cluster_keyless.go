package engine

import (
	"bytes"
	"slices"
	"time"
)

// keylessWatch keeps a master that hangs from stopping the requests that any master can serve: those without
// keys, and the checks of logins and permissions. The cluster notices such a master only after
// cluster-node-timeout, and until then one shard would stop the new clients of all shards.
//
// If a connection with such a request stays silent, later ones go to the next master, and so do the pending
// reads and checks. A write that has been sent stays, because it may still run.
type keylessWatch struct {
	nq       *nodeQueue
	patience time.Duration // doubles with each move, so that a read also ends when all masters are slow
}

// checkPatience is how long the first master may stay silent.
const checkPatience = 400 * time.Millisecond

// start begins to watch, unless the node queue is already being watched.
func (w keylessWatch) start() {
	nq, v := w.nq, w.nq.loop.cluster
	if v.watched[nq] {
		return
	}
	v.watched[nq] = true
	answered, wasIdle := nq.fifo.answered, nq.fifo.len() == 0
	nq.loop.io.After(w.patience, func() {
		delete(v.watched, nq)
		switch next := v.reachableAfter(nq.shard); {
		case nq.closed || nq.fifo.len() == 0:
		case next == nil, wasIdle, nq.fifo.answered != answered:
			w.start()
		case nq.scriptWatch != nil && nq.scriptWatch.busyAddr != "": // the other requests get the node's -BUSY
			w.moveReads(nq.set.to(next).master, true)
			w.start()
		default:
			if v.reachableShard() == nq.shard {
				v.standIn = next
			}
			w.moveReads(nq.set.to(v.reachableShard()).master, false)
		}
	})
}

// moveReads passes on the requests of the clients that wait for nothing but a sessionCheck or, unless
// checksOnly is set, reads without keys.
func (w keylessWatch) moveReads(to *nodeQueue, checksOnly bool) {
	type request struct {
		entry entry
		frame []byte
	}
	movable := map[*client][]request{}
	w.nq.fifo.each(func(e *entry, frame []byte, _ bool) {
		switch c := e.client; {
		case c == nil || c.current != w.nq:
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
		w.nq.fifo.forgetClient(c)
		c.current = to
		for _, q := range requests {
			to.push(q.entry, q.frame)
		}
		keylessWatch{to, 2 * w.patience}.start()
	}
	w.nq.settleSoon()
}

// sessionCheck is a request about a client's session, such as AUTH, that any master can answer. It is the
// client's only pending request.
type sessionCheck struct {
	entry entry
	frame []byte
}

// send queues the check in nq. In a cluster, a keylessWatch moves it if nq is shared and stays silent.
func (s sessionCheck) send(nq *nodeQueue) {
	s.entry.client.enqueue(nq, s.entry, s.frame)
	if nq.loop.cluster != nil && nq == nq.pool.master {
		s.entry.extra.isCheck = true
		keylessWatch{nq, checkPatience}.start()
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
	keylessWatch{r.client.queues.to(sh).master, checkPatience}.start()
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
