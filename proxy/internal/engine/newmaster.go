package engine

import (
	"cmp"
	"context"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"holdfast/backend/netio/bufpool"
	"holdfast/backend/resp"
	"holdfast/election/topology"
	"holdfast/proxy/internal/nodeconn"
	"holdfast/proxy/internal/peers"
	"holdfast/proxy/internal/route"
)

// newMaster tracks what a new or restarted master still lacks. All event loops share it. The rules:
//
//  1. A request whose reply depends on other clients waits until those of all proxies have moved, for as long as its
//     route.Patience allows.
//  2. A write waits until the master has min-replicas-to-write, for up to hold-timeout. Resending it after -NOREPLICAS
//     would not do: a replica may arrive in the middle of a pipeline, and a script may catch the error.
//  3. The later requests of the same client wait too. Those of other clients pass.
type newMaster struct {
	engine            *Engine
	shard             int
	node              topology.Node
	since             time.Time
	brief             time.Duration // the limit of route.BriefWait
	clients, replicas condition
}

func newMasterOf(eng *Engine, shard int, t *topology.Topology) *newMaster {
	m := &newMaster{engine: eng, shard: shard, node: t.Master, since: time.Now(), brief: briefClientWait}
	if slices.ContainsFunc(t.Replicas, func(n topology.Node) bool { return !n.Up }) { // a proxy may be lost with it
		m.brief /= 4
	}
	return m
}

// condition is polled only once a request needs it, because asking all proxies costs the square of their number.
type condition struct {
	poll   sync.Once
	over   atomic.Bool // it holds, or its time is up
	missed atomic.Bool // a poll has found that it does not hold
}

const (
	briefClientWait = 200 * time.Millisecond // for route.BriefWait, from newMaster.since
	fullClientWait  = time.Second            // for route.FullWait
	stillMoving     = "it is moving to the next master"
)

// lacks reports whether requests have to wait for c, which the function holds tests.
func (m *newMaster) lacks(c *condition, limit time.Duration, holds func(context.Context, *nodeconn.Conn) bool) bool {
	if c.over.Load() || time.Since(m.since) >= limit {
		return false
	}
	c.poll.Do(func() {
		eng := m.engine
		eng.tasks.Go(func(ctx context.Context) {
			ctx, cancel := context.WithDeadline(ctx, m.since.Add(limit))
			defer cancel()
			master := eng.nodes.To(m.node.Addr, eng.own)
			defer master.Close()
			for ctx.Err() == nil && m == eng.masters.newMaster(m.shard) && !holds(ctx, master) {
				c.missed.Store(true)
				time.Sleep(min(time.Millisecond+time.Since(m.since)/4, 100*time.Millisecond))
				eng.eachLoop((*loop).settleAll) // a request may have reached its hold-timeout
			}
			c.over.Store(m == eng.masters.newMaster(m.shard)) // or the requests wait on, for its successor
			eng.eachLoop((*loop).settleAll)
		})
	})
	return true
}

// isRecent reports whether proxies may still be on their way to the master. m may be nil.
func (m *newMaster) isRecent() bool { return m != nil && time.Since(m.since) < fullClientWait }

// lacksClients reports whether rule 1 is in force. m may be nil.
func (m *newMaster) lacksClients() bool {
	return m != nil && m.lacks(&m.clients, fullClientWait, m.hasClients)
}

// hasClients asks the other proxies under the name of QUIT, which the master relays for every user.
func (m *newMaster) hasClients(ctx context.Context, master *nodeconn.Conn) bool {
	eng, q := m.engine, peers.Question{Step: m.node.RunID, Args: []string{"QUIT"}}
	if moved := clientsHaveMoved(eng, m.shard, m.node.RunID); !moved || eng.peers.Name() == "" {
		return moved
	}
	r := eng.peers.Ask(ctx, master.Do, q, func() string { return "" }, needAll)
	if r.Gaps == nil && anyText(r) == "" {
		ctx, cancel := context.WithTimeout(ctx, countWait)
		defer cancel()
		eng.peers.AddAbsent(ctx, eng.cfg.Group, &r)
	}
	return anyText(r) == "" && explainGaps(r.Gaps) == ""
}

// movingPart answers the question of hasClients. A proxy of 0.3.0 always answers "".
func movingPart(eng *Engine, q peers.Question, _ *client) string {
	if clientsHaveMoved(eng, 0, q.Step) {
		return ""
	}
	return stillMoving
}

// clientsHaveMoved reports whether this proxy's subscribed, tracking and blocked clients are at the given master.
func clientsHaveMoved(eng *Engine, shard int, runID string) bool {
	return eng.sumLoops(func(l *loop) int {
		if shard >= len(l.shards) || !l.shards[shard].serves || l.shards[shard].topology.Master.RunID != runID || l.shards[shard].resubscription != nil {
			return 1
		}
		for p := range l.shards[shard].pools {
			for _, nq := range p.dedicated {
				if nq.mirror != nil && nq.restorer.Missing() || nq.fifo.len() > 0 && !nq.ready() {
					return 1
				}
			}
		}
		return 0
	}) == 0
}

// hasReplicas assumes that one replica is enough if the proxy's user may not read the setting.
func hasReplicas(ctx context.Context, master *nodeconn.Conn) bool {
	v, err := master.Do(ctx, "INFO", "replication")
	info := resp.ParseInfo(v.Text)
	good, needed := info.Int(goodReplicasField), info.Int("holdfast_min_replicas")
	if good > 0 && needed == 0 {
		if setting, _ := master.Do(ctx, "CONFIG", "GET", "min-replicas-to-write"); len(setting.Elems) == 2 {
			needed, _ = integer([]byte(setting.Elems[1].Text))
		}
	}
	return (master.IsOpen() || nodeconn.RefusesLogin(err)) && (info[goodReplicasField] == "" || good >= cmp.Or(needed, 1))
}

// goodReplicasField is in INFO only while min-replicas-to-write is in effect.
const goodReplicasField = "min_slaves_good_slaves"

// holdsBack applies rules 1 and 2 to a request in nq.
func (m *newMaster) holdsBack(nq *nodeQueue, e *entry, frame []byte) bool {
	limit := m.engine.cfg.HoldTimeout
	if e.client == nil || e.kind == kindLocalReply || e.heldSince != 0 && m.engine.clock.since(e.heldSince) >= limit {
		return false
	}
	if nq.conn.needsReplicas && e.mayHaveChanged() && (e.cmd == nil || route.ChangesDataAlone(e.cmd)) && m.lacks(&m.replicas, limit, hasReplicas) {
		return true
	}
	switch route.PatienceOf(e.cmd, frame) {
	case route.BriefWait: // outside a group, resubscription has made a write wait for all subscribers that the proxy knows
		return (nq.shard.isGroup() || e.kind == kindRead) && time.Since(m.since) < m.brief && m.lacksClients()
	case route.FullWait:
		return m.lacksClients() || nq.shard.resubscription != nil
	}
	return false
}

// admit moves the unsent requests that have to wait to the end of nq, and returns how many requests may be sent.
func (m *newMaster) admit(nq *nodeQueue) int {
	sh, age := nq.shard, time.Since(m.since)
	if age > max(fullClientWait, m.engine.cfg.HoldTimeout) && sh.resubscription == nil {
		sh.newMaster = nil
	}
	hasAll := (m.clients.over.Load() || age > fullClientWait) && sh.resubscription == nil && (m.replicas.over.Load() || !nq.conn.needsReplicas)
	if nq.dedicated && nq.conn.needsReplicas {
		nq.updateHeld() // a blocking command keeps its deadline
	}
	if hasAll || nq.dryRun || !nq.leadsToMaster() {
		return math.MaxInt
	}
	var held fifo
	waits, shared := map[*client]bool{}, !nq.dedicated && nq.set.key.tracker == nil && !sh.lookups.closed.Load() // no write may pass an XREAD from $
	nq.fifo.removeUnsent(func(e *entry, frame []byte) bool {
		if waits[e.client] || !shared && held.len() > 0 || m.holdsBack(nq, e, frame) {
			waits[e.client] = true
			e.heldSince = cmp.Or(e.heldSince, m.engine.clock.now())
			held.push(*e, frame)
		}
		return waits[e.client]
	})
	if nq.fifo.len() > 0 && nq.fifo.peek().kind == kindLocalReply { // no reply of the node would trigger its delivery
		nq.loop.io.Post(nq.settleSoon)
	}
	sendable := nq.fifo.len() - nq.fifo.inFlight()
	nq.fifo.pushAll(&held)
	bufpool.Put(held.log)
	for c := range nq.loop.halfClosed.All { // the application may have given up, and repeat its write elsewhere
		if waits[c] && m.replicas.missed.Load() && !m.replicas.over.Load() {
			nq.loop.io.Post(c.conn.Close)
		}
	}
	return sendable
}
