package backend

import (
	"sync/atomic"
	"time"

	"holdfast/backend/dense"
	"holdfast/backend/internal/engine"
	"holdfast/backend/internal/format/aof"
	"holdfast/backend/internal/group/identity"
	"holdfast/backend/internal/health"
	"holdfast/backend/internal/repl/ackgate"
	"holdfast/backend/netio"
	"holdfast/backend/protocol"
	"holdfast/backend/resp"
)

// A write is confirmed once enough replicas have acknowledged it. Until then, every reply that reveals
// the write waits in session.pending. When more writes are confirmed, onAckProgress makes every event
// loop send the replies that waited for them.

// maxPending limits the bytes of one client's replies that wait for replicas to acknowledge writes.
// Above this limit, the node stops reading that client's requests.
const maxPending = 8 << 20

// ackGate delays replies until the changes that they expose are confirmed: acknowledged by enough replicas
// and, with appendfsync always or without holders, in the append-only file. Its atomic fields need no lock.
type ackGate struct {
	stats      ackgate.WaitStats
	waiting    atomic.Int64  // number of clients whose replies are being delayed
	releasing  atomic.Bool   // a call of releasePending has been posted to the event loops
	announcing atomic.Bool   // a call of announceNow, which tells the replicas the confirmed offset, is scheduled
	masterDisk atomic.Bool   // true if this master has told its replicas that a write is confirmed only once it is on the master's disk too
	readable   atomic.Uint64 // replication offset up to which this node may show data to readers while it is not a master
	dropping   atomic.Int32  // number of event loops that have yet to close or fail their waiting clients (see abandon)

	lease lease
	syncs health.SyncWatch // guarded by the engine lock

	readTime ackgate.ReadTime

	*engine.State
	durable  *aof.DurableOffset
	identity *identity.Identity
	ports    *ports

	holdersChange func() // called with the engine lock held, before the holders are announced

	forcesSyncs   func() bool // see persist.AOF.ForcesSyncs
	reliesOnSyncs func() bool // see persist.AOF.ReliesOnSyncs
}

// hold queues the encoded replies in b until enough replicas have acknowledged the replication stream
// up to the given offset. The last parameter is the number of replies in b. Queued replies are always
// sent in order.
func (s *session) hold(b []byte, offset uint64, replies int) {
	if s.pending.Empty() {
		loopState(s.conn.Loop()).addWaiting(s)
	}
	offset = s.pending.Add(b, offset, replies)
	if s.pending.Len() > maxPending {
		s.conn.Pause()
	}
	if offset <= s.node.gate.confirmed() {
		// The write was confirmed after the caller decided to delay the reply. This client may have
		// missed that notification, so repeat it.
		s.node.gate.onAckProgress()
	}
}

// release sends the queued replies whose replication offset is at most the given confirmed offset. If
// the client is a proxy, it is first told which replicas have acknowledged the writes.
func (s *session) release(confirmed uint64) {
	out, batches := s.pending.Ready(confirmed, s.node.gate.isProven)
	if batches == 0 {
		return
	}
	if s.native && !s.subscribed.Load() {
		s.conn.SetBuf(s.node.appendAcknowledgements(s.conn.Buf()))
	}
	if len(out) > uncopiedReply {
		s.conn.Forward(nil, out)
	} else {
		s.conn.Write(out)
	}
	s.node.gate.stats.Released(&s.pending, batches)
	s.shiftPending(batches)
}

// expirePending replaces the replies that were queued before the given time with an error.
func (s *session) expirePending(before time.Time, text string) {
	for !s.pending.Empty() {
		_, _, replies, since := s.pending.First()
		if !since.Before(before) {
			return
		}
		s.node.gate.stats.TimedOut(replies, time.Since(since))
		s.failFirst(text)
	}
}

// failPending replaces the queued replies with the given error text if one of them waits for more than offset. Replies
// are sent in order, so the earlier ones fail too.
func (s *session) failPending(offset uint64, text string) {
	for s.pending.WaitsFor() > offset {
		s.failFirst(text)
	}
}

// failFirst replaces each reply in the oldest batch of delayed replies with an error. A proxy gets a
// special status message instead. The proxy may retry a failed read, so it must not confuse this
// failure with an error that a script returned.
func (s *session) failFirst(text string) {
	if s.cursors.carriesMessages() { // its messages may be neither sent nor left out; the proxy resumes on a new connection
		s.pending.Drop()
		s.conn.Close()
		return
	}
	out, _, replies, _ := s.pending.First()
	if replies == 0 { // the batch holds only pub/sub messages, so send it unchanged
		s.conn.Write(out)
	}
	var b []byte
	for range replies {
		if s.native {
			b = protocol.AppendUnconfirmed(b, text)
		} else {
			b = resp.AppendError(b, text)
		}
	}
	s.conn.Write(b)
	s.reported = protocol.Position{} // report the replication position to the proxy again: the last report may have been in the dropped batch
	s.shiftPending(1)
}

// shiftPending removes the given number of reply batches from the head of the pending queue. Resuming
// reads or closing the connection is deferred to a later task, because the event loop is iterating
// over its clients.
func (s *session) shiftPending(batches int) {
	s.pending.Shift(batches)
	switch {
	case s.closeWhenSent && s.pending.Empty():
		s.conn.Loop().Post(s.conn.CloseAfterWrite)
	case s.pending.Len() <= maxPending/2 && s.conn.Paused():
		s.conn.Loop().Post(s.resume)
	}
}

// perLoop is the node's state for one event loop.
type perLoop struct {
	waiting []*session // clients with pending replies, in the order in which they began to wait
	timer   *netio.Timer
	recount []*session // clients whose memory use is recounted at the end of the event loop iteration

	published bool // true if a command in this event loop iteration has appended to the replication stream
}

func loopState(l *netio.Loop) *perLoop {
	if l.Local == nil {
		l.Local = new(perLoop)
	}
	return l.Local.(*perLoop)
}

// endTurn runs at the end of an event loop iteration. It sends the writes executed during the
// iteration to the replicas in one batch.
func (p *perLoop) endTurn(n *Node, l *netio.Loop) {
	if p.published {
		p.published = false
		n.Feeds.Flush()
	}
	if len(p.waiting) > 0 {
		n.gate.releaseWritten(l)
	}
	n.clients.recount(p)
}

// releaseWritten writes the append-only file if replies wait for that, and sends those of loop l. A master that
// acknowledges writes alone without a sync thus wakes no other thread for a write.
func (g *ackGate) releaseWritten(l *netio.Loop) {
	log := g.durable.Awaited()
	if log == nil {
		return
	}
	before := log.Pos()
	g.durable.CatchUp()
	g.releasePending(l)
	if log.Pos() > before {
		g.onAckProgress() // other loops may wait for the same bytes
	}
}

func (p *perLoop) addWaiting(s *session) {
	p.waiting = append(p.waiting, s)
	s.node.gate.waiting.Add(1)
	if p.timer == nil {
		p.startTimer(&s.node.gate, s.conn.Loop())
	}
}

// startTimer checks the delayed replies of loop l every 100 ms, until none are left. Each check sends
// the replies whose writes are confirmed, and fails those older than write-acks-timeout.
func (p *perLoop) startTimer(g *ackGate, l *netio.Loop) {
	p.timer = l.After(100*time.Millisecond, func() {
		p.timer = nil
		g.releasePending(l)
		g.expirePending(p)
		if len(p.waiting) > 0 {
			p.startTimer(g, l)
		}
	})
}

// expirePending enforces write-acks-timeout on the clients of a loop.
func (g *ackGate) expirePending(p *perLoop) {
	cfg := g.Config()
	limit := ackgate.Patience(cfg.WriteAcksTimeout, cfg.BusyCommandLimit, g.Confirm.SinceReading())
	if limit <= 0 {
		return
	}
	text := "NOACKS not confirmed by enough replicas within " + limit.String() + "; the outcome of a write is unknown"
	before := time.Now().Add(-limit)
	p.each(func(s *session) { s.expirePending(before, text) })
}

// releasePending sends the clients of event loop l their delayed replies, as far as enough replicas
// have acknowledged the writes. It must run on l.
func (g *ackGate) releasePending(l *netio.Loop) {
	confirmed := g.confirmed()
	loopState(l).each(func(s *session) { s.release(confirmed) })
}

// each calls f with every client that has pending replies, and removes those that have none left.
// f must not run requests, because these may add clients to the list.
func (p *perLoop) each(f func(*session)) {
	left := p.waiting[:0]
	for _, s := range p.waiting {
		if !s.conn.Closed() {
			if f(s); !s.pending.Empty() {
				left = append(left, s)
				continue
			}
		}
		s.node.gate.waiting.Add(-1)
	}
	clear(p.waiting[len(left):])
	p.waiting = left
	if len(left) == 0 {
		p.waiting = dense.Reuse(left)
	}
}

// onAckProgress is called when more writes may have reached enough replicas or the disk. It posts a
// task to every event loop to send the replies that waited for those writes, unless that task is
// already posted.
func (g *ackGate) onAckProgress() {
	if g.Confirm.NeedsAnnouncement() || g.masterDisk.Load() {
		g.announceSoon()
	}
	if g.waiting.Load() == 0 || g.releasing.Swap(true) {
		return
	}
	for _, l := range g.ports.server.Loops() {
		l.Post(func() {
			g.releasing.Store(false)
			g.releasePending(l)
		})
	}
}

// DropPending disconnects all clients with delayed replies, because the writes that they wait for can
// no longer be confirmed. Until every event loop has done so, g.confirmed() returns 0. Otherwise an
// offset in the new replication history could release a reply that waits for the same offset in the
// old history.
func (g *ackGate) DropPending() {
	g.abandon(func(s *session) {
		s.pending.Drop()
		s.conn.Close()
	})
}

// abandon calls f with every client that has delayed replies, on its event loop. No delayed reply is sent until
// all loops have done so.
func (g *ackGate) abandon(f func(*session)) {
	loops := g.ports.server.Loops()
	g.dropping.Add(int32(len(loops)))
	for _, l := range loops {
		l.Post(func() {
			loopState(l).each(f)
			if g.dropping.Add(-1) == 0 {
				g.onAckProgress()
			}
		})
	}
}

// failUnsynced handles err, a failure to write the append-only file. Clients whose replies were
// waiting for that file to reach the disk get NOACKS instead. Their writes stay in memory and reach the replicas,
// and clients would take MISCONF for a refusal.
func (g *ackGate) failUnsynced(err error) {
	synced := g.durable.Releasable()
	g.abandon(func(s *session) { s.failPending(synced, unsyncedText(err)) })
}

func unsyncedText(err error) string {
	return "NOACKS not confirmed by the append-only file (" + err.Error() + "); the outcome of a write is unknown"
}
