package engine

import (
	"bytes"
	"iter"
	"net"
	"slices"
	"strings"

	"holdfast/backend/command"
	"holdfast/backend/netio"
	"holdfast/proxy/internal/catalog"
	"holdfast/proxy/internal/freshness"
	"holdfast/proxy/internal/link"
	"holdfast/proxy/internal/multi"
	"holdfast/proxy/internal/reload"
	"holdfast/proxy/internal/subscriber"
)

func (c *client) state(own netio.Shared) *reload.Client {
	now, key := c.loop.engine.clock.now(), c.queues.key
	s := &reload.Client{
		ID: c.id, Key: key.state(c.loop.engine),
		Authenticated: c.access.authenticated, Options: c.Options, Totals: c.totals,
		Ages: reload.NewAges(now-c.connectedAt, now-c.lastActive), Seen: *c.reads.token(c.loop.anyShard()), Unread: own.Unread, Unsent: own.Unsent,
		Watching: c.tx.watching(), WatchLost: c.tx.watched == multi.Lost, WatchedKeys: c.tx.watchedKeys, Slots: c.router.state(), WriteTerms: c.wait.state(),
		UserGeneration: uint64(c.generation), Guard: c.tx.guard.Clone(),
	}
	if c.lastCommand != nil {
		s.LastCommand = c.lastCommand.Full
	}
	if c.tx.inMulti {
		s.Transaction = &reload.Transaction{
			CheckedByMaster: c.tx.checkedByMaster, Aborted: c.tx.aborted, Writes: c.tx.writes, HasOwnError: c.tx.hasOwnError,
			Publishes: c.tx.publishes, Stores: c.tx.stores, Administers: c.tx.administers,
			Commands: c.tx.commands, Bytes: c.tx.bytes, Frames: slices.Clone(c.tx.frames), FrameCount: c.tx.frameCount,
		}
	}
	s.SharedSubscriptions = c.shared.topics().Names()
	return s
}

func (nq *nodeQueue) state() *reload.NodeQueue {
	s := &reload.NodeQueue{Kept: nq.owner != nil && nq.owner.dedicated == nq, SingleUse: nq.singleUse, Subscriptions: nq.mirror.save()}
	s.AsProxy = nq.owner != nil && nq.set != nq.owner.queues
	nq.restorer.Save(s, nq.shard.isGroup())
	if nq.fifo.inFlight() > 0 {
		e := nq.fifo.peek()
		s.Blocked = &reload.Blocked{Request: slices.Clone(nq.fifo.firstFrame()), Waited: reload.NewWaited(nq.loop.engine.clock.now() - e.extra.issuedAt), NoReply: e.noReply}
		if e.cmd != nil {
			e.cmd.Keys(argumentsOf(s.Blocked.Request), func(i int, _ command.KeyFlags) { s.Blocked.KeyAt = i })
		}
	}
	return s
}

func sortedNames(set iter.Seq[string]) (names [][]byte) {
	for _, name := range slices.Sorted(set) {
		names = append(names, []byte(name))
	}
	return names
}

func (qc *queueConn) state(shared netio.Shared) *reload.Connection {
	s := &reload.Connection{
		Addr: qc.addr, Native: qc.native, Hello: qc.hello, ClientID: qc.clientID, Position: qc.position,
		Answered: qc.nodeQueue.fifo.answered, Unread: shared.Unread, Granted: true, ProxySession: qc.proxySession,
	}
	if !qc.uncounted {
		s.Received = qc.received
	}
	if qc.link.Save(s); qc.receipt != nil {
		qc.receipt.shared = true
	}
	return s
}

// adopt creates a client for a connection received from the previous process. The last argument holds
// the client's dedicated connection to the master, if it has one.
func (eng *Engine) adopt(nc *netio.Conn, s *reload.Client, own []net.Conn) netio.Session {
	l := eng.loopOf(nc.Loop())
	c := l.adoptSession(nc, s, l.stripeOf(s.ID))
	c.shared = c.shared.orNew(c).restore(s.SharedSubscriptions) // only earlier releases fill this field
	if c.shared.needsItsConnection() {
		c.closeSoon()
	}
	if s.NodeQueue != nil {
		c.adoptQueue(s.NodeQueue, own)
	}
	eng.closeMovedSubscriber(c)
	return c
}

// adoptSession creates a client from the state sent by the previous process. The caller restores the client's
// subscriptions and dedicated node queue.
func (l *loop) adoptSession(nc *netio.Conn, s *reload.Client, stripe int) *client {
	eng, now := l.engine, l.engine.clock.now()
	c := newClient(l, nc, now-s.Connected())
	c.lastActive, c.totals, c.metered.counted = now-s.Idle(), s.Totals, s.Totals
	if !eng.reload.otherData {
		c.reads.observe(l.anyShard(), s.Seen)
	}
	c.wait.restore(s.WriteTerms)
	c.session = session{id: s.ID, Options: s.Options}
	c.lastCommand = command.Named(s.LastCommand)
	c.access.authenticated, c.requests.Unauthenticated = s.Authenticated, !s.Authenticated
	eng.inheritGrant(nc, s)
	eng.protectInherited(nc, s)
	c.moveTo(c.loop.queueSetFor(eng.keyOf(s.Key, stripe)))
	c.queues.checkEnded()
	if !eng.reload.otherData {
		c.queues.adoptGeneration(c, generation(s.UserGeneration))
	}
	c.tx.restore(s, c)
	c.router.restore(s.Slots)
	c.wait.watchMasters()
	eng.clients.Add(1)
	l.clients.Put(c.id, c)
	eng.floating.Add(nc)
	return c
}

func (t *transaction) restore(s *reload.Client, c *client) {
	if m := s.Transaction; m != nil {
		*t = transaction{
			inMulti: true, checkedByMaster: m.CheckedByMaster, aborted: m.Aborted, writes: m.Writes, hasOwnError: m.HasOwnError,
			publishes: m.Publishes, stores: m.Stores, administers: m.Administers,
			commands: m.Commands, bytes: m.Bytes, frames: m.Frames, frameCount: m.FrameCount, keys: freshness.AnyKey,
		}
	}
	t.client, t.watchedKeys, t.guard = c, s.WatchedKeys, s.Guard
	if t.watched.Answer(s.Watching); s.WatchLost {
		t.watched.Lose()
	}
}

// adoptQueue restores the client's private connection to the master, which the previous proxy process has handed over.
// The last argument holds the socket, or is empty if none was transferred.
func (c *client) adoptQueue(s *reload.NodeQueue, own []net.Conn) {
	l := c.loop
	if subs := s.Subscriptions; l.cluster != nil && subs != nil {
		if subs.HasTracker {
			newTracker(c).adopt(s)
		}
		if !subs.IsEmpty() || s.Blocked == nil && !c.tx.watching() {
			reload.CloseConns(own)
			c.adoptListener(s)
			return
		}
		s.Subscriptions = nil // the connection is kept for its WATCH or blocking command
	}
	pool := c.queues.to(l.shardOf(s))
	if s.AsProxy {
		pool = pool.shard.ownPool()
	}
	nq := pool.newDedicated(c)
	nq.singleUse = s.SingleUse
	// The previous proxy process relays TLS connections over Unix sockets, and cannot exit while one is open. So do not
	// keep such a connection for reuse, nor a link of another owner, about which a limited proxy may not ask, nor one
	// outside the proxy's session. The exception is a client that came in a clientBatch (marked by a negative key.stripe),
	// whose password may no longer be valid for a new connection.
	foreign := s.Connection != nil && s.Connection.Link != "" && !strings.HasSuffix(s.Connection.Link, l.engine.own.LinkOwner())
	unnamed := !s.AsProxy && l.engine.lacksSession(s.Connection, nq.set.key.proxySession)
	if len(own) > 0 && (foreign || unnamed || own[0].LocalAddr().Network() == "unix") && nq.set.key.stripe >= 0 {
		nq.singleUse = true
	}
	if s.Kept {
		c.dedicated = nq
	}
	if subs := s.Subscriptions; subs != nil {
		nq.takesMessages().adopt(subs)
		c.noteMonitor(subs.Monitoring)
	}
	if s.Connection == nil || len(own) == 0 {
		nq.reconnect(s)
		return
	}
	if l.engine.lacksTLS(own[0]) || nq.set.lacksGrant(s.Connection) || unnamed && nq.set.key.proxySession != "" {
		_ = own[0].(interface{ CloseRead() error }).CloseRead() // the node queue finds it broken, and sends a blocked request again
	}
	c.suspend()
	nq.arriving = true
	m := &netio.Moved{Conn: own[0], Unread: s.Connection.Unread, Dialled: true, Unacknowledged: l.engine.cfg.TCPUserTimeout, Session: func(nc *netio.Conn) netio.Session {
		c.proceed()
		nq.arriving = false
		if nq.closed { // the client has disconnected
			return nil
		}
		defer nq.followMaster() // the master may have changed during the handover between processes
		defer nq.askForCursors(s)
		return nq.adoptConn(nc, s)
	}}
	if err := l.io.Adopt(m); err != nil {
		c.proceed()
		nq.arriving = false
		own[0].Close()
		nq.reconnect(s)
	}
}

// lacksTLS reports whether a link from the previous process is plain, although this process allows no such link.
// One with TLS arrives as the Unix socket of a relay.
func (eng *Engine) lacksTLS(link net.Conn) bool {
	_, plain := link.(*net.TCPConn)
	return plain && eng.cfg.TLS.GroupCA != "" && !eng.cfg.TLS.GroupOptional
}

// reconnect arranges for a node queue that was handed over without a connection to connect again and restore its
// subscriptions.
func (nq *nodeQueue) reconnect(s *reload.NodeQueue) {
	nq.interruptWatch()
	group := "?" // unknown, so the subscribers are closed if the master turns out to be in a group
	if nq.loop.engine.reload.otherData {
		group = ""
	}
	nq.loseSubscriptions(subscriber.Master{}, link.Dropped)
	nq.restorer.Adopt(s, group)
	nq.settleSoon()
}

func (nq *nodeQueue) adoptConn(nc *netio.Conn, s *reload.NodeQueue) netio.Session {
	from := s.Connection
	qc := &queueConn{
		nodeQueue: nq, shard: nq.shard, nc: nc, addr: from.Addr, node: nq.loop.nodeAt(from.Addr), open: true, openedAt: nq.loop.engine.clock.now(),
		native: from.Native, clientID: from.ClientID, position: from.Position,
		link: link.Open(from.Link, from.Window, from.UnchangedAt), received: from.Received,
		uncounted: from.Received == 0 || nc.LocalAddr().Network() == "unix", // the end of a relay could overtake a bundle
	}
	if qc.native {
		qc.learnNode(from.Hello)
		nq.loop.engine.leases.AddLink(from.Link)
		qc.noteSession(from.ProxySession)
	}
	qc.startRoleCheck()
	nq.restorer.Adopt(s, qc.hello.Group)
	nq.conn, nq.fifo.answered, qc.receipt = qc, from.Answered, newReceipt(qc)
	nq.loop.receipts.noteAnswered(qc.receipt, from.Answered, 0)
	qc.startKeepAlive()
	if s.Blocked != nil {
		nq.adoptBlocked(s.Blocked)
	}
	return qc
}

// adoptBlocked makes the node queue wait for the reply to a request that another process has sent.
func (nq *nodeQueue) adoptBlocked(b *reload.Blocked) {
	c, l := nq.owner, nq.loop
	request, marked := bytes.CutPrefix(b.Request, markRequest)
	args, _, err := l.parser.Next(request)
	if err != nil || len(args) == 0 {
		return
	}
	cmd := catalog.Blocked(args, b.KeyAt)
	e := entry{client: c, cmd: cmd, repliesLeft: 1, kind: kindBlocking, keys: nq.pool.keysOf(cmd, args), noReply: b.NoReply}
	e.extra = &extra{issuedAt: l.engine.clock.now() - b.Waited.MS()}
	if marked { // the request is a WAIT preceded by an earlier release's PUBLISH, which the node has already answered
		e.extra.replies, e.extra.lastOnly = 2, true
	}
	l.parser.Release(request)
	c.current, c.pending = nq, c.pending+1
	nq.fifo.push(e, b.Request)
	nq.fifo.markSent(1)
	c.reads.noteWaitingMove(nq.shard, mayMoveElements(cmd))
}
