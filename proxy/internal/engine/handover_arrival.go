package engine

import (
	"errors"
	"net"

	"holdfast/backend/command"
	"holdfast/backend/netio"
	"holdfast/backend/resp"
	"holdfast/proxy/internal/reload"
	"holdfast/proxy/internal/route"
	"holdfast/proxy/internal/subscriber"
)

// arrival is the new process's state while it adopts a clientBatch. Clients that shared an event loop in the previous
// process also share one here. I/O on all connections stays suspended until the last one has been adopted.
type arrival struct {
	engine  *Engine
	items   []*reload.BatchItem
	stripes map[reload.Place]int // gives each transferred set of node connections a new sessionKey.stripe; the numbers are negative, to avoid clashes with existing sets
	loops   map[int]*loop        // the local event loop for each loop index of the previous process
	clients map[int64]*client
	links   map[*reload.BatchItem]*nodeQueue
}

// takeBatch adopts a batch of clients with their shared connections, and returns their number.
func (eng *Engine) takeBatch(items []*reload.BatchItem) int {
	a := &arrival{engine: eng, items: items, stripes: map[reload.Place]int{}, loops: map[int]*loop{}, clients: map[int64]*client{}, links: map[*reload.BatchItem]*nodeQueue{}}
	for i, item := range a.items {
		if a.stripes[item.Set.Place] == 0 {
			a.stripes[item.Set.Place] = -1 - i
		}
		if item.Member != nil {
			a.placeClient(item)
		}
	}
	for _, item := range a.items {
		if item.Link != nil {
			a.placeLink(item)
		}
	}
	return eng.sumLoops(a.resume)
}

func (a *arrival) poolOf(l *loop, s reload.Set) *queuePool {
	return l.anyShard().poolFor(a.engine.keyOf(s.Key, a.stripes[s.Place]))
}

// queueOf returns the node queue that takes over the shared connection in item.
func (a *arrival) queueOf(l *loop, item *reload.BatchItem) *nodeQueue {
	return a.poolOf(l, item.Set).set.to(l.shardOf(item.Link.NodeQueue)).withRole(item.Link.Role)
}

// place registers the item's first connection with an event loop, with its I/O suspended. It waits
// until the given callback has created the connection's handler on that loop. It returns false if
// the connection is lost.
func (a *arrival) place(item *reload.BatchItem, m netio.Moved, session func(*loop, *netio.Conn) netio.Session) bool {
	if l := a.loops[item.Set.Loop]; l != nil {
		m.Loop = l.io
	}
	m.Conn, m.Session = item.Conns[0], func(nc *netio.Conn) netio.Session {
		nc.Freeze()
		a.loops[item.Set.Loop] = a.engine.loopOf(nc.Loop())
		return session(a.loops[item.Set.Loop], nc)
	}
	if err := a.engine.server.Adopt(&m); err != nil && !errors.Is(err, net.ErrClosed) {
		a.engine.log.Warn("cannot adopt a connection of the previous process during a proxy reload", "err", err)
		reload.CloseConns(item.Conns)
		return false
	}
	return true
}

func (a *arrival) placeClient(item *reload.BatchItem) {
	s := item.Member.Client
	a.place(item, netio.Moved{Unread: s.Unread, Unsent: s.Unsent}, func(l *loop, nc *netio.Conn) netio.Session {
		a.clients[s.ID] = l.adoptSession(nc, s, a.stripes[item.Set.Place])
		return a.clients[s.ID]
	})
}

func (a *arrival) placeLink(item *reload.BatchItem) {
	s := item.Link.NodeQueue
	clients := a.engine.inheritSession(item.Set.Key.ProxySession)
	unfenced := clients != "" && a.engine.lacksSession(s.Connection, clients)
	if s.Connection == nil || a.engine.lacksTLS(item.Conns[0]) || unfenced {
		reload.CloseConns(item.Conns)
		s.Connection = nil
		return
	}
	placed := a.place(item, netio.Moved{Unread: s.Connection.Unread, Dialled: true, Unacknowledged: a.engine.cfg.TCPUserTimeout}, func(l *loop, nc *netio.Conn) netio.Session {
		nq := a.queueOf(l, item)
		if nq.conn != nil { // two connections that had different logins in the previous process have the same login here; keep only the first
			return nil
		}
		a.links[item] = nq
		return nq.adoptConn(nc, s)
	})
	if !placed { // the node queue connects again, so that its subscribers can resume
		s.Connection = nil
	}
}

// withRole returns the pool's node queue that has the role r, creating it if necessary.
func (pool *queuePool) withRole(r reload.LinkRole) *nodeQueue {
	switch r {
	case reload.BroadcastLink:
		return pool.sharedBroadcast().nq
	case reload.IdleLink:
		nq := pool.newDedicated(nil)
		pool.addIdle(nq)
		return nq
	case reload.DryRunLink:
		return pool.dryRunQueue()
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
			reload.CloseConns(item.Conns[1:])
		default:
			a.complete(c, item, links)
			clients = append(clients, c)
		}
	}
	for nq, link := range links {
		nq.resumeLink(link)
	}
	l.reviewHubs()
	if l.cluster != nil {
		l.cluster.moveListeners()
	}
	for _, c := range clients {
		c.conn.Thaw()
		a.engine.closeMovedSubscriber(c)
	}
	return len(clients)
}

// linksOn returns the shared node queues that event loop l has taken over in a reload, each with its state from the old
// process. It includes node queues that were not connected.
func (a *arrival) linksOn(l *loop) map[*nodeQueue]*reload.Link {
	links := map[*nodeQueue]*reload.Link{}
	for _, item := range a.items {
		switch link := item.Link; {
		case link == nil || a.loops[item.Set.Loop] != l:
		case a.links[item] != nil:
			links[a.links[item]] = link
		case link.NodeQueue.Connection == nil:
			if nq := a.queueOf(l, item); nq.conn == nil { // links of several shards may map to one node queue here
				links[nq] = link
			}
		}
	}
	return links
}

// complete restores the parts of a client's state that have to wait until all clients and connections have arrived: its
// dedicated node queue, tracking redirection, shared subscriptions and open transaction.
func (a *arrival) complete(c *client, item *reload.BatchItem, links map[*nodeQueue]*reload.Link) {
	m := item.Member
	if s := m.Client.NodeQueue; s != nil {
		c.adoptQueue(s, item.Conns[1:])
	}
	if m.Redirect != 0 && trackingState(c) != nil { // a cluster does not take over tracking from another back end
		to := a.clients[m.Redirect]
		if to == nil {
			to = &client{loop: c.loop, closed: true}
		}
		trackingState(c).adoptRedirect(&redirection{id: m.Redirect, target: to, broken: m.RedirectBroken})
	}
	for _, s := range m.Shared {
		pool := a.poolOf(c.loop, s.Set)
		if c.loop.cluster == nil && (pool.broadcast == nil || links[pool.broadcast.nq] == nil) { // the subscriber connection did not arrive, so the client would miss messages
			c.conn.CloseAfterWrite()
			return
		}
		c.shared = c.shared.orNew(c)
		c.shared.join(pool.set.hub(), subscriber.Kind(s.Kind).Named(string(s.Name)))
	}
	if m.Replay != nil {
		replayTransaction(c, m.Replay)
	}
}

// resumeLink restarts I/O on nq, a node connection taken over in a reload, or reconnects it. It also unsubscribes from
// the channels whose subscribers have not moved to this process.
func (nq *nodeQueue) resumeLink(s *reload.Link) {
	topics := subscriber.TopicsOf(s.Names)
	if nq.broadcast != nil {
		nq.broadcast.adoptTopics(topics)
	}
	if s.NodeQueue.Bookmark == nil {
		for t := range topics.All {
			nq.restorer.Confirm(subscriber.Change{Kind: t.Kind, Add: true}, t.Name)
		}
		nq.askForCursors(s.NodeQueue)
	}
	if s.NodeQueue.Connection == nil {
		nq.reconnect(s.NodeQueue)
	} else if nq.conn != nil {
		nq.conn.nc.Thaw()
	}
	nq.followMaster()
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
	eachRequest(new(resp.Requests), requests, func(args [][]byte, request []byte) {
		cmd := command.Find(args)
		c.tx.add(cmd, route.ClassOfRequest(cmd, args), args, request)
	})
}
