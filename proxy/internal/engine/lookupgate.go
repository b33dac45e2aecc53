package engine

import (
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"holdfast/backend/command"
	"holdfast/backend/dense"
	"holdfast/backend/resp"
	"holdfast/proxy/internal/route"
)

// lookupGate delays writes after a period without a master, so that an XREAD from $ misses no entry.
// The proxy resolves $ with a query for the stream's last ID, called a lookup. Connections to the new
// master open in any order, and the XREAD would skip an entry that is added before its lookup runs. So
// a write is sent only if it is queued ahead of the oldest waiting lookup. After lookupWait all writes
// are sent, and each XREAD that they overtake fails with an error.
//
// Each shard has a lookupGate, which all event loops share. While it delays no writes, they only read its
// atomic flag and take no lock.
type lookupGate struct {
	closed atomic.Bool // true while the held slice is not empty, so that writes may have to wait

	mu      sync.Mutex
	held    []*streamLookup       // pending queries that resolve an XREAD's $ to a stream ID, oldest first; later writes wait for them
	waiting dense.Set[*nodeQueue] // node queues whose next write must wait until an XREAD's $ is resolved
	limit   *time.Timer           // lets all writes through when they have waited too long; started when the first write is blocked
	timed   *nodeQueue            // the node queue of the write that started limit
}

// lookupWait is the longest time that writes wait for the queries that resolve XREAD's $. It is long enough for a node
// queue to reconnect among thousands of others on a busy machine.
const lookupWait = 5 * time.Second

var errLookupOvertaken = appendError("UNBLOCKED force unblock from blocking operation, later writes reached the new master " +
	"before the proxy could ask for the ID that $ stood for: read from an ID")

// lookupGateOf returns the gate of the shard with the given index.
func (eng *Engine) lookupGateOf(shard int) *lookupGate {
	gate, _ := eng.lookupGates.LoadOrStore(shard, new(lookupGate))
	return gate.(*lookupGate)
}

// add makes later writes wait for q, a query for the stream IDs that $ stands for in an XREAD, until q
// is removed from the gate. q leaves the gate of any other shard.
func (g *lookupGate) add(q *streamLookup) {
	q.sent.Store(false)
	if q.gate == g {
		return
	}
	q.release()
	q.gate = g
	g.mu.Lock()
	defer g.mu.Unlock()
	i := len(g.held)
	for i > 0 && g.held[i-1].began > q.began {
		i--
	}
	g.held = slices.Insert(g.held, i, q)
	g.closed.Store(true)
}

// addQueued makes writes wait for the queries queued in nq that resolve an XREAD's $ to a stream ID. It is called when
// nq has lost its connection or its master, or cannot connect.
func (g *lookupGate) addQueued(nq *nodeQueue) {
	g.stopTiming(nq)
	nq.fifo.each(func(e *entry, _ []byte, _ bool) {
		if c := e.client; c != nil && c.lookup != nil && (e.routed || e.lookup() != nil) { // a client with a lookup has no other routed request
			g.add(c.lookup)
		} else if c != nil && c.stalled && c.awaitsAnswer {
			nq.loop.wake(c) // so that client.Data checks its input for a waiting XREAD (reserveLookup)
		}
	})
}

// stopTiming ends the time limit if a write of nq has started it. That write now waits for a master, and the lookups
// would fail if the outage counted. Another blocked write starts the limit again.
func (g *lookupGate) stopTiming(nq *nodeQueue) {
	if !g.closed.Load() {
		return
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.timed == nq {
		g.limit.Stop()
		g.limit, g.timed = nil, nil
		g.advance(0)
	}
}

func (g *lookupGate) remove(q *streamLookup) {
	q.gate = nil
	g.mu.Lock()
	defer g.mu.Unlock()
	switch i := slices.Index(g.held, q); {
	case i == 0:
		g.advance(1)
	case i > 0:
		g.held = slices.Delete(g.held, i, i+1)
	}
}

func (g *lookupGate) giveUp() {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, q := range g.held {
		q.overtaken.Store(!q.sent.Load())
	}
	g.advance(len(g.held))
}

// advance stops writes from waiting for the first n queries in g.held, and makes the node queues with blocked writes
// try to send again. The caller must hold g.mu.
func (g *lookupGate) advance(n int) {
	if g.held = g.held[n:]; len(g.held) == 0 {
		if g.limit != nil {
			g.limit.Stop()
		}
		g.held, g.limit, g.timed = nil, nil, nil
		g.closed.Store(false)
	}
	for nq := range g.waiting.All {
		nq.loop.io.Post(nq.settleSoon)
	}
	g.waiting.Clear()
}

// admits returns how many of nq's unsent requests may be sent now without a write overtaking a query that resolves
// XREAD's $. It returns math.MaxInt if all may be sent.
func (g *lookupGate) admits(nq *nodeQueue) int {
	if !g.closed.Load() {
		return math.MaxInt
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if len(g.held) == 0 {
		return math.MaxInt
	}
	n := beforeLaterWrite(&nq.fifo, g.held[0])
	for i, e := range nq.fifo.unsentEntries {
		if q := e.lookup(); q != nil && i < n {
			q.sent.Store(true)
		}
	}
	if n < math.MaxInt {
		if g.limit == nil && nq.shard.resubscription == nil { // start the timeout only after subscriptions are restored, since restoring them can delay the query for XREAD's $
			wait := min(lookupWait, nq.loop.engine.cfg.HoldTimeout/2) // the blocked writes must not reach hold-timeout
			g.limit, g.timed = time.AfterFunc(wait, g.giveUp), nq
		}
		g.waiting.Add(nq)
	}
	return n
}

// beforeLaterWrite returns the number of unsent requests in q before the first write that could
// overtake the given lookup, the oldest waiting query for an XREAD's $. A write can overtake the
// lookup unless it is queued ahead of it in q. The result is math.MaxInt if there is no such write.
func beforeLaterWrite(q *fifo, oldest *streamLookup) int {
	n := math.MaxInt
	for i, e := range q.unsentEntries {
		if e.client == oldest.client { // e is the query for XREAD's $, or an earlier request of the same client
			n = math.MaxInt
		} else if e.kind == kindWrite {
			n = min(n, i)
		}
	}
	return n
}

// lookup returns the streamLookup that e belongs to if e is a query that resolves XREAD's $, and nil
// otherwise.
func (e *entry) lookup() *streamLookup {
	if e.extra == nil || e.extra.streamEnd == nil {
		return nil
	}
	return e.extra.streamEnd.lookup
}

// maxSetupRequests is how many requests in a client's input reserveLookup examines when it searches
// for an XREAD.
const maxSetupRequests = 16

// reserveLookup delays later writes if the client's unprocessed input contains an XREAD from $, so
// that the XREAD does not miss their entries. This is needed when the XREAD follows an AUTH, HELLO or
// SELECT that is waiting for a master. The query that resolves $ to a stream ID cannot be queued until
// the user and the database are known.
func reserveLookup(c *client, input []byte) {
	switch {
	case c.reserved != nil:
		if !c.stalled || !leadsToLookup(input) { // the XREAD has been rejected, so writes no longer need to wait for it
			c.reserved.release()
			c.reserved = nil
		}
	case c.awaitsAnswer && c.lookup == nil && c.current != nil && c.current.isDown() && leadsToLookup(input):
		c.reserved = &streamLookup{client: c, began: c.loop.engine.clock.now()}
		c.current.shard.lookups.add(c.reserved)
	}
}

// leadsToLookup reports whether the first request in input, ignoring session commands such as AUTH and
// SELECT, is an XREAD from $.
func leadsToLookup(input []byte) bool {
	var parser resp.Requests
	for range maxSetupRequests {
		args, n, err := parser.Next(input)
		if err != nil || len(args) == 0 {
			return false
		}
		cmd := command.Find(args)
		if k := route.ClassOfRequest(cmd, args); k != route.Session && k != route.SessionControl {
			return len(streamEndsIn(cmd, args)) > 0
		}
		input = input[n:]
	}
	return false
}

// bypassGate returns the node queue on which to send a query for the client c, normally nq. If writes are held back
// until the $ in this client's XREAD has been resolved, it returns a separate node queue, because the query would be
// stuck behind those writes in nq.
func bypassGate(c *client, nq *nodeQueue) *nodeQueue {
	closesGate := c.reserved != nil || c.lookup != nil && c.lookup.gate != nil
	if !closesGate || c.current != nil && !c.router.isBusy() || nq != nq.pool.master || nq.set.key.tracker != nil {
		return nq
	}
	key := nq.set.key
	key.stripe = lookupStripe
	return nq.shard.poolFor(key).master
}
