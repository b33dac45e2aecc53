package engine

import (
	"bytes"
	"slices"
	"time"

	"holdfast/backend/command"
	"holdfast/backend/netio"
	"holdfast/backend/resp"
)

// tracker serves one client's CLIENT TRACKING in a cluster, by these rules:
//
//  1. A node tracks keys per connection, so the client shares none: the tracker is part of its sessionKey.
//     Its requests are routed as usual, but only to masters.
//  2. A RESP2 connection cannot receive invalidations. So each master redirects them to one more
//     connection, the feed, which uses RESP3.
//  3. All keys are invalidated whenever an invalidation may be missing: after a change of the layout, a
//     redirect or a lost connection, and at each review while a connection is not tracked.
type tracker struct {
	client  *client
	state   tracking
	queue   invalidationQueue
	filter  migrationFilter
	home    *queueSet                 // the only connections that use BCAST; see followSession
	feeds   *queueSet                 // its masters are the feeds
	conns   map[*queueConn]*queueConn // the open connections for requests, each with its feed or nil
	counted int                       // the number of connections that count toward dedicated-max
	timer   *netio.Timer              // the next review
	closed  bool

	configuring bool // the client waits for the reply to CLIENT TRACKING, so there is no review
	overlapping bool // the previous home still uses BCAST, so no invalidation is missing
}

const trackingReview = 250 * time.Millisecond

var (
	clientIDRequest    = resp.AppendCommand(nil, "CLIENT", "ID")
	trackingOffRequest = resp.AppendCommand(nil, "CLIENT", "TRACKING", "OFF")
)

func newTracker(c *client) *tracker {
	l := c.loop
	t := &tracker{client: c, conns: map[*queueConn]*queueConn{}, counted: 2 * len(l.cluster.eventSources())}
	t.queue = invalidationQueue{client: c, state: &t.state}
	t.filter = migrationFilter{view: l.cluster, queue: &t.queue, behind: map[*nodeQueue]int{}}
	t.moveClient()
	key := c.queues.key
	key.Proto, key.stripe = 3, l.engine.cfg.SharedConnections+1
	t.home, t.feeds = c.queues, l.queueSetFor(key)
	t.home.sessions++
	t.feeds.sessions++
	if nq := c.dedicated; nq != nil && nq.ready() {
		t.conns[nq.conn] = nil
	}
	l.countDedicated(t.counted)
	l.cluster.trackers.Add(t)
	return t
}

// moveClient moves the client to the tracker's connections, or back to the shared ones once the tracker is closed.
func (t *tracker) moveClient() {
	c, key := t.client, t.client.queues.key
	if key.tracker = t; t.closed {
		key.tracker = nil
	}
	c.moveTo(c.loop.queueSetFor(key))
	if nq := c.dedicated; nq != nil {
		nq.singleUse = true
		nq.join(c.queues)
	}
}

// configure sends CLIENT TRACKING ON with the options to the masters, and calls done with the result.
// Masters that are down get the options when they are back.
func (t *tracker) configure(options []string, done func(reply []byte)) {
	l := t.client.loop
	t.timer.Stop()
	t.configuring = true
	finish := func(reply []byte) {
		t.configuring = false
		if !t.closed {
			done(reply)
			t.review()
		}
	}
	l.askEach(t.required(), clientIDRequest, func(failure []byte) {
		if failure != nil || t.closed {
			finish(failure)
			return
		}
		t.restoreAll() // the options add to those in force, which new connections lack
		t.sendOptions(options, finish)
	})
}

// sendOptions calls done with the first reply that a master gives to the options, once all have answered.
func (t *tracker) sendOptions(options []string, done func(reply []byte)) {
	var asked []*nodeQueue
	var result []byte
	mode, isFirst := trackingMode{options: options}, !t.state.isOn()
	for qc, was := range t.conns {
		nq, feed := qc.nodeQueue, t.feedOf(qc)
		if feed == nil || !isFirst && was != feed || !t.needsTracking(nq, parseTrackingMode(mode.request())) {
			continue
		}
		asked = append(asked, nq)
		nq.pushOwn(mode.requestOn(nq, feed), 1, func(reply []byte) {
			if result == nil && !nq.dedicated {
				result = bytes.Clone(reply)
			}
			if reply[0] != '-' {
				t.setFeed(qc, feed)
			} else if !bytes.HasPrefix(reply, []byte("-ERR ")) {
				t.setFeed(qc, nil)
			}
		}, nil)
	}
	t.client.loop.askEach(asked, pingRequest, func([]byte) {
		if result == nil {
			result = appendError("UNAVAILABLE no master has answered CLIENT TRACKING: send it again")
		}
		for qc := range t.conns {
			if result[0] != '-' && !slices.Contains(asked, qc.nodeQueue) {
				t.conns[qc] = nil
			}
		}
		done(result)
	})
}

// requestOn returns the CLIENT TRACKING for a connection. A dedicated one gets no CLIENT CACHING, so it
// tracks every read.
func (m trackingMode) requestOn(nq *nodeQueue, feed *queueConn) []byte {
	m.options = append([]string{"REDIRECT", itoa(int(feed.clientID))}, m.options...)
	if nq.dedicated {
		m.options = slices.DeleteFunc(m.options, func(option string) bool { return upper(option) == "OPTIN" })
	}
	return m.request()
}

// required returns the node queues that stay connected even if the client sends nothing.
func (t *tracker) required() (all []*nodeQueue) {
	for _, sh := range t.client.loop.cluster.eventSources() {
		all = append(all, t.feeds.to(sh).master, t.home.to(sh).master)
	}
	return all
}

func (t *tracker) needsTracking(nq *nodeQueue, mode trackingMode) bool {
	return !mode.has("BCAST") || nq == t.home.to(nq.shard).master
}

// feedOf returns the connection that receives the invalidations for keys read on qc, or nil if there is none.
func (t *tracker) feedOf(qc *queueConn) *queueConn {
	if feed := t.feeds.to(qc.shard).master.conn; feed != nil && feed.clientID != 0 && feed.addr == qc.addr {
		return feed
	}
	return nil
}

func (t *tracker) setFeed(qc, feed *queueConn) {
	if _, open := t.conns[qc]; open {
		t.conns[qc] = feed
	}
}

// connected prepares a new connection, ahead of the requests that wait for it. t may be nil.
func (t *tracker) connected(qc *queueConn) {
	nq := qc.nodeQueue
	if t == nil || t.closed || nq.dryRun || nq.node != nil {
		return
	}
	held := nq.fifo.takeAll()
	if nq.set == t.feeds {
		nq.pushOwn(clientIDRequest, 1, func(reply []byte) {
			v, _ := resp.Parse(reply)
			qc.clientID = v.Int
			if !t.configuring {
				t.review()
			}
		}, nil)
	} else {
		t.conns[qc] = nil
		t.restore(qc, nq == t.home.to(nq.shard).master)
	}
	nq.fifo.pushAll(&held)
}

// restore turns tracking on for a connection that lacks it. afterGap is true if invalidations may be missing.
func (t *tracker) restore(qc *queueConn, afterGap bool) {
	nq, feed := qc.nodeQueue, t.feedOf(qc)
	switch {
	case feed != nil && t.conns[qc] == feed, !t.state.isOn(), !t.needsTracking(nq, t.state.mode()):
		return
	case feed == nil:
		t.flush()
		return
	case nq.dedicated && nq.fifo.hasBlocking(): // requests behind a blocked command would keep the client from moving in a reload
		return
	}
	t.conns[qc] = feed
	nq.pushOwn(trackingOffRequest, 1, func([]byte) {}, nil)
	for _, request := range t.state.requests() {
		nq.pushOwn(parseTrackingMode(request).requestOn(nq, feed), 1, func(reply []byte) {
			if reply[0] == '-' {
				t.setFeed(qc, nil)
			}
			if reply[0] == '-' || afterGap && !t.overlapping {
				t.flush()
			}
		}, func() { t.setFeed(qc, nil) })
	}
}

// review opens the missing connections and restores tracking where it has ended.
func (t *tracker) review() {
	if t.closed {
		return
	}
	for _, nq := range t.required() {
		nq.dial()
	}
	t.restoreAll()
	t.timer.Stop()
	t.timer = t.client.loop.io.After(trackingReview, t.review)
}

func (t *tracker) restoreAll() {
	for qc := range t.conns {
		t.restore(qc, true)
	}
}

// followSession moves BCAST with NOLOOP to the client's current connections, after it has changed its user,
// protocol or database. A node hides only the writes of the tracking connection itself. It returns false
// if the client's next request has to wait.
func (t *tracker) followSession() bool {
	c, old := t.client, t.home
	if c.queues == old {
		return true
	}
	if mode := t.state.mode(); !mode.has("BCAST") || !mode.has("NOLOOP") {
		return true
	}
	if c.pending > 0 {
		return false
	}
	c.suspend()
	t.home, t.overlapping = c.queues, true
	t.home.sessions++
	t.review()
	c.loop.askEach(t.required(), pingRequest, func([]byte) {
		for qc := range t.conns {
			if qc.nodeQueue.set == old {
				qc.nodeQueue.pushOwn(trackingOffRequest, 1, func([]byte) {}, nil)
				t.conns[qc] = nil
			}
		}
		old.sessions--
		t.overlapping = false
		c.proceed()
	})
	return false
}

// lost records that a connection has ended, with all that the node has tracked for it. t may be nil.
func (t *tracker) lost(nq *nodeQueue, qc *queueConn) {
	if t == nil {
		return
	}
	if _, known := t.conns[qc]; known || qc.open && (nq.set == t.feeds || nq.dedicated) {
		delete(t.conns, qc)
		t.flush()
	}
}

// flush invalidates all keys, including those of the pending requests. t may be nil.
func (t *tracker) flush() {
	if t != nil {
		t.queue.add(invalidateAll)
	}
}

// takePush handles a push frame from one of the tracker's connections.
func (t *tracker) takePush(nq *nodeQueue, frame []byte) {
	if bytes.HasPrefix(frame, invalidation) {
		t.filter.take(nq, frame)
	}
}

// followLayout invalidates all keys, because a slot's new owner does not track them.
func (t *tracker) followLayout() {
	t.flush()
	for _, pool := range t.feeds.pools {
		t.filter.noteLayout(pool.master)
	}
}

// sendCaching repeats the client's CLIENT CACHING ahead of the request of place p, to which it applies.
//
// That works only for the first attempt, because ASKING or a lost connection cancels CLIENT CACHING. After YES,
// the invalidation of all keys makes up for that. After NO, the redirector sends the request again on a
// connection that is not tracked, unless NOLOOP has to hide its writes.
func (t *tracker) sendCaching(nq *nodeQueue, p *replyPlace) {
	request, mode, c := t.state.cachingRequest(), t.state.mode(), t.client
	if request == nil || p.refused != nil {
		return
	}
	p.untracked = mode.has("OPTOUT") && !(p.writes && mode.has("NOLOOP"))
	cancelled := t.flush
	if p.untracked {
		cancelled = func() {
			c.loop.io.Post(func() {
				if !c.closed && !nq.ready() {
					c.router.redirects.withdraw(nq, nq.whyNotReady())
					c.loop.wake(c)
				}
			})
		}
	}
	if nq.isDown() {
		cancelled()
		return
	}
	nq.pushOwn(request, 1, func(reply []byte) {
		if reply[0] == '-' {
			t.flush()
		}
	}, cancelled)
}

// untracked returns the connections that the clients without tracking share, for the same session.
func (s *queueSet) untracked() *queueSet {
	key := s.key
	key.tracker = nil
	return s.loop.queueSetFor(key)
}

// noteServed runs after each request of the client has been dispatched.
func (t *tracker) noteServed(cmd *command.Command) {
	if !keepsCaching(cmd) && !t.client.tx.inMulti {
		t.state.noteCaching(cmd, nil)
	}
	if t.state.flushOwed && cmd != nil && (cmd.Name == "hello" || cmd == execCommand) { // the protocol may change
		t.flush()
	}
}

// close turns tracking off and closes its connections. t may be nil.
func (t *tracker) close() {
	if t == nil || t.closed {
		return
	}
	l := t.client.loop
	t.closed, t.state, t.queue.frames = true, tracking{}, nil
	t.timer.Stop()
	t.queue.timer.Stop()
	t.moveClient()
	t.home.sessions--
	t.feeds.sessions--
	l.countDedicated(-t.counted)
	l.cluster.trackers.Delete(t)
	l.io.Post(func() {
		for key, set := range l.queueSets.All {
			if key.tracker == t {
				set.forgetUnused()
			}
		}
	})
}
