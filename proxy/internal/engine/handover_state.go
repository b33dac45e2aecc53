package engine

import (
	"bytes"
	"maps"
	"net"
	"slices"

	"holdfast/backend/command"
	"holdfast/backend/netio"
	"holdfast/proxy/internal/catalog"
	"holdfast/proxy/internal/freshness"
	"holdfast/proxy/internal/nodeconn"
	"holdfast/proxy/internal/reload"
)

func (k sessionKey) state(eng *Engine) reload.Key {
	return reload.Key{Proto: k.proto, DB: k.db, User: []byte(k.cred.User), Password: []byte(k.cred.Pass), LogsIn: k.cred.Login, IsProxysUser: k.cred == eng.own && k.cred.Login}
}

func (eng *Engine) keyOf(s reload.Key, stripe int) sessionKey {
	cred := nodeconn.Credentials{User: string(s.User), Pass: string(s.Password), Login: s.LogsIn}
	if s.IsProxysUser {
		cred = eng.own
	}
	return sessionKey{proto: s.Proto, db: s.DB, cred: cred, stripe: stripe}
}

func (c *client) state(own netio.Shared) *reload.Client {
	now, key := c.loop.engine.clock.now(), c.upstreams.key
	s := &reload.Client{
		ID: c.id, Key: key.state(c.loop.engine),
		Authenticated: c.access.authenticated, Name: c.name, LibName: c.libName, LibVersion: c.libVersion,
		RepliesOff: c.repliesOff, SkipReplies: c.skipReplies, NoEvict: c.noEvict,
		ConnectedMS: now - c.connectedAt, IdleMS: now - c.lastActive, Seen: *c.reads.token(c.loop.anyShard()), Unread: own.Unread, Unsent: own.Unsent,
		Watching: c.tx.watching, WatchLost: c.tx.watchLost, WatchedKeys: c.tx.watchedKeys, Slots: c.router.state(), WriteTerms: c.wait.state(),
		UserGeneration: uint64(c.generation),
	}
	if c.lastCommand != nil {
		s.LastCommand = c.lastCommand.Full
	}
	if c.tx.inMulti {
		s.Transaction = &reload.Transaction{
			CheckedByMaster: c.tx.checkedByMaster, Aborted: c.tx.aborted, Writes: c.tx.writes,
			Commands: c.tx.commands, Bytes: c.tx.bytes, Frames: slices.Clone(c.tx.frames), FrameCount: c.tx.frameCount,
		}
	}
	if c.shared != nil {
		for kind, names := range c.shared.names {
			s.SharedSubscriptions[kind] = sortedNames(names)
		}
	}
	return s
}

func (u *upstream) state() *reload.Upstream {
	s := &reload.Upstream{Kept: u.owner != nil && u.owner.dedicated == u, SingleUse: u.singleUse, Bookmark: u.bookmarkState()}
	s.AsProxy = u.owner != nil && u.set != u.owner.upstreams
	s.BrokeAddr, s.BrokeRunID, s.BrokeEpoch = u.brokeDuring.addr, u.brokeDuring.runID, u.brokeDuring.epoch
	if subs := u.subscriptions; subs != nil {
		s.Subscriptions = &reload.Subscriptions{Monitoring: subs.monitoring, NoTouch: subs.noTouch, Tracking: subs.tracking, TracksAll: subs.tracksAll, Caching: subs.caching, FlushOwed: subs.flushOwed}
		for kind, names := range subs.sets {
			s.Subscriptions.Names[kind] = sortedNames(names)
		}
	}
	if u.queue.inFlight() > 0 {
		e := u.queue.peek()
		s.Blocked = &reload.Blocked{Request: slices.Clone(u.queue.firstFrame()), WaitedMS: u.loop.engine.clock.now() - e.extra.issuedAt, NoReply: e.noReply}
		if e.cmd != nil {
			e.cmd.Keys(argumentsOf(s.Blocked.Request), func(i int, _ command.KeyFlags) { s.Blocked.KeyAt = i })
		}
	}
	return s
}

func sortedNames[V any](set map[string]V) (names [][]byte) {
	for _, name := range slices.Sorted(maps.Keys(set)) {
		names = append(names, []byte(name))
	}
	return names
}

func (uc *upstreamConn) state(shared netio.Shared) *reload.Connection {
	s := &reload.Connection{
		Addr: uc.addr, Native: uc.native, Hello: uc.hello, ClientID: uc.clientID, Position: uc.position,
		Answered: uc.upstream.queue.answered, Window: uc.window, UnchangedAt: uc.unchangedAt, Unread: shared.Unread,
	}
	if uc.numbersRequests {
		s.Link = uc.id
	}
	return s
}

// adopt creates a client for a connection received from the previous process. The last argument holds
// the client's dedicated connection to the master, if it has one.
func (eng *Engine) adopt(nc *netio.Conn, s *reload.Client, own []net.Conn) netio.Session {
	l := eng.loopOf(nc)
	c := l.adoptSession(nc, s, l.stripeOf(s.ID))
	c.shared = c.shared.orNew(c).restore(s.SharedSubscriptions) // only earlier releases fill this field
	if c.shared.needsItsConnection() {
		c.leaving = true
		l.wake(c)
	}
	if s.Upstream != nil {
		c.adoptUpstream(s.Upstream, own)
	}
	return c
}

// adoptSession creates a client from the state sent by the previous process. The caller restores the
// client's subscriptions and dedicated upstream.
func (l *loop) adoptSession(nc *netio.Conn, s *reload.Client, stripe int) *client {
	eng, now := l.engine, l.engine.clock.now()
	c := newClient(l, nc, now-s.ConnectedMS)
	c.lastActive = now - s.IdleMS
	if !eng.reload.otherData {
		c.reads.observe(l.anyShard(), s.Seen)
	}
	c.wait.restore(s.WriteTerms)
	c.session = session{
		id: s.ID, name: s.Name, libName: s.LibName, libVersion: s.LibVersion,
		repliesOff: s.RepliesOff, skipReplies: s.SkipReplies, noEvict: s.NoEvict,
	}
	c.lastCommand = command.Named(s.LastCommand)
	c.access.authenticated, c.requests.Unauthenticated = s.Authenticated, !s.Authenticated
	c.moveTo(c.loop.upstreamsFor(eng.keyOf(s.Key, stripe)))
	if !eng.reload.otherData {
		c.upstreams.adoptGeneration(c, generation(s.UserGeneration))
	}
	c.tx.restore(s, c)
	c.router.restore(s.Slots)
	c.wait.watchMasters()
	eng.clients.Add(1)
	l.clients[c.id] = c
	return c
}

func (t *transaction) restore(s *reload.Client, c *client) {
	if m := s.Transaction; m != nil {
		*t = transaction{
			inMulti: true, checkedByMaster: m.CheckedByMaster, aborted: m.Aborted, writes: m.Writes,
			commands: m.Commands, bytes: m.Bytes, frames: m.Frames, frameCount: m.FrameCount, keys: freshness.AnyKey,
		}
	}
	t.client, t.watching, t.watchLost, t.watchedKeys = c, s.Watching, s.WatchLost, s.WatchedKeys
}

// adoptUpstream restores the client's private connection to the master, which the previous proxy
// process has handed over. The last argument holds the socket, or is empty if none was transferred.
func (c *client) adoptUpstream(s *reload.Upstream, own []net.Conn) {
	l := c.loop
	if subs := s.Subscriptions; l.cluster != nil && subs != nil {
		if subs.HasTracker {
			newTracker(c).adopt(s)
		}
		if !subs.IsEmpty() || s.Blocked == nil && !c.tx.watching {
			reload.CloseConns(own)
			l.cluster.listeners.adoptListener(c, s)
			return
		}
		s.Subscriptions = nil // the connection is kept for its WATCH or blocking command
	}
	pool := c.upstreams.to(l.shardOf(s))
	if s.AsProxy {
		pool = pool.shard.ownPool()
	}
	u := pool.newDedicated(c)
	u.singleUse = s.SingleUse
	// The previous proxy process relays TLS connections over Unix sockets, and cannot exit while one
	// is open. So do not keep such a connection for reuse. The exception is a client from the last
	// batch of the handover (marked by a negative key.stripe), whose password may no longer be valid
	// for a new connection.
	if len(own) > 0 && own[0].LocalAddr().Network() == "unix" && u.set.key.stripe >= 0 {
		u.singleUse = true
	}
	if s.Kept {
		c.dedicated = u
	}
	if subs := s.Subscriptions; subs != nil {
		u.takesMessages()
		u.subscriptions.monitoring, u.subscriptions.noTouch, u.subscriptions.tracking = subs.Monitoring, subs.NoTouch, subs.Tracking
		u.subscriptions.tracksAll, u.subscriptions.caching, u.subscriptions.cachingSent = subs.TracksAll, subs.Caching, subs.Caching
		u.subscriptions.flushOwed = subs.FlushOwed
		for kind, names := range subs.Names {
			for _, name := range names {
				u.subscriptions.change(subKind(kind), true, string(name))
			}
		}
		c.noteMonitor(subs.Monitoring)
	}
	if s.Connection == nil || len(own) == 0 {
		u.reconnect(s)
		return
	}
	if l.engine.lacksTLS(own[0]) {
		_ = own[0].(*net.TCPConn).CloseRead() // the upstream finds it broken, and sends a blocked request again
	}
	c.suspend()
	u.arriving = true
	m := &netio.Moved{Conn: own[0], Unread: s.Connection.Unread, Dialled: true, Session: func(nc *netio.Conn) netio.Session {
		c.proceed()
		u.arriving = false
		if u.closed { // the client has disconnected
			return nil
		}
		defer u.followMaster() // the master may have changed during the handover between processes
		defer u.askForCursors(s)
		return u.adoptConn(nc, s)
	}}
	if err := l.io.Adopt(m); err != nil {
		c.proceed()
		u.arriving = false
		own[0].Close()
		u.reconnect(s)
	}
}

// lacksTLS reports whether a link from the previous process is plain, although this process allows no such link.
// One with TLS arrives as the Unix socket of a relay.
func (eng *Engine) lacksTLS(link net.Conn) bool {
	_, plain := link.(*net.TCPConn)
	return plain && eng.cfg.TLS.GroupCA != "" && !eng.cfg.TLS.GroupOptional
}

// reconnect arranges for an upstream that was handed over without a connection to connect again and
// restore its subscriptions.
func (u *upstream) reconnect(s *reload.Upstream) {
	if u.owner != nil {
		u.owner.tx.loseWatch()
	}
	u.adoptBookmark(s.Bookmark, nil)
	u.subscriptionsLost = u.subscriptions != nil || u.broadcast != nil
	u.brokeDuring = masterTerm{addr: s.BrokeAddr, runID: s.BrokeRunID, epoch: s.BrokeEpoch}
	if u.subscriptions != nil {
		u.flushTimer = u.loop.io.After(u.loop.engine.cfg.HoldTimeout, u.flushCache)
	}
	u.settleSoon()
}

func (u *upstream) adoptConn(nc *netio.Conn, s *reload.Upstream) netio.Session {
	from := s.Connection
	uc := &upstreamConn{
		upstream: u, shard: u.shard, nc: nc, addr: from.Addr, node: u.loop.nodeAt(from.Addr), open: true, openedAt: u.loop.engine.clock.now(),
		native: from.Native, clientID: from.ClientID, position: from.Position,
		numbersRequests: from.Link != "", id: from.Link, window: from.Window, unchangedAt: from.UnchangedAt,
	}
	if uc.native {
		uc.learnNode(from.Hello)
	}
	uc.startRoleCheck()
	u.adoptBookmark(s.Bookmark, uc)
	u.conn, u.queue.answered = uc, from.Answered
	uc.startKeepAlive()
	if s.Blocked != nil {
		u.adoptBlocked(s.Blocked)
	}
	return uc
}

// adoptBlocked makes the upstream wait for the reply to a request that another process has sent.
func (u *upstream) adoptBlocked(b *reload.Blocked) {
	c, l := u.owner, u.loop
	request, marked := bytes.CutPrefix(b.Request, markRequest)
	args, _, err := l.parser.Next(request)
	if err != nil || len(args) == 0 {
		return
	}
	cmd := catalog.Blocked(args, b.KeyAt)
	e := entry{client: c, cmd: cmd, repliesLeft: 1, kind: kindBlocking, keys: u.pool.keysOf(cmd, args), noReply: b.NoReply}
	e.extra = &extra{issuedAt: l.engine.clock.now() - b.WaitedMS}
	if marked { // the request is a WAIT preceded by an earlier release's PUBLISH, which the node has already answered
		e.extra.replies, e.extra.lastOnly = 2, true
	}
	l.parser.Release(request)
	c.current, c.pending = u, c.pending+1
	u.queue.push(e, b.Request)
	u.queue.markSent(1)
	c.reads.noteWaitingMove(u.shard, mayMoveElements(cmd))
}
