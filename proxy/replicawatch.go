package proxy

import (
	"time"

	"holdfast/backend/command"
)

// replicaWatch keeps one loop's reads away from replicas that do not serve them. New reads follow the
// poller's judgement. Reads in flight move to the master when their connection has delivered nothing for
// stallChecks checks in a row, except for a read that the replica is busy with: it would stop the master,
// and all writes, for just as long.
type replicaWatch struct {
	loop     *loop
	armed    bool   // a check is scheduled
	wantedAt uint32 // when the poller was last told of reads, coarse
}

const (
	// Counting checks in place of time keeps a proxy that was paused itself from blaming its replicas.
	stallCheck  = 200 * time.Millisecond
	stallChecks = 3

	wantEvery        = 1000 // ms
	standingValidFor = 1500 // ms; an idle proxy polls less often than that
)

// admits reports whether a replica may get a new read. As a last resort, when the master cannot take the
// read, a slow replica may.
func (w *replicaWatch) admits(u *upstream, lastResort bool) bool {
	switch w.standingOf(u.node) {
	case sound:
		return u.conn.progress.idleChecks < stallChecks
	case slow:
		return lastResort
	case unchecked:
		return lastResort && u.set.master.isDown()
	}
	return false
}

// standingOf returns a replica's standing, and keeps the poller polling.
func (w *replicaWatch) standingOf(n *node) standing {
	p := w.loop.proxy
	now := p.clock.coarse()
	if now-w.wantedAt > wantEvery || w.wantedAt == 0 {
		w.wantedAt = now
		trySend(p.readsWanted, struct{}{})
	}
	if now-n.checkedAt > standingValidFor && n.standing <= slow {
		return unchecked
	}
	return n.standing
}

// trySend sends v unless the channel is full.
func trySend[T any](to chan<- T, v T) {
	select {
	case to <- v:
	default:
	}
}

// arm schedules a check. It is called whenever something is sent to a replica.
func (w *replicaWatch) arm() {
	if !w.armed {
		w.armed = true
		w.loop.io.After(stallCheck, w.check)
	}
}

// progress is what the watch knows of one connection.
type progress struct {
	idle       bool // it owed a reply at the last check, and nothing has arrived since
	idleChecks int
}

func (w *replicaWatch) check() {
	w.armed = false
	for _, s := range w.loop.upstreamSets {
		if s.keepsDownReplica {
			s.follow(w.loop.topology)
		}
		for _, u := range s.replicas {
			if uc := u.conn; uc != nil && (!uc.open || u.queue.len() > 0) {
				w.checkConn(u, &uc.progress)
				w.arm()
			}
		}
	}
}

func (w *replicaWatch) checkConn(u *upstream, p *progress) {
	if p.idle {
		p.idleChecks++
	}
	p.idle = true
	if p.idleChecks < stallChecks {
		return
	}
	if busy := u.longReader(); busy != nil {
		u.moveOthersToMaster(busy)
		return
	}
	u.node.standing = silent
	trySend(w.loop.proxy.readsStalled, u.node.addr)
	u.conn.fail(u.node.addr + " does not answer")
}

// returnTo connects to a replica that has recovered. A session stays with the replica that it used last,
// so all sessions choose again once the connections have had time to open.
func (w *replicaWatch) returnTo(n *node) {
	for _, s := range w.loop.upstreamSets {
		for _, u := range s.replicas {
			if u.node == n && u.triedAddr != "" && s.sessions > 0 {
				u.dial()
			}
		}
	}
	w.loop.io.After(stallCheck, func() {
		for _, c := range w.loop.clients {
			c.lastReplica = 0
		}
	})
}

// longReader returns the client whose read the replica has been executing for long, or nil. A plain Redis
// does not report that, so the first command that can take long counts as that read.
func (u *upstream) longReader() (busy *client) {
	uc, number := u.conn, u.queue.answered
	if uc == nil || uc.native && !u.node.executesLong {
		return nil
	}
	u.queue.each(func(e *entry, _ []byte, sent bool) {
		if !sent || e.kind == kindLocalReply || busy != nil {
			return
		}
		number += e.requests()
		if number == uc.longRequest || !uc.native && e.cmd != nil && e.cmd.Cats&command.CatSlow != 0 {
			busy = e.client
		}
	})
	return busy
}

// moveOthersToMaster sends the reads of all clients but one to the master. The replica's replies to them
// will be dropped. A client with a refused read stays too: its later reads would overtake that one.
func (u *upstream) moveOthersToMaster(stays *client) {
	to, refused := u.set.master, u.conn.toResend
	u.queue.each(func(e *entry, frame []byte, _ bool) {
		if e.client == nil || e.client == stays || refused != nil && refused.hasClient(e.client) {
			return
		}
		e.client.current = to
		to.push(*e, frame)
		e.client = nil
		if e.extra != nil {
			e.extra = new(extra) // its callbacks run at the master's reply
		}
	})
}
