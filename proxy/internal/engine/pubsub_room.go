package engine

import (
	"slices"
	"time"

	"holdfast/backend/netio"
	"holdfast/backend/resp"
	"holdfast/proxy/internal/subscriber"
)

// PUBLISH and PUBSUB NUMSUB count connections, so a subscriber has a link of its own wherever there is room for one.
// Otherwise it shares a hub with the subscribers of the same user. The rules:
//
//  1. Subscribers leave a reserve (subscriber.Capacity) of the master's maxclients, of the open files and of
//     dedicated-max to those who cannot share: blocked clients, direct clients, other proxies, replicas and sentinels.
//  2. A new subscriber waits until the master has reported its room. One report admits only a few subscribers, because
//     other event loops and proxies count on the same room.
//  3. If restored subscriptions take half of the reserve of a master that may have a lower maxclients than the one
//     which admitted them, some of these subscribers are closed. They share a link when they return.
//  4. Rules 2 and 3 do not apply to a proxy's first fewSubscribers.
//  5. In a cluster, every subscriber waits for the first layout. Its hub would have to move, which leaves a gap.

const (
	fewSubscribers = 16
	// maxBlindSubscribers is how many subscribers get their own links without a report, which a master may deny.
	maxBlindSubscribers = 1000
	// roomReportLife is for how long the master's report admits subscribers.
	roomReportLife = time.Second
	roomCheck      = 5 * time.Millisecond
)

var roomRequest = resp.AppendCommand(nil, "INFO", "clients")

// subscriberRoom is what one event loop knows about the room for subscribers at a shard's master.
type subscriberRoom struct {
	shard *shard

	reportedAt uint64 // on the proxy's clock; 0 before the first report
	denied     bool   // the last report had no numbers
	full       bool
	grants     int // how many more subscribers the last report admits
	asking     bool

	admittedUnder int64 // maxclients in the last report that admitted subscribers; 0 if none has

	delay    *newSubscriber // makes publishers wait for the waiting clients; may be nil
	waiting  []*client      // in the order of their arrival
	restored []*nodeQueue   // links of single subscribers that have connected again since the last request for a report
	timer    *netio.Timer
}

// roomWait is a client's part in rule 2.
type roomWait struct {
	since  uint64 // when its request began to wait; 0 if none does
	queued bool   // the client is in subscriberRoom.waiting
}

// await applies rule 2 to a client without subscriptions. If ready is false, the request has to wait, or has been
// answered because no master was reachable for hold-timeout.
func (r *subscriberRoom) await(c *client) (ready, answered bool) {
	switch {
	case c.pending > 0:
		return false, false
	case r.canDecide():
		c.roomWait.since = 0
		return true, false
	case c.halfClosed:
		c.conn.Close()
		return false, false
	case r.isOverdue(c):
		c.roomWait.since = 0
		return false, c.replyUnavailable(r.link())
	case c.roomWait.since == 0:
		c.roomWait.since = c.loop.engine.clock.now()
		if len(r.waiting) == 0 && r.shard.serves {
			r.delay = c.loop.delayPublishers(newSubscriberLimit)
		}
	}
	if !c.roomWait.queued {
		c.roomWait.queued = true
		r.waiting = append(r.waiting, c)
	}
	r.ask()
	r.reviewSoon()
	return false, false
}

func (r *subscriberRoom) canDecide() bool {
	l := r.shard.loop
	if l.cluster != nil && l.cluster.layout == nil {
		return false
	}
	reported := r.isRecent() && (r.denied || r.full || r.grants > 0)
	return reported || ownSubscribers(l) < fewSubscribers || !hasLocalRoom(l)
}

func (r *subscriberRoom) isRecent() bool {
	return r.reportedAt != 0 && r.shard.loop.engine.clock.since(r.reportedAt) < roomReportLife
}

// isOverdue reports whether c has waited for hold-timeout. A master that is merely slow gets as long as for any request.
func (r *subscriberRoom) isOverdue(c *client) bool {
	eng := r.shard.loop.engine
	return c.roomWait.since != 0 && eng.clock.since(c.roomWait.since) >= eng.cfg.HoldTimeout && !r.link().ready()
}

// admit reports whether a new subscriber gets a link of its own. It also serves those that cannot await a report.
func (r *subscriberRoom) admit() bool {
	l := r.shard.loop
	switch own := ownSubscribers(l); {
	case !hasLocalRoom(l):
		return false
	case own < fewSubscribers:
		return true
	case r.full || l.cluster != nil && slices.ContainsFunc(l.cluster.active, hasNoRoom): // its next topic may be anywhere
		return false
	case r.isRecent() && r.grants > 0:
		r.grants--
		return true
	default:
		return own < maxBlindSubscribers
	}
}

func hasNoRoom(sh *shard) bool { return sh.room.full }

// refresh asks for a report if the last one is old.
func (r *subscriberRoom) refresh() {
	if !r.isRecent() && ownSubscribers(r.shard.loop) >= fewSubscribers {
		r.ask()
	}
}

// noteConnected begins to apply rule 3 to a link that has just opened.
func (r *subscriberRoom) noteConnected(nq *nodeQueue) {
	isOwn := nq.dedicated || nq.set.key.stripe >= nq.loop.engine.cfg.SharedConnections
	if isOwn && nq.restorer.Missing() && nq.hasSubscribers() && ownSubscribers(nq.loop) > fewSubscribers {
		r.restored = append(r.restored, nq)
		r.reviewSoon()
	}
}

func (r *subscriberRoom) link() *nodeQueue { return r.shard.ownPool().master }

func (r *subscriberRoom) reviewSoon() { r.shard.loop.arm(&r.timer, roomCheck, r.review) }

// review runs while clients or restored links wait for a report.
func (r *subscriberRoom) review() {
	r.wake()
	if r.shard.retired {
		r.restored = nil
	}
	if len(r.waiting) > 0 || len(r.restored) > 0 {
		r.ask()
		r.reviewSoon()
	}
}

// wake lets the clients continue that need not wait any longer.
func (r *subscriberRoom) wake() {
	woken := 0
	switch {
	case r.isRecent() && r.grants > 0:
		woken = min(r.grants, len(r.waiting))
	case r.canDecide() || r.shard.retired:
		woken = len(r.waiting)
	}
	for woken < len(r.waiting) && (r.waiting[woken].closed || r.isOverdue(r.waiting[woken])) {
		woken++
	}
	for _, c := range r.waiting[:woken] {
		c.roomWait.queued = false
		c.loop.wake(c)
	}
	r.waiting = slices.Delete(r.waiting, 0, woken)
	if len(r.waiting) == 0 && r.delay != nil {
		r.shard.loop.io.Post(r.delay.end) // the woken clients first begin their own delays
		r.delay = nil
	}
}

// ask requests a report, unless one is on its way or could admit nobody.
func (r *subscriberRoom) ask() {
	if r.asking || r.shard.topology == nil || len(r.restored) == 0 && r.freeDials() <= 0 {
		return
	}
	nq, l, restored := r.link(), r.shard.loop, r.restored
	r.asking, r.restored = true, nil
	lastRefusal := nq.login.RefusedAt()
	nq.pushOwn(roomRequest, 1, func(reply []byte) {
		v, _ := resp.Parse(reply)
		r.take(resp.ParseInfo(v.Text), restored)
	}, func() {
		l.io.Post(func() {
			if nq.login.RefusedAfter(lastRefusal, l.engine.clock.now()) != nil {
				r.take(nil, nil)
				return
			}
			r.asking, r.restored = false, append(r.restored, restored...)
			r.reviewSoon()
		})
	})
}

// freeDials returns how many more links the loop could begin to open at once.
func (r *subscriberRoom) freeDials() int { return r.shard.master.dials.free() }

// take handles the master's report, which counts the given restored links.
func (r *subscriberRoom) take(info resp.Info, restored []*nodeQueue) {
	eng := r.shard.loop.engine
	master := subscriber.Capacity{Limit: info.Int("maxclients"), Used: info.Int("connected_clients")}
	if r.shard.masterIsNative() { // it closes idle links when it needs their places
		master.Used -= eng.links.idle.Load()
	}
	r.asking, r.reportedAt, r.denied = false, eng.clock.now(), master.Limit == 0
	r.full, r.grants = false, 0
	if !r.denied {
		r.full, r.grants = master.Free() <= 0, min(int(master.Share()), r.freeDials())
		if mayBeSmaller := r.admittedUnder == 0 || master.Limit < r.admittedUnder; mayBeSmaller {
			closeForRoom(restored[:min(len(restored), int(master.Excess()))])
		}
		restoring := len(restored) > 0 || len(r.restored) > 0
		if r.grants > 0 && len(r.waiting) > 0 && !restoring {
			r.admittedUnder = master.Limit
		}
	}
	r.wake()
}

func closeForRoom(links []*nodeQueue) {
	for _, nq := range links {
		for c := range nq.subscribers(false) {
			c.closeAfterWrite()
		}
	}
	if len(links) > 0 {
		links[0].loop.engine.log.Warn("closing subscribers for whose connections the master has no room: give all nodes the same maxclients",
			"clients", len(links), "master", links[0].addr())
	}
}

// ownSubscribers returns about how many of the proxy's subscribers have their own link to a master.
func ownSubscribers(l *loop) int64 {
	return l.engine.links.subscribers.Load() + int64(l.engine.hubs.Load())
}

// hasLocalRoom reports whether the proxy's own limits allow a link for another subscriber.
func hasLocalRoom(l *loop) bool {
	cfg := l.engine.settings.Current()
	files := subscriber.Capacity{Limit: cfg.DedicatedLimit, Used: l.busyLinks()}
	if files.Limit > 0 && files.Free() <= 0 || ownSubscribers(l) >= cfg.PortLimit {
		return false
	}
	if most := l.engine.cfg.DedicatedMax; most > 0 {
		used := l.dedicated + l.hubs.Len()*l.linksPerHub()
		for p := range l.pools {
			used -= len(p.idle)
		}
		return subscriber.Capacity{Limit: int64(most), Used: int64(used)}.Free() > 0
	}
	return true
}
