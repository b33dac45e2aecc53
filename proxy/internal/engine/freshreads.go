package engine

import (
	"context"
	"time"

	"holdfast/backend/netio"
	"holdfast/backend/protocol"
	"holdfast/backend/resp"
	"holdfast/election/topology"
	"holdfast/proxy/internal/freshness"
	"holdfast/proxy/internal/route"
)

// With consistency "fresh", a replica answers a read only with data that is as new as the master's was when the
// read arrived. The read stays in its client's input while the proxy asks the master for the end of its stream.
// One such query, with the clients that wait for it, is a round. The rules:
//
//  1. A round covers only input that had arrived before its query was sent. Nobody joins a query that has been
//     sent, and none is sent twice.
//  2. The query is HOLDFAST HEAD, which only a serving master answers. The answer raises each client's token.
//  3. The reads go to a replica that is known to have reached the token. Otherwise HOLDFAST REACH precedes them,
//     and the replica delays or refuses them.
//  4. A round covers only consecutive reads of a client. Any other request may show or change newer data.
//  5. The master answers if the query fails, if the epoch has changed since, if a node lacks the two commands, and
//     if the back end has no epochs.
//  6. With the read lease (package readlease), the proxy knows the position, and a round needs no query. A lease is no
//     proof for a proxy that is cut off, because a replaced master of 0.5.0 can renew it.
//  7. The master repeats reads that a replica has executed so late that another proxy may have got the lease. They could
//     show a write that the other has not seen yet.
//
// A round begins after everything that its clients can have seen, so neither freshness.Table nor the message fence
// is needed.

// readRounds runs the rounds of one queuePool, one at a time. The query takes the connection that the reads would take
// to the master, so it waits for nothing that they would not wait for.
type readRounds struct {
	pool    *queuePool
	query   entry
	asking  bool          // the query is queued or in flight
	sent    bool          // the query may have been sent, so the round is closed
	covered []roundMember // the reads of the closed round
	waiting []roundMember // the reads for the next query that is sent

	gathering freshness.Gathering
	timer     *netio.Timer // limits how long the query waits for more clients; nil while it does not
	askedAt   uint64       // when the query was queued, in ms since the proxy started
	endedAt   uint64       // when the last one ended
	knownAt   uint64       // when the master last knew of the reads, by a query or the lease
	readiedAt uint64       // when keepReady last acted, in ms since the proxy started
	readers   readers
}

// roundMember is a client whose next read waits for a round.
type roundMember struct {
	client   *client
	from, to uint64 // the covered part of the client's input; to is set when the query is sent
}

// inputOffsets counts the bytes of a client's input since it connected.
type inputOffsets struct {
	consumed, received uint64 // as of the latest call of client.Data
	from, to           uint64 // the request that is being dispatched
}

// roundState is what a client has got from rounds.
type roundState struct {
	from, to uint64 // the part of the input that the latest round covers and that has not been dispatched
	failed   bool   // the query of that round has failed
	leased   bool   // the round had no query
	waitsFor uint64 // inputOffsets.to of the read that waits for a round; 0 if none does
}

// covers reports whether a finished round covers the request that is being dispatched.
func (s *roundState) covers(in *inputOffsets) bool { return in.from == s.from && in.to <= s.to }

var headRequest = resp.AppendCommand(nil, protocol.HeadArgs()...)

func newReadRounds(pool *queuePool) *readRounds {
	r := &readRounds{pool: pool, readers: readers{pool: pool}}
	r.query = ownEntry(1, func(reply []byte) {
		v, _ := resp.Parse(reply)
		r.end(protocol.ParseEpochReply(v))
	}, func() { r.end(protocol.Position{}, false) })
	return r
}

// KeepReadLease keeps the read lease while clients need it, until ctx is done.
func (eng *Engine) KeepReadLease(ctx context.Context, group *topology.Watch) {
	eng.leases.Run(ctx, group)
}

// screen sends a read to the master if no replica should answer it, and a simple read under the lease to its replica.
// The results are those of client.screen.
func (r *readRounds) screen(c *client, spec *commandSpec, frame []byte) (pass, done bool) {
	pool, eng, round := r.pool, c.loop.engine, &c.reads.round
	if now := eng.clock.coarse(); !round.failed && min(now-r.knownAt, now-r.endedAt) >= knownFor {
		round.to = 0 // the read would be late
	}
	if !round.covers(&c.input) || round.leased && c.current == nil {
		r.keepReady()
		r.useLease(c)
	}
	covered := round.covers(&c.input)
	switch nq := r.choose(c, spec, covered); {
	case nq == pool.master, covered && (round.failed || c.reads.token(pool.shard).Epoch != pool.shard.topology.Epoch):
	case nq != nil && spec.class == route.Read && !spec.slow && spec.isNewerRead == nil: // chooseReader has nothing to add
		c.reads.replicaChecked = false
		return false, r.admit(c, nq, false) && c.send(nq, spec, route.Read, freshness.NoKeys, frame)
	case covered:
		return true, false
	default:
		possible, known := r.arePossible()
		if possible {
			return true, false
		}
		if !known && eng.policy == route.ReplicaOnly {
			return false, c.loop.waitingReads.add(pool, c)
		}
	}
	return false, c.current == nil && c.send(pool.master, spec, route.Read, freshness.NoKeys, frame)
}

// useLease applies rule 6 to the input that the client has sent so far.
func (r *readRounds) useLease(c *client) {
	eng, sh := c.loop.engine, r.pool.shard
	lease := eng.leases.Lease()
	if lease == nil || !sh.serves || c.reads.round.waitsFor != 0 {
		return
	}
	now := time.Now()
	if at, valid := lease.Position(now); valid && at.Epoch == sh.topology.Epoch && eng.source.Contact.Trusts(sh.topology, now) {
		c.reads.observe(sh, at)
		c.reads.round = roundState{from: c.input.from, to: c.input.received, leased: true}
		r.knownAt = eng.clock.coarse()
	}
}

// choose sets the replica that a client without pending requests tries first. It returns the master if that should answer
// instead, the replica if it is known to take a covered read, and otherwise nil.
func (r *readRounds) choose(c *client, spec *commandSpec, covered bool) *nodeQueue {
	if c.current != nil {
		return nil
	}
	if r.pool.shard.term != 0 { // rule 5
		return r.pool.master
	}
	if c.loop.engine.policy == route.PreferReplica {
		costly := c.loop.readCost.FavorsReplica(spec.cmd)
		if covered && c.reads.round.leased {
			return r.readers.choose(c, costly)
		}
		if !covered && !costly && !r.readers.sparesMaster(r.gathering.IsShared()) {
			return r.pool.master
		}
	}
	r.spread(c)
	return nil
}

// keepReady asks for the lease, and connects to all replicas, even while they get no reads. Otherwise the first slow read
// would find none, and block the master.
func (r *readRounds) keepReady() {
	eng := r.pool.loop.engine
	if now := eng.clock.coarse(); (r.readiedAt == 0 || now-r.readiedAt > wantEvery) && r.pool.shard.term == 0 && len(r.pool.replicas) > 0 {
		r.readiedAt = now
		r.pool.learnAboutReplicas(&freshness.Requirement{})
		for _, nq := range r.pool.replicas {
			r.introduce(nq)
		}
		eng.leases.Want()
	}
}

// introduce tells a replica of the current epoch that the group has fresh reads, so that it consents to the lease. r may
// be nil.
func (r *readRounds) introduce(nq *nodeQueue) {
	if sh := nq.shard; r != nil && sh.serves && sh.term == 0 && nq.ready() && nq.conn.knowsLease {
		if start := (protocol.Position{Epoch: sh.topology.Epoch}); nq.conn.progress.Covers(start, start.Epoch) {
			nq.reach(start)
		}
	}
}

// The times of rule 7, in ms after readRounds.knownAt.
const (
	lateAfter = uint64(protocol.LeaseQuiet * 3 / 4 / time.Millisecond) // leaves room for the age of a lease
	knownFor  = lateAfter * 2 / 3                                      // then the proxy asks the master again
)

// keepKnown keeps the reads that wait at a replica from becoming late. r may be nil.
func (r *readRounds) keepKnown(nq *nodeQueue) {
	if r != nil && !r.asking && r.hasOldReads(nq, knownFor) {
		if r.pool.master.ready() {
			r.ask()
		} else if !r.pool.master.isDown() {
			r.pool.master.dial()
		}
	}
}

// areLate applies rule 7 when nq's node reports a new position. r may be nil.
func (r *readRounds) areLate(nq *nodeQueue) bool {
	return r != nil && nq.node != nil && r.hasOldReads(nq, lateAfter)
}

func (r *readRounds) hasOldReads(nq *nodeQueue, age uint64) (has bool) {
	if nq.loop.engine.clock.coarse()-r.knownAt >= age {
		nq.fifo.each(func(e *entry, _ []byte, _ bool) { has = has || e.client != nil })
	}
	return has
}

// arePossible reports whether the master serves, and all nodes know the commands of a round. known is false while
// the proxy connects to a node to find that out. Replicas that cannot be used anyway do not count.
func (r *readRounds) arePossible() (possible, known bool) {
	master := r.pool.master
	switch {
	case r.pool.shard.term != 0 || master.isDown():
		return false, true
	case !master.ready():
		master.dial()
		return false, false
	case !master.conn.knowsRounds:
		return false, true
	}
	for _, nq := range r.pool.replicas {
		if n := nq.node; !n.knowsRounds && n.failures == 0 && n.health <= freshness.Slow && nq.login.RefusedAt() == 0 {
			r.pool.learnAboutReplicas(&freshness.Requirement{})
			return false, n.runID != "" || nq.ready() // a Redis reports no run ID
		}
	}
	return true, true
}

// spread makes the client try its own replica first, so that the replicas share the reads. It leaves the client at
// the replica that it used last while its own has lagged recently.
func (r *readRounds) spread(c *client) {
	if len(r.pool.replicas) == 0 {
		return
	}
	own := c.id % int64(len(r.pool.replicas))
	nq := r.pool.replicas[own]
	if nq.conn == nil {
		nq.learnAboutReplica(&freshness.Requirement{})
	} else if until := nq.node.lagsUntil; until == 0 || c.loop.engine.clock.coarse() >= until+returnPause {
		c.reads.lastReplica = int32(own)
	}
}

// admit reports whether the client's read may be queued for the replica nq now. If not, the client is woken when a
// round has ended.
func (r *readRounds) admit(c *client, nq *nodeQueue, slow bool) bool {
	round := &c.reads.round
	if round.covers(&c.input) {
		round.from = c.input.to
		if nq.reach(*c.reads.token(nq.shard)); slow {
			nq.conn.slow.add(nq)
		}
		return true
	}
	if round.waitsFor != c.input.to {
		round.waitsFor = c.input.to
		r.waiting = append(r.waiting, roundMember{client: c, from: c.input.from})
	}
	switch {
	case r.asking:
	case r.gathering.IsComplete(len(r.waiting)):
		r.ask()
	case r.timer == nil:
		r.timer = c.loop.io.After(freshness.GatherLimit, func() {
			r.gathering.NoteTimeout(len(r.waiting))
			r.ask()
		})
	}
	return false
}

// ask queues the query. Clients can still join the round until the end of the event loop's iteration.
func (r *readRounds) ask() {
	r.timer.Stop()
	r.timer, r.asking, r.askedAt = nil, true, r.pool.loop.engine.clock.coarse()
	if master := r.pool.master; !master.shard.cutOff.check(master.shard) && master.ready() && master.conn.knowsRounds {
		master.push(r.query, headRequest)
	} else {
		r.end(protocol.Position{}, false)
	}
}

// beforeSend must be called before nq writes requests. If they may include the query, it closes the round.
func (r *readRounds) beforeSend(nq *nodeQueue) {
	if nq != r.pool.master || !r.asking || r.sent {
		return
	}
	r.sent, r.covered, r.waiting = true, r.waiting, r.covered
	for i := range r.covered {
		r.covered[i].to = r.covered[i].client.input.received
	}
}

// end finishes the round. It also wakes the clients that came too late for it, which then begin the next one.
func (r *readRounds) end(head protocol.Position, answered bool) {
	l := r.pool.loop
	r.endedAt = l.engine.clock.coarse()
	if l.stats.Rounds++; !answered {
		l.stats.FailedRounds++
	} else {
		r.knownAt = r.askedAt
	}
	r.gathering.NoteAnswer(len(r.covered) + len(r.waiting))
	for _, m := range r.covered {
		m.client.reads.observe(r.pool.shard, head)
		m.client.reads.round = roundState{from: m.from, to: m.to, failed: !answered}
		l.wake(m.client)
	}
	for _, m := range r.waiting {
		m.client.reads.round.waitsFor = 0
		l.wake(m.client)
	}
	clear(r.covered)
	clear(r.waiting)
	r.asking, r.sent, r.covered, r.waiting = false, false, r.covered[:0], r.waiting[:0]
}

// laggingPause is how long, in ms, a replica that has refused HOLDFAST REACH gets only the reads for which it is
// known to be fresh enough. Each further attempt would delay all reads on its connection.
const laggingPause = 1000

// returnPause is how much longer, in ms, the clients that have left such a replica stay at another.
const returnPause = 10_000

// canReach reports whether the replica has the position, or is expected to have it soon.
func (nq *nodeQueue) canReach(at protocol.Position) bool {
	return nq.conn.knowsRounds &&
		(nq.loop.engine.clock.coarse() >= nq.node.lagsUntil || nq.conn.progress.Covers(at, nq.shard.topology.Epoch))
}

// reach makes sure that the replica executes the requests that are queued from now on at the position or later. The
// first HOLDFAST REACH of an epoch also makes the replica refuse reads once it has left that epoch.
func (nq *nodeQueue) reach(at protocol.Position) {
	qc := nq.conn
	inEpoch := qc.reached.Epoch == at.Epoch
	if inEpoch && !qc.reached.Before(at) || (inEpoch || !qc.knowsLease) && qc.progress.Covers(at, at.Epoch) {
		return
	}
	qc.reached = at
	nq.loop.stats.Reaches++
	nq.pushOwn(protocol.AppendReach(nil, at), 1, func(reply []byte) {
		if reply[0] != '+' && qc.nodeQueue != nil { // the replies that follow may be stale
			qc.fail(qc.addr + " has rejected HOLDFAST REACH")
		}
	}, nil)
}
