package proxy

import (
	"errors"
	"net"

	"holdfast/backend/command"
	"holdfast/backend/netio"
	"holdfast/backend/resp"
	"holdfast/proxy/internal/route"
)

// convoyItem is one message from the old proxy process to the new one during a reload. It describes
// either a client (Member) or a connection to the master that clients share (Link), and has the file
// descriptors attached. A convoy is a batch of clients that move together with their shared
// connections.
type convoyItem struct {
	Set    setState
	Member *memberState
	Link   *linkState

	conns []net.Conn // the attached connections; set only in the receiving process
}

func (i *convoyItem) connections() int {
	if i.Link != nil {
		return i.Link.Upstream.connections()
	}
	return 1 + i.Member.Client.Upstream.connections()
}

// setState identifies, during a reload, one of the old process's sets of node connections
// (upstreamSet).
type setState struct {
	keyState
	place
}

// place distinguishes the old process's upstream sets (groups of connections to the nodes) that have
// the same user, protocol and database. Loop is the index of the event loop, and Stripe is the index
// among that loop's parallel sets.
type place struct{ Loop, Stripe int }

type memberState struct {
	Client         *clientState
	Shared         []sharedState
	Redirect       int64 // ID of the client's CLIENT TRACKING REDIRECT target; 0 if none
	RedirectBroken bool
	Replay         []byte // the requests of the open MULTI, to be queued again; see transaction.replay
}

// sharedState describes, for a reload, one subscription that a client has on a connection shared with
// other subscribers. Set identifies the upstreamSet that owns the connection.
type sharedState struct {
	Set  setState
	Kind subKind
	Name []byte
}

type linkState struct {
	Role     linkRole
	Upstream *upstreamState
	Names    [3][][]byte // the channels and patterns of a shared subscriber connection, indexed by subKind
}

// linkRole is the purpose of a node connection that is passed to the new process in a reload.
type linkRole int

const (
	masterLink linkRole = iota
	dryRunLink
	broadcastLink
	idleLink // an idle dedicated connection in the pool
)

// arrival is the new process's state while it adopts a convoy, the batch of clients that move together
// during a reload. Clients that shared an event loop in the previous process also share one here. I/O
// on all connections stays suspended until the last one has been adopted.
type arrival struct {
	proxy   *Proxy
	items   []*convoyItem
	stripes map[place]int // gives each transferred set of node connections a new sessionKey.stripe; the numbers are negative, to avoid clashes with existing sets
	loops   map[int]*loop // the local event loop for each loop index of the previous process
	clients map[int64]*client
	links   map[*convoyItem]*upstream
}

// takeConvoy receives and adopts the clients that move together with their shared connections. size is
// the number of convoyItem messages to read. It returns the number of clients adopted.
func (p *Proxy) takeConvoy(size int) int {
	a := &arrival{proxy: p, stripes: map[place]int{}, loops: map[int]*loop{}, clients: map[int64]*client{}, links: map[*convoyItem]*upstream{}}
	if !p.predecessor.confirm(convoyID, a.receive(size)) {
		for _, item := range a.items {
			closeConns(item.conns)
		}
		return 0
	}
	for _, item := range a.items {
		if item.Member != nil {
			a.placeClient(item)
		}
	}
	for _, item := range a.items {
		if item.Link != nil {
			a.placeLink(item)
		}
	}
	return p.sumLoops(a.resume)
}

// receive reads size messages from the previous process. If the connections of a message cannot be
// used, it still reads the remaining messages before it returns the error.
func (a *arrival) receive(size int) (unusable error) {
	for range size {
		item := new(convoyItem)
		files, err := a.proxy.predecessor.Receive(item)
		if err != nil {
			return err
		}
		if item.conns, err = connsOf(files, item.connections()); err != nil {
			unusable = err
		}
		if a.items = append(a.items, item); a.stripes[item.Set.place] == 0 {
			a.stripes[item.Set.place] = -len(a.items)
		}
	}
	return unusable
}

func (a *arrival) poolOf(l *loop, s setState) *upstreamPool {
	return l.anyShard().poolFor(s.key(a.proxy, a.stripes[s.place]))
}

// upstreamOf returns the upstream that takes over the shared connection in item.
func (a *arrival) upstreamOf(l *loop, item *convoyItem) *upstream {
	return item.Link.Role.in(a.poolOf(l, item.Set).set.to(l.shardOf(item.Link.Upstream)))
}

// place registers the item's first connection with an event loop, with its I/O suspended. It waits
// until the given callback has created the connection's handler on that loop.
func (a *arrival) place(item *convoyItem, m netio.Moved, session func(*loop, *netio.Conn) netio.Session) {
	if l := a.loops[item.Set.Loop]; l != nil {
		m.Loop = l.io
	}
	m.Conn, m.Session = item.conns[0], func(nc *netio.Conn) netio.Session {
		nc.Freeze()
		a.loops[item.Set.Loop] = a.proxy.loopOf(nc)
		return session(a.loops[item.Set.Loop], nc)
	}
	if err := a.proxy.server.Adopt(&m); err != nil && !errors.Is(err, net.ErrClosed) {
		a.proxy.log.Warn("cannot adopt a connection of the previous process during a proxy reload", "err", err)
		closeConns(item.conns)
	}
}

func (a *arrival) placeClient(item *convoyItem) {
	s := item.Member.Client
	a.place(item, netio.Moved{Unread: s.Unread, Unsent: s.Unsent}, func(l *loop, nc *netio.Conn) netio.Session {
		a.clients[s.ID] = l.adoptSession(nc, s, a.stripes[item.Set.place])
		return a.clients[s.ID]
	})
}

func (a *arrival) placeLink(item *convoyItem) {
	s := item.Link.Upstream
	if s.Connection == nil {
		return
	}
	a.place(item, netio.Moved{Unread: s.Connection.Unread, Dialled: true}, func(l *loop, nc *netio.Conn) netio.Session {
		u := a.upstreamOf(l, item)
		if u.conn != nil { // two connections that had different logins in the previous process have the same login here; keep only the first
			return nil
		}
		a.links[item] = u
		return u.adoptConn(nc, s)
	})
}

// in returns the pool's upstream that has the role r, creating the upstream if necessary.
func (r linkRole) in(pool *upstreamPool) *upstream {
	switch r {
	case broadcastLink:
		return pool.sharedBroadcast().u
	case idleLink:
		u := pool.newDedicated(nil)
		u.idleSince = pool.loop.proxy.clock.coarse()
		pool.idle = append(pool.idle, u)
		return u
	case dryRunLink:
		return pool.dryRunUpstream()
	}
	return pool.master
}

// resume finishes restoring the clients and shared connections that were assigned to the loop l, and
// restarts their I/O. It returns the number of these clients.
func (a *arrival) resume(l *loop) int {
	var clients []*client
	links := a.linksOn(l)
	for _, item := range a.items {
		m := item.Member
		if m == nil {
			continue
		}
		if c := a.clients[m.Redirect]; c != nil && c.loop == l {
			c.isRedirectTarget = true
		}
		switch c := a.clients[m.Client.ID]; {
		case c == nil || c.loop != l:
		case c.closed:
			closeConns(item.conns[1:])
		default:
			a.complete(c, item, links)
			clients = append(clients, c)
		}
	}
	for u, link := range links {
		link.resume(u)
	}
	if l.cluster != nil {
		l.cluster.listeners.followLayout()
	}
	for _, c := range clients {
		c.conn.Thaw()
	}
	return len(clients)
}

// linksOn returns the shared upstreams (request queues to a node) that event loop l has taken over in
// a reload, each with its state from the old process. It includes upstreams that were not connected.
func (a *arrival) linksOn(l *loop) map[*upstream]*linkState {
	links := map[*upstream]*linkState{}
	for _, item := range a.items {
		switch link := item.Link; {
		case link == nil || a.loops[item.Set.Loop] != l:
		case a.links[item] != nil:
			links[a.links[item]] = link
		case link.Upstream.Connection == nil:
			if u := a.upstreamOf(l, item); u.conn == nil { // links of several shards may map to one upstream here
				links[u] = link
			}
		}
	}
	return links
}

// complete restores the parts of a client's state that have to wait until all clients and connections
// have arrived: its dedicated upstream, tracking redirection, shared subscriptions and open
// transaction.
func (a *arrival) complete(c *client, item *convoyItem, links map[*upstream]*linkState) {
	m := item.Member
	if s := m.Client.Upstream; s != nil {
		c.adoptUpstream(s, item.conns[1:])
	}
	if m.Redirect != 0 && trackingState(c) != nil { // a cluster does not take over tracking from another back end
		to := a.clients[m.Redirect]
		if to == nil {
			to = &client{loop: c.loop, closed: true}
		}
		trackingState(c).redirect = &redirection{id: m.Redirect, to: to, broken: m.RedirectBroken}
	}
	for _, s := range m.Shared {
		pool := a.poolOf(c.loop, s.Set)
		if v := c.loop.cluster; v != nil {
			v.listeners.hubOf(pool.set).topics.adopt(c, s.Kind, string(s.Name))
			continue
		}
		b := pool.sharedBroadcast()
		if links[b.u] == nil { // the subscriber connection did not arrive, so the client would miss messages
			c.conn.CloseAfterWrite()
			return
		}
		b.adopt(c, s.Kind, string(s.Name))
	}
	if m.Replay != nil {
		replayTransaction(c, m.Replay)
	}
}

// resume restarts I/O on u, a node connection taken over in a reload, or reconnects it. It also
// unsubscribes from the channels whose subscribers have not moved to this process.
func (s *linkState) resume(u *upstream) {
	if u.broadcast != nil {
		u.broadcast.adoptTopics(s.Names)
	}
	if s.Upstream.Connection == nil {
		u.reconnect(s.Upstream)
	} else if u.conn != nil {
		u.conn.nc.Thaw()
	}
	u.followMaster()
}

// adoptTopics takes over the subscriptions that the connection had in the previous process, and ends those
// without a subscriber in this one.
func (b *broadcast) adoptTopics(names [3][][]byte) {
	if v := b.u.loop.cluster; v != nil {
		v.listeners.adoptFeed(b, names)
		return
	}
	for kind := range names {
		for _, name := range names[kind] {
			if b.audiences[kind][string(name)] == nil {
				b.unsubscribe(subKind(kind), string(name))
			}
		}
	}
}

// keepForReplay saves a request that was just queued after MULTI, so that a new process can rebuild
// the transaction after a reload. It does nothing if t.frames, the requests buffered for the master,
// is enough to rebuild it. The first argument is the length that t.frames had without the request.
func (t *transaction) keepForReplay(before int, request []byte) {
	if len(t.parts) == 0 && !t.changesConnection {
		return
	}
	if t.replay == nil {
		t.replay = append(t.replay, t.frames[:before]...)
	}
	t.replay = append(t.replay, request...)
}

// replayTransaction rebuilds an open MULTI from the previous process by queueing its requests again.
// This restores c.tx.parts, the commands that the proxy has to process itself at EXEC, which a reload
// does not transfer.
func replayTransaction(c *client, requests []byte) {
	c.tx.commands, c.tx.bytes, c.tx.frames, c.tx.frameCount, c.tx.replay = 0, 0, nil, 0, requests
	var parser resp.Requests
	for {
		args, n, err := parser.Next(requests)
		if n == 0 || err != nil {
			return
		}
		cmd := command.Find(args)
		c.add(cmd, route.ClassOfRequest(cmd, args), args, requests[:n])
		requests = requests[n:]
	}
}
