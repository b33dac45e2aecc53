package proxy

import (
	"bytes"
	"maps"
	"net"
	"slices"

	"holdfast/backend/command"
	"holdfast/backend/netio"
	"holdfast/backend/protocol"
	"holdfast/proxy/internal/catalog"
	"holdfast/proxy/internal/freshness"
)

// clientState is the serialized state of a client in a handover. Arbitrary client data is stored as
// []byte, because JSON would alter a string that is not valid UTF-8.
type clientState struct {
	ID         int64
	ConvoySize int `json:",omitempty"` // set in the header of a batch of clients (ID == convoyID): the number of convoyItem messages that follow
	keyState
	Authenticated             bool
	Name, LibName, LibVersion string
	RepliesOff, NoEvict       bool
	SkipReplies               int
	ConnectedMS, IdleMS       uint32 // connection age and idle time
	LastCommand               string
	Seen                      protocol.Position // the replication position that a replica must reach to serve this client
	WriteTerms                writeTerms        `json:",omitzero"`
	Unread, Unsent            []byte
	Transaction               *transactionState // the open MULTI; nil if there is none
	Watching, WatchLost       bool
	WatchedKeys               int32       `json:",omitempty"`
	Slots                     *slotState  `json:",omitempty"`
	SharedSubscriptions       [3][][]byte // channels and patterns on shared connections, indexed by subKind
	Upstream                  *upstreamState
}

// keyState is the serialized form of a sessionKey: the RESP version, database and credentials of a
// client. It omits sessionKey.stripe, which selects one of several parallel connections to a node.
type keyState struct {
	Proto, DB      int
	User, Password []byte
	LogsIn         bool // the session's connections to the nodes authenticate as User
	IsProxysUser   bool // User is the account that the proxy itself logs in with; the new process uses its own configured credentials instead
}

func (k sessionKey) state(p *Proxy) keyState {
	return keyState{k.proto, k.db, []byte(k.cred.user), []byte(k.cred.pass), k.cred.login, k.cred == p.own && k.cred.login}
}

func (s keyState) key(p *Proxy, stripe int) sessionKey {
	cred := credentials{string(s.User), string(s.Password), s.LogsIn}
	if s.IsProxysUser {
		cred = p.own
	}
	return sessionKey{proto: s.Proto, db: s.DB, cred: cred, stripe: stripe}
}

// transactionState is the serialized state of a transaction between MULTI and EXEC.
type transactionState struct {
	CheckedByMaster, Aborted, Writes bool
	Commands, Bytes, FrameCount      int
	Frames                           []byte
}

// upstreamState is the serialized state of a connection to the master that moves to the new process,
// including its subscriptions and any blocked command.
type upstreamState struct {
	Kept          bool // the client keeps the connection between requests, not just for one blocking command
	AsProxy       bool // the connection is logged in as the proxy's own user, not as the client's
	SingleUse     bool
	Subscriptions *subscriptionsState
	Connection    *connectionState // nil: the next process has to reconnect
	Blocked       *blockedState

	// These fields hold the address, run ID and epoch (term number) of the master at the time when the
	// connection to it broke. They are used only if Connection is nil.
	BrokeAddr, BrokeRunID string
	BrokeEpoch            uint64
}

type subscriptionsState struct {
	Names               [3][][]byte // the subscribed channels and patterns, indexed by subKind
	Monitoring, NoTouch bool
	FlushOwed           bool
	TracksAll, Caching  bool
	Tracking            []byte
	HasTracker          bool // the client tracks keys in a cluster
}

type connectionState struct {
	Addr        string
	Native      bool
	Hello       protocol.HelloReply
	ClientID    int64
	Position    protocol.Position
	Link        string // ID by which the node knows this connection and counts its requests; empty if the node does not count them
	Answered    uint64
	Window      int
	UnchangedAt protocol.Position
	Unread      []byte
}

// blockedState describes a blocking command that is in flight.
type blockedState struct {
	Request  []byte
	WaitedMS uint32
	NoReply  bool
	KeyAt    int `json:",omitempty"` // the index of one key, for a command that the next process has not learned yet
}

func (c *client) state(own netio.Shared) *clientState {
	now, key := c.loop.proxy.clock.now(), c.upstreams.key
	s := &clientState{
		ID: c.id, keyState: key.state(c.loop.proxy),
		Authenticated: c.access.authenticated, Name: c.name, LibName: c.libName, LibVersion: c.libVersion,
		RepliesOff: c.repliesOff, SkipReplies: c.skipReplies, NoEvict: c.noEvict,
		ConnectedMS: now - c.connectedAt, IdleMS: now - c.lastActive, Seen: *c.reads.token(c.loop.anyShard()), Unread: own.Unread, Unsent: own.Unsent,
		Watching: c.tx.watching, WatchLost: c.tx.watchLost, WatchedKeys: c.tx.watchedKeys, Slots: slotStateOf(c), WriteTerms: c.reads.terms,
	}
	if c.lastCommand != nil {
		s.LastCommand = c.lastCommand.Full
	}
	if c.tx.inMulti {
		s.Transaction = &transactionState{
			CheckedByMaster: c.tx.checkedByMaster, Aborted: c.tx.aborted, Writes: c.tx.writes,
			Commands: c.tx.commands, Bytes: c.tx.bytes, Frames: slices.Clone(c.tx.frames), FrameCount: c.tx.frameCount,
		}
	}
	if c.shared != nil {
		for kind, names := range c.shared {
			s.SharedSubscriptions[kind] = sortedNames(names)
		}
	}
	return s
}

func (u *upstream) state() *upstreamState {
	s := &upstreamState{Kept: u.owner != nil && u.owner.dedicated == u, SingleUse: u.singleUse}
	s.AsProxy = u.owner != nil && u.set != u.owner.upstreams
	s.BrokeAddr, s.BrokeRunID, s.BrokeEpoch = u.brokeDuring.addr, u.brokeDuring.runID, u.brokeDuring.epoch
	if subs := u.subscriptions; subs != nil {
		s.Subscriptions = &subscriptionsState{Monitoring: subs.monitoring, NoTouch: subs.noTouch, Tracking: subs.tracking, TracksAll: subs.tracksAll, Caching: subs.caching, FlushOwed: subs.flushOwed}
		for kind, names := range subs.sets {
			s.Subscriptions.Names[kind] = sortedNames(names)
		}
	}
	if u.queue.inFlight() > 0 {
		e := u.queue.peek()
		s.Blocked = &blockedState{Request: slices.Clone(u.queue.firstFrame()), WaitedMS: u.loop.proxy.clock.now() - e.extra.issuedAt, NoReply: e.noReply}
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

func (uc *upstreamConn) state(shared netio.Shared) *connectionState {
	s := &connectionState{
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
func (p *Proxy) adopt(nc *netio.Conn, s *clientState, own []net.Conn) netio.Session {
	l := p.loopOf(nc)
	c := l.adoptSession(nc, s, l.stripeOf(s.ID))
	resubscribe(c, s.SharedSubscriptions) // only earlier releases fill this field
	if s.Upstream != nil {
		c.adoptUpstream(s.Upstream, own)
	}
	return c
}

// resubscribe restores the subscriptions of a client that has arrived without its subscriber connection.
func resubscribe(c *client, names [3][][]byte) {
	for kind := range names {
		for _, name := range names[kind] {
			t := topic{subKind(kind), string(name)}
			if v := c.loop.cluster; v != nil {
				h := v.listeners.hubFor(c)
				h.topics.adopt(c, t.kind, t.name)
				h.place(t)
				continue
			}
			b := c.pinnedPool().sharedBroadcast()
			b.adopt(c, t.kind, t.name)
			b.u.push(entry{repliesLeft: 1, kind: kindOwn}, t.subscribeRequest())
		}
	}
}

// adoptSession creates a client from the state sent by the previous process. The caller restores the
// client's subscriptions and dedicated upstream.
func (l *loop) adoptSession(nc *netio.Conn, s *clientState, stripe int) *client {
	p, now := l.proxy, l.proxy.clock.now()
	c := newClient(l, nc, now-s.ConnectedMS)
	c.lastActive = now - s.IdleMS
	if !p.predecessor.otherData {
		c.reads.observe(l.anyShard(), s.Seen)
	}
	c.reads.terms = s.WriteTerms
	c.session = session{
		id: s.ID, name: s.Name, libName: s.LibName, libVersion: s.LibVersion,
		repliesOff: s.RepliesOff, skipReplies: s.SkipReplies, noEvict: s.NoEvict,
	}
	c.lastCommand = command.Named(s.LastCommand)
	c.access.authenticated, c.requests.Unauthenticated = s.Authenticated, !s.Authenticated
	c.moveTo(c.loop.upstreamsFor(s.key(p, stripe)))
	c.tx.restore(s)
	s.Slots.restore(c)
	p.clients.Add(1)
	l.clients[c.id] = c
	return c
}

func (t *transaction) restore(s *clientState) {
	if m := s.Transaction; m != nil {
		*t = transaction{
			inMulti: true, checkedByMaster: m.CheckedByMaster, aborted: m.Aborted, writes: m.Writes,
			commands: m.Commands, bytes: m.Bytes, frames: m.Frames, frameCount: m.FrameCount, keys: freshness.AnyKey,
		}
	}
	t.watching, t.watchLost, t.watchedKeys = s.Watching, s.WatchLost, s.WatchedKeys
}

// adopt registers a client of the previous process as a subscriber to the named channel or pattern on
// this shared connection.
func (b *broadcast) adopt(c *client, kind subKind, name string) {
	if c.shared == nil {
		c.shared = new(sharedSubscriptions)
	}
	if c.shared[kind] == nil {
		c.shared[kind] = make(map[string]*broadcast)
	}
	c.shared[kind][name] = b
	a := b.audience(kind, name)
	a.wanted++
	a.clients[c] = struct{}{}
}

// adoptUpstream restores the client's private connection to the master, which the previous proxy
// process has handed over. The last argument holds the socket, or is empty if none was transferred.
func (c *client) adoptUpstream(s *upstreamState, own []net.Conn) {
	l := c.loop
	if subs := s.Subscriptions; l.cluster != nil && subs != nil {
		if subs.HasTracker {
			adoptTracker(c, s)
		}
		if !subs.isEmpty() || s.Blocked == nil && !c.tx.watching {
			closeConns(own)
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
	c.awaitsAnswer, u.arriving = true, true
	m := &netio.Moved{Conn: own[0], Unread: s.Connection.Unread, Dialled: true, Session: func(nc *netio.Conn) netio.Session {
		c.awaitsAnswer, u.arriving = false, false
		l.wake(c)
		if u.closed { // the client has disconnected
			return nil
		}
		defer u.followMaster() // the master may have changed during the handover between processes
		return u.adoptConn(nc, s)
	}}
	if err := l.io.Adopt(m); err != nil {
		c.awaitsAnswer, u.arriving = false, false
		own[0].Close()
		u.reconnect(s)
	}
}

// reconnect arranges for an upstream that was handed over without a connection to connect again and
// restore its subscriptions.
func (u *upstream) reconnect(s *upstreamState) {
	if u.owner != nil {
		u.owner.tx.loseWatch()
	}
	u.subscriptionsLost = u.subscriptions != nil || u.broadcast != nil
	u.brokeDuring = masterTerm{addr: s.BrokeAddr, runID: s.BrokeRunID, epoch: s.BrokeEpoch}
	if u.subscriptions != nil {
		u.flushTimer = u.loop.io.After(u.loop.proxy.cfg.HoldTimeout, u.flushCache)
	}
	u.settleSoon()
}

func (u *upstream) adoptConn(nc *netio.Conn, s *upstreamState) netio.Session {
	from := s.Connection
	uc := &upstreamConn{
		upstream: u, shard: u.shard, nc: nc, addr: from.Addr, node: u.loop.nodeAt(from.Addr), open: true, openedAt: u.loop.proxy.clock.now(),
		native: from.Native, clientID: from.ClientID, position: from.Position,
		numbersRequests: from.Link != "", id: from.Link, window: from.Window, unchangedAt: from.UnchangedAt,
	}
	if uc.native {
		uc.learnNode(from.Hello)
	}
	u.conn, u.queue.answered = uc, from.Answered
	uc.startKeepAlive()
	if s.Blocked != nil {
		u.adoptBlocked(s.Blocked)
	}
	return uc
}

// adoptBlocked makes the upstream wait for the reply to a request that another process has sent.
func (u *upstream) adoptBlocked(b *blockedState) {
	c, l := u.owner, u.loop
	request, marked := bytes.CutPrefix(b.Request, markRequest)
	args, _, err := l.parser.Next(request)
	if err != nil || len(args) == 0 {
		return
	}
	cmd := catalog.Blocked(args, b.KeyAt)
	e := entry{client: c, cmd: cmd, repliesLeft: 1, kind: kindBlocking, keys: u.pool.keysOf(cmd, args), noReply: b.NoReply}
	e.extra = &extra{issuedAt: l.proxy.clock.now() - b.WaitedMS, onReply: c.reads.terms.guard(u.shard, cmd)}
	if marked { // the request is a WAIT preceded by the proxy's own PUBLISH, which the node has already answered
		e.extra.replies, e.extra.lastOnly = 2, true
	}
	l.parser.Release(request)
	c.current, c.pending = u, c.pending+1
	u.queue.push(e, b.Request)
	u.queue.markSent(1)
	c.reads.noteWaitingMove(u.shard, mayMoveElements(cmd))
}
