package engine

import (
	"net"
	"slices"
	"time"

	"holdfast/conf"
	"holdfast/proxy/internal/route"
)

// readers chooses the node for the fresh reads of one queuePool under read-policy prefer-replica. The rules:
//
//  1. With the read lease, the nodes have the order of route.Order, and the first that can take reads gets them. Costly
//     reads avoid the master, and cheap ones a replica that a slow read may be blocking.
//  2. While a node is the limit (route.Load), it shares its reads with the next one, unless the way there takes longer than
//     the wait. Each read goes to the shortest queue.
//  3. Without the lease, a read at a replica costs the master a query. So the master keeps the cheap reads until it is
//     the limit and several of them can share a query.
type readers struct {
	pool      *queuePool
	order     []int // indexes in queuePool.replicas; their number stands for the master
	orderedAt uint64
}

// orderEvery is how often the order follows what the proxy has learned about the nodes, in ms.
const orderEvery = 100

// leastBatch is the step in which the lengths of queues are compared. Smaller batches would cost the nodes more wakeups than
// they save work.
const leastBatch = 8

// forgetOrder must be called when the pool's replicas have changed.
func (r *readers) forgetOrder() { r.order = nil }

func (r *readers) at(i int) (*nodeQueue, *node) {
	if i == len(r.pool.replicas) {
		return r.pool.master, r.pool.shard.master
	}
	return r.pool.replicas[i], r.pool.replicas[i].node
}

func (r *readers) inOrder(now uint64) []int {
	if r.order == nil || now-r.orderedAt >= orderEvery {
		places := make([]route.Place, len(r.pool.replicas)+1)
		for i := range places {
			_, n := r.at(i)
			places[i] = n.place
		}
		r.order, r.orderedAt = route.Order(places), now
	}
	return r.order
}

// choose applies rules 1 and 2. It returns nil for a costly read that no replica can take.
func (r *readers) choose(c *client, costly bool) (best *nodeQueue) {
	for _, i := range r.inOrder(c.loop.engine.clock.coarse()) {
		nq, n := r.at(i)
		switch {
		case nq.leadsToMaster() && costly,
			!nq.leadsToMaster() && !(nq.takesReads(false) && nq.canReach(*c.reads.token(nq.shard))),
			!nq.leadsToMaster() && !costly && (n.executesLong || n.progress.SlowReads.Load() > 0),
			best != nil && !best.load.Exceeds(n.place):
			continue
		case best == nil || nq.fifo.len()/leastBatch < best.fifo.len()/leastBatch:
			best, c.reads.lastReplica = nq, int32(i)
		}
		if !nq.load.IsLimit(c.loop.turnBegan) {
			break
		}
	}
	return best
}

// sparesMaster applies rule 3. shared tells that recent queries have served several clients.
func (r *readers) sparesMaster(shared bool) bool {
	master := r.pool.master
	return master.load.IsLimit(r.pool.loop.turnBegan) && (shared || master.fifo.len() > 0)
}

// slowInFlight counts a connection in freshness.Progress.SlowReads.
type slowInFlight struct {
	counted bool
	last    uint // fifo.popped once the latest slow read is answered
}

// add precedes the queuing of a slow read.
func (s *slowInFlight) add(nq *nodeQueue) {
	if !s.counted {
		nq.conn.progress.SlowReads.Add(1)
	}
	s.counted, s.last = true, nq.fifo.popped()+uint(nq.fifo.len())+1
}

// update runs after replies, when a client has left, and when the connection is abandoned.
func (s *slowInFlight) update(qc *queueConn) {
	if nq := qc.nodeQueue; s.counted && (nq == nil || nq.fifo.len() == 0 || nq.fifo.popped() >= s.last) {
		s.counted = false
		qc.progress.SlowReads.Add(-1)
	}
}

// timedRequest measures how long a node takes to answer, for one request of a shared connection at a time.
type timedRequest struct {
	sentAt    time.Time // zero while no request is timed
	last      uint      // fifo.popped once it is answered
	confirmed bool      // the master has waited for its replicas meanwhile

	replication route.Place // its round trip includes that from the master to the replicas
}

// begin runs after nq has sent requests.
func (t *timedRequest) begin(nq *nodeQueue) {
	if nq.pool.rounds != nil && !nq.dedicated && t.sentAt.IsZero() && nq.fifo.inFlight() > 0 {
		t.sentAt, t.last, t.confirmed = time.Now(), nq.fifo.popped()+uint(nq.fifo.inFlight()), false
	}
}

// end runs after nq has got replies. They had arrived when the event loop's iteration began.
func (t *timedRequest) end(nq *nodeQueue) {
	if t.sentAt.IsZero() || nq.fifo.popped() < t.last && nq.fifo.inFlight() > 0 {
		return
	}
	now, place := nq.loop.turnBegan, nq.conn.node.place
	took := now.Sub(t.sentAt)
	if t.confirmed && took > 0 {
		t.replication.NoteRoundTrip(took)
		place = t.replication
	}
	nq.load.Note(took, place, now)
	t.sentAt = time.Time{}
}

// noteLocation records whether the node is on the proxy's machine. Several machines can share the loopback interface, so
// there only an address counts on which the proxy listens.
func (n *node) noteLocation(qc *queueConn) {
	here, _ := qc.nc.LocalAddr().(*net.TCPAddr)
	there, _ := qc.nc.RemoteAddr().(*net.TCPAddr)
	if here != nil && there != nil {
		n.place.Local = there.IP.Equal(here.IP) && !there.IP.IsLoopback() ||
			slices.ContainsFunc(qc.shard.loop.engine.cfg.BindAddrs(), func(b conf.BindAddr) bool { return there.IP.Equal(net.ParseIP(b.Host)) })
	}
}
