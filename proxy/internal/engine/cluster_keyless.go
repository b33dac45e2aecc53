package engine

import (
	"bytes"
	"time"
)

// keylessWatch keeps a master that hangs from stopping the requests without keys, which any master can
// serve. If a connection with such a request stays silent, later ones go to the next master, and so do the
// pending reads. A write that has been sent stays, because it may still run.
type keylessWatch struct {
	u        *upstream
	patience time.Duration // doubles with each move, so that a read also ends when all masters are slow
}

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
		case u.closed || u.queue.len() == 0 || next == nil:
		case wasIdle, u.queue.answered != answered, u.scriptWatch != nil && u.scriptWatch.busyAddr != "":
			w.start()
		default:
			if v.reachableShard() == u.shard {
				v.standIn = next
			}
			w.moveReads(u.set.to(v.reachableShard()).master)
		}
	})
}

// moveReads passes on the requests of the clients that wait for nothing but reads without keys.
func (w keylessWatch) moveReads(to *upstream) {
	type request struct {
		entry entry
		frame []byte
	}
	movable := map[*client][]request{}
	w.u.queue.each(func(e *entry, frame []byte, _ bool) {
		plainRead := e.kind == kindRead && e.extra == nil && e.large == nil
		if c := e.client; c != nil && c.current == w.u && (plainRead || e.kind == kindLocalReply) {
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
