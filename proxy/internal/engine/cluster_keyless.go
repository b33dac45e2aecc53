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
	u        *upstream
	patience time.Duration // doubles with each move, so that a read also ends when all masters are slow
}

// checkPatience is how long the first master may stay silent.
const checkPatience = 400 * time.Millisecond

// start begins to watch, unless the upstream is already being watched.
func (w keylessWatch) start() {
	u, v := w.u, w.u.loop.cluster
	if v.watched[u] {
		return
	}
	v.watched[u] = true
	answered, wasIdle := u.queue.answered, u.queue.len() == 0
	u.loop.io.After(w.patience, func() {
		delete(v.watched, u)
		switch next := v.reachableAfter(u.shard); {
		case u.closed || u.queue.len() == 0:
		case next == nil, wasIdle, u.queue.answered != answered:
			w.start()
		case u.scriptWatch != nil && u.scriptWatch.busyAddr != "": // the other requests get the node's -BUSY
			w.moveReads(u.set.to(next).master, true)
			w.start()
		default:
			if v.reachableShard() == u.shard {
				v.standIn = next
			}
			w.moveReads(u.set.to(v.reachableShard()).master, false)
		}
	})
}

// moveReads passes on the requests of the clients that wait for nothing but a sessionCheck or, unless
// checksOnly is set, reads without keys.
func (w keylessWatch) moveReads(to *upstream, checksOnly bool) {
	type request struct {
		entry entry
		frame []byte
	}
	movable := map[*client][]request{}
	w.u.queue.each(func(e *entry, frame []byte, _ bool) {
		switch c := e.client; {
		case c == nil || c.current != w.u:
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
		w.u.queue.forgetClient(c)
		c.current = to
		for _, q := range requests {
			to.push(q.entry, q.frame)
		}
		keylessWatch{to, 2 * w.patience}.start()
	}
	w.u.settleSoon()
}

// sessionCheck is a request about a client's session, such as AUTH, that any master can answer. It is the
// client's only pending request.
type sessionCheck struct {
	entry entry
	frame []byte
}

// send queues the check in u. In a cluster, a keylessWatch moves it if u is shared and stays silent.
func (s sessionCheck) send(u *upstream) {
	s.entry.client.enqueue(u, s.entry, s.frame)
	if u.loop.cluster != nil && u == u.pool.master {
		s.entry.extra.isCheck = true
		keylessWatch{u, checkPatience}.start()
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
	keylessWatch{r.client.upstreams.to(sh).master, checkPatience}.start()
	return sh
}

// rehomeHeld passes the requests without keys, such as PUBLISH, that are held for a shard which has left
// the cluster to the home shard. It drops the proxy's own requests for that shard.
func (v *clusterView) rehomeHeld(u *upstream) {
	if !u.shard.retired || v.home == nil || u != u.pool.master || u.queue.inFlight() > 0 {
		return
	}
	home := u.set.to(v.home).master
	u.queue.removeUnsent(func(e *entry, frame []byte) bool {
		switch {
		case e.routed:
			return false
		case e.client == nil:
			e.giveUpOwn()
		default:
			e.noteMove(home)
			home.queue.push(*e, frame)
			home.settleSoon()
		}
		return true
	})
}
