package engine

import (
	"slices"
	"time"

	"holdfast/backend/command"
	"holdfast/backend/protocol"
	"holdfast/proxy/internal/cluster"
	"holdfast/proxy/internal/freshness"
	"holdfast/proxy/internal/route"
)

// These rules decide which node serves a read:
//
//  1. For each client, the proxy remembers the latest replication position that came with a reply.
//     This position is called the client's token.
//  2. A replica qualifies if it is known to be in the current master's epoch and to have reached the token. A reported
//     position stays valid for the lifetime of the replica's process.
//  3. The replica must also have reached the position of every reply about the read's keys on any
//     connection (freshness.Table), and of the writes that caused all delivered pub/sub messages
//     (pubsub_fence.go).
//  4. If no replica qualifies, the master serves the read, and the replicas' positions are refreshed.
//  5. Plain Redis reports no positions. So for max-replica-lag after a write, the master serves all
//     reads by the writing client and all reads of the written keys. A replica that lags by more
//     than max-replica-lag gets no reads. This also applies to the Holdfast replicas of a plain master,
//     and to all nodes behind Redis Sentinel, where no epoch tells two masters' positions apart.
//  6. A cursor is valid only on nodes with the same scan order. So SCAN, SSCAN, HSCAN and ZSCAN go to a
//     replica with the master's order or else to the master, regardless of read-policy.
//  7. A slow, silent or stale replica gets no reads (replicawatch.go). Neither does one with
//     replica-announced no.
//  8. A read that may be slow avoids the holders that writes depend on (slowreads.go).
//
// With consistency "fresh", the rules in freshreads.go replace rules 3 to 5.

// readState is the part of a client's state that determines where its reads go.
type readState struct {
	first        protocol.Position          // the newest replication position of shard 0 that the client has seen
	others       map[int]*protocol.Position // the newest positions seen of the other shards, by shard index
	lastReplica  int32                      // index in queuePool.replicas of the replica used last
	lastWrite    uint64                     // time of the client's last write, in ms since the proxy started; 0 if none
	waitingSince uint64                     // when the next read began to wait for a replica; 0 if it is not waiting
	waiting      bool                       // the client is in loop.waitingReads
	round        roundState

	// replicaChecked is true if takesReads has already approved the replica that is serving the
	// client's pending reads. The result is reused only within one call of client.Data, because all
	// requests handled in that call arrived before the check.
	replicaChecked bool
	waitsForMove   bool // the client has a BLMOVE or BRPOPLPUSH pending; counted in freshness.Table.WaitingMoves
}

// token returns the newest replication position that the client has seen from sh, a master and its
// replicas. A replica must have reached that position to serve the client. Positions of different
// shards are not comparable.
func (r *readState) token(sh *shard) *protocol.Position {
	if sh.index == 0 {
		return &r.first
	}
	if r.others == nil {
		r.others = map[int]*protocol.Position{}
	}
	if r.others[sh.index] == nil {
		r.others[sh.index] = new(protocol.Position)
	}
	return r.others[sh.index]
}

// observe records that the client has seen the given replication position of sh, so that its later
// reads go only to nodes that have reached it.
func (r *readState) observe(sh *shard, at protocol.Position) {
	if token := r.token(sh); token.Before(at) {
		*token = at
	}
}

// chooseReader returns the node queue for a read of a session that has no pending requests. It returns nil if the read
// has to wait for a replica.
func (s *queuePool) chooseReader(r *readState, needs *freshness.Requirement) *nodeQueue {
	n := len(s.replicas)
	if n == 0 {
		return s.master
	}
	best := s.freshReplica(r, n, needs, false)
	if best == nil && s.needsReplica() {
		best = s.freshReplica(r, n, needs, true)
	}
	switch {
	case s.loop.engine.policy == route.Nearest:
		return s.nearestReader(r, needs, best)
	case best != nil:
		return best
	}
	s.learnAboutReplicas(needs)
	s.loop.fence.noteFallback()
	if s.loop.engine.policy == route.ReplicaOnly && !needs.HasCursor && !needs.IsNewer && !s.loop.fence.starves(r) {
		return nil
	}
	return s.master
}

// needsReplica reports whether reads cannot fall back to the master, because read-policy forbids it or
// the master is down.
func (s *queuePool) needsReplica() bool {
	return s.loop.engine.policy == route.ReplicaOnly || s.master.isDown()
}

// freshReplica returns a replica that can serve the read, or nil. It prefers the one used last, which has
// everything that the session read there.
func (s *queuePool) freshReplica(r *readState, n int, needs *freshness.Requirement, lastResort bool) *nodeQueue {
	for i := range n {
		at := int(r.lastReplica) + i
		for at >= n {
			at -= n
		}
		if nq := s.replicas[at]; nq.takesReads(lastResort) && nq.isFresh(r, needs) {
			r.lastReplica = int32(at)
			return nq
		}
	}
	return nil
}

// takesReads reports whether a replica is connected and healthy, and gives the user the same permissions as
// the master.
func (nq *nodeQueue) takesReads(lastResort bool) bool {
	return nq.conn != nil && nq.conn.takesRequests() && nq.loop.replicaWatch.admits(nq, lastResort) && nq.hasMastersRights()
}

// isFresh reports whether a connected replica has the data that a read requires.
func (nq *nodeQueue) isFresh(r *readState, needs *freshness.Requirement) bool {
	if needs.HasCursor && !nq.shard.hasMastersOrder(nq.node) || needs.IsNewer && nq.conn.lacksNewerReads || needs.MayBeSlow && nq.node.reserved {
		return false
	}
	switch eng := nq.loop.engine; {
	case eng.rounds:
		return nq.canReach(needs.Position)
	case eng.eventual:
		return nq.node.isWithinMaxLag(nq.loop.turnBegan)
	case nq.conn.native && nq.shard.hasComparablePositions():
		return nq.conn.progress.Covers(needs.Position, nq.shard.topology.Epoch)
	case nq.conn.native && nq.shard.masterIsNative() && !nq.conn.progress.Covers(needs.Position, 0):
		return false
	default:
		lag := eng.cfg.MaxReplicaLag + maxTurn
		wroteLately := r.lastWrite != 0 && time.Duration(eng.clock.coarse()-r.lastWrite)*time.Millisecond <= lag
		writtenLately := needs.LastWrite != 0 && time.Duration(eng.clock.coarse()-needs.LastWrite)*time.Millisecond <= lag
		return !wroteLately && !writtenLately && needs.Position != freshness.OnlyMaster && nq.node.isWithinMaxLag(nq.loop.turnBegan)
	}
}

// learnAboutReplicas connects to the replicas. It asks each replica that seems too far behind for the
// read (needs) for its current replication position.
func (s *queuePool) learnAboutReplicas(needs *freshness.Requirement) {
	for _, nq := range s.replicas {
		nq.learnAboutReplica(needs)
	}
}

func (nq *nodeQueue) learnAboutReplica(needs *freshness.Requirement) {
	switch qc := nq.conn; {
	case nq.loop.replicaWatch.healthOf(nq.node) > freshness.Slow: // skip a silent or stale replica; the poller detects its recovery
	case qc == nil:
		if nq.hasMastersRights() {
			nq.dialReplica()
		}
	case qc.takesRequests() && qc.native && !qc.progress.Covers(needs.Position, nq.shard.topology.Epoch):
		qc.askPosition()
	}
}

// waitingReads holds an event loop's clients whose next read waits for a suitable replica.
type waitingReads struct {
	clients []*client
}

// add makes the next read of c wait for a replica of the pool, and returns false. After hold-timeout it
// answers the read with an UNAVAILABLE error instead.
func (w *waitingReads) add(pool *queuePool, c *client) bool {
	eng, r := c.loop.engine, &c.reads
	if r.waitingSince == 0 {
		r.waitingSince = eng.clock.now()
	}
	if eng.clock.since(r.waitingSince) >= eng.cfg.HoldTimeout {
		c.loop.stats.Unavailable++
		why := "was fresh enough for this read"
		if slices.ContainsFunc(pool.replicas, func(nq *nodeQueue) bool { return nq.rights.Differs() }) {
			why = "gives this user the rights that it has at the master (compare ACL GETUSER on the nodes), so none served this read"
		}
		return c.reply(appendError("UNAVAILABLE no replica " + why + " within " + eng.cfg.HoldTimeout.String()))
	}
	if !r.waiting {
		r.waiting = true
		if w.clients = append(w.clients, c); len(w.clients) == 1 {
			c.loop.io.After(replicaCheck, w.retry)
		}
	}
	return false
}

const replicaCheck = 5 * time.Millisecond

// retry lets the reads try again.
func (w *waitingReads) retry() {
	waiting := w.clients
	w.clients = nil
	for _, c := range waiting {
		c.reads.waiting = false
		c.loop.wake(c)
	}
}

// A Redis replica knows of no migration, and answers as if a key that has moved to another shard did not
// exist. The layout shows a migration only after the next poll. So replica reads in a cluster follow two
// more rules:
//
//  1. If a replica's reply may mean that the key is missing, the read is repeated at the master.
//  2. A replica serves only reads of one key. Other replies do not show that a key was missing.

// readsOneKey reports whether a request names exactly one key, as its first argument.
func readsOneKey(cmd *command.Command, args [][]byte) bool {
	return cmd.First == 1 && len(cmd.Specs) == 1 && (cmd.Last == 1 || len(args) == 2)
}

// isDoubtfulMiss reports whether the master has to confirm a reply from nq. A master that is down moves no keys.
func isDoubtfulMiss(nq *nodeQueue, reply []byte) bool {
	return !nq.leadsToMaster() && cluster.MayBeMiss(reply) && !nq.pool.master.isDown()
}
