package engine

import (
	"time"

	"holdfast/backend/dense"
	"holdfast/backend/netio"
	"holdfast/backend/protocol"
	"holdfast/backend/resp"
	"holdfast/proxy/internal/catalog"
	"holdfast/proxy/internal/discovery"
	"holdfast/proxy/internal/freshness"
	"holdfast/proxy/internal/route"
	"holdfast/proxy/internal/usage"
)

// loop holds the state of one event loop: its clients, its node queues, and what it knows about the master and
// replicas. Only the event loop's goroutine accesses it.
type loop struct {
	engine  *Engine
	io      *netio.Loop
	shards  []*shard
	cluster *clusterView // nil without a cluster

	clients       dense.Map[int64, *client]
	halfClosed    dense.Set[*client] // the clients that have closed their sending side (drain.go)
	queueSets     dense.Map[sessionKey, *queueSet]
	hubs          dense.Map[*queueSet, *hub] // by the set of connections that each uses
	nodes         []*node
	toSettle      []*nodeQueue // node queues with deferred work (nodeQueue.settle), which runs when the current event handler returns
	toSend        []*nodeQueue // node queues on which to call send at the end of the loop iteration
	toResume      []*client    // stalled clients to resume when the handler ends
	overflow      []*client    // clients blocked by hold-max-bytes or hold-max-commands
	publishers    []*nodeQueue // node queues whose next request waits for a newSubscriber
	waitingReads  waitingReads
	readCost      route.ReadCost
	turnBegan     time.Time
	urgentQueries []*query // the proxy's own queries to nodes that are abandoned after queryTimeout, oldest first
	fence         messageFence
	receipts      receipts
	replicaWatch  replicaWatch
	pauseWatch    pauseWatch
	pausedClients pausedClients
	waitingHeads  map[*nodeQueue]uint // queue position of each waiting node queue at the last call of stalledQueues; an unchanged position means no progress
	keepAlive     *netio.Timer        // timer that keeps idle connections to plain Redis servers open; nil until the first such connection
	idleTimer     *netio.Timer
	overflowTimer *netio.Timer
	endedTimer    *netio.Timer // runs closeEnded
	dedicated     int          // number of node queues that serve only one client at a time, including idle ones

	learner learner
	server  serverIdentity // empty until a master has answered HELLO

	memory        memoryAudit
	meter         meter
	timings       timings
	stats         stats
	scratch       []byte              // reusable buffer for requests that the proxy encodes
	pipelines     []protocol.Pipeline // reused for each HOLDFAST PIPELINES, as is notice
	notice        []byte
	introductions []byte             // scratch space of senderNotices
	numberings    uint64             // the latest senderNotices.numbering
	parser        resp.Requests      // parses a queued request again when its reply arrives
	buckets       []freshness.Bucket // reusable buffer in which bucketsIn collects the hash buckets of a request's keys

	scriptParser resp.Requests // parses a request that may name scripts when it is queued
}

func newLoop(eng *Engine, io *netio.Loop) *loop {
	l := &loop{engine: eng, io: io}
	io.Local, l.replicaWatch.loop, l.pauseWatch.loop = l, l, l
	l.meter = meter{Meter: usage.NewMeter(), loop: l}
	l.pausedClients.loop, l.receipts.loop = l, l
	l.learner = learner{l, catalog.Catalog{}}
	l.memory.loop = l
	l.shards = []*shard{{loop: l, fresh: eng.fresh, lookups: eng.lookupGateOf(0)}}
	l.shards[0].room.shard = l.shards[0]
	l.fence.loop, l.fence.shard = l, l.anyShard()
	l.timings.loop = l
	l.beginTurn(time.Now())
	io.OnTurnBegin = l.beginTurn
	io.OnHandled = l.settle
	io.OnTurnEnd = func() { l.sendQueued(); l.timings.endTurn() }
	if eng.sharded {
		l.cluster = newClusterView(l)
	}
	l.install(eng.source.Current())
	l.closeIdle()
	return l
}

func (l *loop) beginTurn(now time.Time) {
	l.turnBegan = now
	l.engine.clock.beginTurn(now)
	l.timings.beginTurn(now.Sub(l.engine.clock.start))
}

// install makes the loop route by m, unless m is empty.
func (l *loop) install(m discovery.Map) {
	if l.cluster != nil {
		l.cluster.install(m.Layout)
	} else if m.Shards != nil {
		l.shards[0].setTopology(m.Shards[0])
	}
}

// settle runs the work deferred by the current event handler, and repeats until that creates no more
// work.
func (l *loop) settle() {
	for len(l.toSettle) > 0 || len(l.toResume) > 0 {
		for i := 0; i < len(l.toSettle); i++ {
			l.toSettle[i].settle()
		}
		l.toSettle = dense.Reuse(l.toSettle)
		for i := 0; i < len(l.toResume); i++ {
			l.toResume[i].resume()
		}
		l.toResume = dense.Reuse(l.toResume)
	}
}

// sendQueued sends the requests that were queued during this event loop iteration to the nodes.
func (l *loop) sendQueued() {
	for i := 0; i < len(l.toSend); i++ {
		nq := l.toSend[i]
		nq.willSend = false
		nq.send()
	}
	l.toSend = dense.Reuse(l.toSend)
}

// wake schedules a stalled client to resume when the current event handler ends.
func (l *loop) wake(c *client) {
	if !c.willResume {
		c.willResume = true
		l.toResume = append(l.toResume, c)
	}
}

// pools iterates over all queue pools of the loop.
func (l *loop) pools(yield func(*queuePool) bool) {
	for s := range l.queueSets.Values {
		for _, p := range s.pools {
			if !yield(p) {
				return
			}
		}
	}
}

// arm starts the timer *t, unless it is running. It is nil again when f runs.
func (l *loop) arm(t **netio.Timer, d time.Duration, f func()) {
	if *t == nil {
		*t = l.io.After(d, func() {
			*t = nil
			f()
		})
	}
}
