package engine

import (
	"hash/maphash"
	"slices"
	"time"

	"holdfast/backend/command"
	"holdfast/election/topology"
	"holdfast/proxy/internal/freshness"
	"holdfast/proxy/internal/route"
)

// A replica acknowledges no write while it executes a slow read, so writes wait if slow reads occupy all
// holders. The proxy cannot know in advance how long a read takes. It follows these rules:
//
//  1. A read of the category @slow does not go to a reserved holder (freshness.Reserve). Another replica
//     answers it, or else the master. Cursor reads are exempt, because COUNT bounds their work.
//  2. A repetition of a read that is running long, with the same arguments, would block the master just as
//     long, and could have it replaced. It waits for a replica instead.
//  3. The time that such reads wait behind a long read does not count toward hold-timeout. They would wait as
//     long at a single server.
//
// The reserved holders are computed when something changes, so a read only tests a flag.

// mayBeSlow reports whether the time that a read takes can grow with the data.
func mayBeSlow(cmd *command.Command) bool {
	return cmd.Cats&command.CatSlow != 0 && route.ClassOf(cmd) != route.Scan
}

// reserveHolders updates node.reserved for the group's replicas.
func (l *loop) reserveHolders() {
	if l.cluster != nil || l.shards[0].topology == nil {
		return
	}
	t := l.shards[0].topology
	standings := make([]freshness.Standing, len(t.Replicas))
	for i, r := range t.Replicas {
		n := l.nodeAt(r.Addr)
		standings[i] = freshness.Standing{
			Holder: n.holder, Long: r.Up && n.executesLong, Offered: !n.hidden,
			Free: r.Up && !n.executesLong && n.health <= freshness.Slow,
		}
	}
	replicasOnly := l.engine.policy == route.ReplicaOnly || !t.Serves()
	for i, reserved := range freshness.Reserve(standings, t.WriteAcks, replicasOnly) {
		l.nodeAt(t.Replicas[i].Addr).reserved = reserved
	}
}

// noteExecutesLong records whether the node at addr has been executing one request for a long time. The
// loop that sent a long read to a replica describes it to all loops.
func (l *loop) noteExecutesLong(addr string, long bool) {
	n := l.nodeAt(addr)
	switch {
	case n.executesLong && !long:
		n.longRead.seenAt = l.engine.clock.now()
	case !n.executesLong && long && l.engine.clock.since(n.longRead.seenAt) >= longReadMemory:
		n.longRead = longRead{} // the new request may be another proxy's, which no loop describes
	}
	n.executesLong = long
	l.reserveHolders()
	for s := range l.pools {
		for _, nq := range s.replicas {
			if nq.node != n {
				continue
			}
			if e, frame := nq.longRead(); e != nil {
				read := longRead{cmd: e.cmd, args: hashArgs(argumentsOf(frame)), seenAt: l.engine.clock.now()}
				l.engine.eachLoop(func(l *loop) { l.nodeAt(addr).longRead = read })
			}
		}
	}
}

// longRead describes the latest read that has run long at a replica.
type longRead struct {
	cmd    *command.Command
	args   uint64 // see hashArgs
	seenAt uint64 // when it was described, and later when it ended, in ms since the proxy started
}

// longReadMemory is how long a long read is remembered after its end. The replica takes reads again within
// that time.
const longReadMemory = 2 * time.Second

// hasRunLong reports whether the node is executing a long request, or has just done so.
func (n *node) hasRunLong(c *clock) bool {
	return n.executesLong || n.longRead.seenAt != 0 && c.since(n.longRead.seenAt) < longReadMemory
}

var argsSeed = maphash.MakeSeed()

// hashArgs returns a hash of a request's arguments, without the command's name, whose case may vary.
func hashArgs(args [][]byte) (sum uint64) {
	for i := 1; i < len(args); i++ {
		sum = 31*sum + maphash.Bytes(argsSeed, args[i])
	}
	return sum
}

// ranLong reports whether a read with this command and these arguments is running long at a replica, or has
// just done so. That includes replicas that count as down because of the read.
func (sh *shard) ranLong(cmd *command.Command, args [][]byte) bool {
	return sh.anyReplica(func(n *node) bool {
		r := &n.longRead
		return r.cmd == cmd && n.hasRunLong(sh.loop.engine.clock) && r.args == hashArgs(args)
	})
}

// anyReplica reports whether the condition holds for one of the replicas, up or down.
func (sh *shard) anyReplica(holds func(*node) bool) bool {
	return sh.topology != nil && slices.ContainsFunc(sh.topology.Replicas, func(r topology.Node) bool { return holds(sh.loop.nodeAt(r.Addr)) })
}

// awaitsLongRead reports whether a slow read that has found no replica waits for a long read to end. A read
// that only replicas may answer does so if the reserved holder would otherwise have taken it.
func (sh *shard) awaitsLongRead(cmd *command.Command, args [][]byte) bool {
	return sh.anyReplica(func(n *node) bool { return n.executesLong }) &&
		(sh.ranLong(cmd, args) || sh.anyReplica(func(n *node) bool { return n.reserved }))
}

// slowReader returns the node queue for a read that may be slow and that chooseReader would give to the master. It
// returns nil if the read has to wait for a replica.
func (s *queuePool) slowReader(r *readState, needs *freshness.Requirement, cmd *command.Command, args [][]byte) *nodeQueue {
	if !s.shard.ranLong(cmd, args) {
		return s.master
	}
	nq := s.freshReplica(r, len(s.replicas), needs, true)
	if nq == nil {
		s.learnAboutReplicas(needs)
	}
	return nq
}

// slowClients returns the client of the long read e, and the clients whose pending reads at this replica
// repeat it.
func (nq *nodeQueue) slowClients(long *entry, frame []byte) []*client {
	clients, args := []*client{long.client}, hashArgs(argumentsOf(frame))
	nq.fifo.each(func(e *entry, frame []byte, _ bool) {
		if e.cmd != nil && e.cmd == long.cmd && mayBeSlow(e.cmd) && !slices.Contains(clients, e.client) && hashArgs(argumentsOf(frame)) == args {
			clients = append(clients, e.client)
		}
	})
	return clients
}
