package engine

import (
	"math"
	"slices"
	"sync/atomic"
	"time"

	"holdfast/backend/resp"
	"holdfast/proxy/internal/route"
)

// resubscription tracks the move of subscribers to a new or restarted master. A PUBLISH that runs there before
// they have resubscribed does not count them, and outside a group its message is lost without any error. So the
// proxy restores the subscriptions first. The rules:
//
//  1. A request that may publish waits until the subscriptions of all loops are restored, and so
//     does what follows it in its queue.
//  2. Any write may cause a keyspace event. So all writes wait while a subscriber that may receive such
//     events has not resubscribed.
//  3. The wait ends when no subscriber has reconnected for a while. The missing ones are closed then,
//     because they would miss messages, unless they can resume (package subscriber).
//
// These rules protect only this proxy's subscribers. newMaster waits for those of the other proxies of a group.
type resubscription struct {
	engine    *Engine
	shard     int          // index of the shard whose master changed
	uncounted atomic.Int32 // number of event loops that have not yet added their disconnected subscribers to the missing field
	missing   atomic.Int32 // node queues whose subscriptions are not restored yet
	progress  atomic.Int32 // incremented when any subscriber first reconnects or has resubscribed; a change extends the wait
	events    atomic.Bool  // some of the missing subscribers may receive keyspace events
}

// After a change of master, the proxy gives up on the missing subscribers when none has reconnected
// for hold-timeout, clamped to these bounds. Thousands of subscribers may connect at once, so on a
// busy machine even the first can take seconds.
const (
	minResubscriptionWait = time.Second
	maxResubscriptionWait = 5 * time.Second
)

func newResubscription(eng *Engine, shard, loops int) *resubscription {
	r := &resubscription{engine: eng, shard: shard}
	r.uncounted.Store(int32(loops))
	return r
}

// count adds to r the subscribers of event loop l that have not yet resubscribed on the new master.
// From then on, l delays requests that may publish a message until the subscribers of all event loops
// have resubscribed.
func (r *resubscription) count(l *loop) {
	sh := l.shards[r.shard]
	sh.resubscription = r
	sh.followNewMaster()
	for s := range sh.pools {
		if s.broadcast.any() {
			r.add(s.broadcast.nq, s.broadcast.HearsEvents())
		}
		for _, nq := range s.dedicated {
			if nq.mirror.count() > 0 || nq.changesSubscriptions() { // the old master may still confirm a pending SUBSCRIBE
				r.add(nq, nq.changesSubscriptions() || nq.mirror.topics.HearsEvents())
			}
		}
	}
	if r.uncounted.Add(-1) == 0 {
		r.watchProgress(l)
	}
	r.endIfDone()
}

// watchProgress starts a timer on event loop l. If any subscriber has reconnected or resubscribed on
// the new master when the timer fires, the timer is restarted. Otherwise the proxy stops waiting for
// the remaining subscribers.
func (r *resubscription) watchProgress(l *loop) {
	missing, progress := r.missing.Load(), r.progress.Load()
	l.io.After(min(max(l.engine.cfg.HoldTimeout, minResubscriptionWait), maxResubscriptionWait), func() {
		switch {
		case r.missing.Load() == 0:
		case r.missing.Load() < missing, r.progress.Load() > progress:
			r.watchProgress(l)
		default:
			r.engine.eachLoop(r.giveUp)
		}
	})
}

// giveUp closes the loop's subscribers that have not resubscribed in time, and releases the requests
// that were waiting for them.
func (r *resubscription) giveUp(l *loop) {
	if sh := l.shards[r.shard]; sh.serves {
		for s := range sh.pools {
			for _, nq := range s.queues() {
				if nq.awaited.by == r && !nq.restorer.Resumes(sh.isGroup()) {
					nq.closeSubscribers("the subscriptions were not restored at the new master in time")
				}
			}
		}
	}
	r.end(l)
}

// add counts nq among the node queues that still have to resubscribe on the new master, unless its subscriptions are
// already restored.
func (r *resubscription) add(nq *nodeQueue, hearsEvents bool) {
	if !nq.restorer.Missing() && nq.graceTimer == nil {
		return
	}
	if hearsEvents {
		r.events.Store(true)
	}
	r.missing.Add(1)
	nq.awaited = awaited{by: r}
	if nq.attempts.state == pausing { // publishers would wait for the end of its backoff
		nq.attempts.forget()
		nq.settleSoon()
	}
}

func (r *resubscription) endIfDone() {
	if r.uncounted.Load() == 0 && r.missing.Load() == 0 {
		r.engine.eachLoop(r.end)
	}
}

// end lets the loop l send the requests that were waiting for subscribers to resubscribe on the new
// master.
func (r *resubscription) end(l *loop) {
	if sh := l.shards[r.shard]; sh.resubscription == r {
		sh.resubscription = nil
		l.settleAll()
	}
}

// holdsBack reports whether the request e has to wait until the subscribers have resubscribed on the
// new master.
func (r *resubscription) holdsBack(e *entry) bool {
	if e.kind != kindWrite && e.kind != kindBlocking && e.cmd != execCommand { // even a read-only transaction may expire a key, which causes an event
		return false
	}
	return r.uncounted.Load() > 0 || r.missing.Load() > 0 && (r.events.Load() || e.mayPublish())
}

// mayPublish reports whether a write may publish a message, apart from keyspace events.
func (e *entry) mayPublish() bool {
	return e.cmd == nil || e.cmd == execCommand || route.SendsMessage(e.cmd) || route.IsScript(e.cmd)
}

// sendable returns how many of the unsent requests may be sent now without overtaking a subscriber
// that is still connecting. It returns math.MaxInt if all may be sent.
func (nq *nodeQueue) sendable() int {
	r, newOnes := nq.shard.resubscription, &nq.loop.engine.newSubscribers
	if nq.dryRun || r == nil && newOnes.Load() == 0 { // a dry-run connection only validates commands, so it cannot publish
		return math.MaxInt
	}
	for i, e := range nq.fifo.unsentEntries {
		if r != nil && r.holdsBack(e) {
			return i
		}
		if e.waitsForSubscribers(newOnes) {
			if l := nq.loop; !slices.Contains(l.publishers, nq) {
				l.publishers = append(l.publishers, nq)
			}
			return i
		}
	}
	return math.MaxInt
}

var pingRequest = resp.AppendCommand(nil, "PING")

// awaited is a node queue's part in a resubscription.
type awaited struct {
	by      *resubscription // nil unless publishers wait for the node queue
	dialled bool
}

// noteDialled counts a connection to the new master as progress, so the proxy waits longer for the remaining
// subscribers. Only the first connection counts, so that retries cannot extend the wait forever.
func (a *awaited) noteDialled() {
	if a.by != nil && !a.dialled {
		a.dialled = true
		a.by.progress.Add(1)
	}
}

// end stops publishers from waiting for the node queue, because its subscriptions are restored or it is closed.
func (a *awaited) end() {
	if r := a.by; r != nil {
		a.by = nil
		r.missing.Add(-1)
		r.endIfDone()
	}
}

// An application may subscribe on one connection and publish on another without waiting for the
// confirmation: on a single Redis server the subscription arrives first. In the proxy, a new
// subscriber often has to connect to the master first, and the PUBLISH would overtake it. So PUBLISH,
// SPUBLISH and PUBSUB wait until the new subscriptions of all loops are confirmed, but no longer than
// newSubscriberLimit.

// newSubscriberLimit is the longest time that PUBLISH waits for a new subscriber to connect to the
// master. Connecting normally takes far less.
const newSubscriberLimit = 50 * time.Millisecond

// newSubscriber represents a SUBSCRIBE whose connection to the master is still being opened. PUBLISH
// requests wait for it, so that they do not overtake it.
type newSubscriber struct {
	loop *loop
	over bool
}

// awaitNewSubscriber makes publishers wait for a subscription that is about to be queued in nq, while nq connects. It
// returns nil, and nothing waits, if nq is already connected or no master is serving.
func (nq *nodeQueue) awaitNewSubscriber() *newSubscriber {
	if nq.conn != nil || !nq.shard.serves {
		return nil
	}
	return nq.loop.delayPublishers(newSubscriberLimit)
}

// delayPublishers makes the publishers of all loops wait until the result is ended or limit has passed.
func (l *loop) delayPublishers(limit time.Duration) *newSubscriber {
	n := &newSubscriber{loop: l}
	l.engine.newSubscribers.Add(1)
	l.io.After(limit, n.end)
	return n
}

// end releases the requests that were waiting for this subscriber. n may be nil.
func (n *newSubscriber) end() {
	if n == nil || n.over {
		return
	}
	n.over = true
	if n.loop.engine.newSubscribers.Add(-1) == 0 {
		n.loop.engine.eachLoop(releasePublishers)
	}
}

// releasePublishers visits only the queues that wait, because settleAll takes long with thousands of subscribers.
func releasePublishers(l *loop) {
	for _, nq := range l.publishers {
		nq.settleSoon()
	}
	l.publishers = nil
}

// waitsForSubscribers reports whether request e, such as a PUBLISH, must wait for subscribers that are
// still connecting to the master. newOnes holds the number of those subscribers.
func (e *entry) waitsForSubscribers(newOnes *atomic.Int32) bool {
	if e.cmd == nil || newOnes.Load() == 0 {
		return false
	}
	name := e.cmd.Name
	if e.cmd.Parent != nil {
		name = e.cmd.Parent.Name
	}
	return name == "publish" || name == "spublish" || name == "pubsub"
}

// settleAll makes all node queues for masters retry their unsent requests.
func (l *loop) settleAll() {
	for s := range l.pools {
		for _, nq := range s.queues() {
			if nq.leadsToMaster() {
				nq.settleSoon()
			}
		}
	}
}
