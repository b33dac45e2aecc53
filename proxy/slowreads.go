package proxy

import (
	"slices"
	"time"

	"holdfast/backend/command"
	"holdfast/backend/resp"
	"holdfast/election/topology"
	"holdfast/proxy/internal/freshness"
	"holdfast/proxy/internal/route"
)

// A replica acknowledges no write while it executes a slow read, so writes wait if slow reads occupy all
// holders. The proxy cannot know in advance how long a read takes. It follows these rules:
//
//  1. A read of the category @slow does not go to a reserved holder (freshness.Reserve). Another replica
//     answers it, or else the master. Cursor reads are exempt, because COUNT bounds their work.
//  2. A read that resembles one which is running long would block the master just as long, and could have it
//     replaced. It waits for a replica instead, and fails after hold-timeout.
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
	replicasOnly := l.proxy.policy == route.ReplicaOnly || !t.Serves()
	for i, reserved := range freshness.Reserve(standings, t.WriteAcks, replicasOnly) {
		l.nodeAt(t.Replicas[i].Addr).reserved = reserved
	}
}

// noteExecutesLong records whether the node at addr has been executing one request for a long time. The
// loop that sent a long read to a replica describes it to all loops.
func (l *loop) noteExecutesLong(addr string, long bool) {
	n := l.nodeAt(addr)
	if n.executesLong && !long {
		n.longRead.endedAt = l.proxy.clock.now()
	}
	n.executesLong = long
	l.reserveHolders()
	for s := range l.pools {
		for _, u := range s.replicas {
			if u.node != n {
				continue
			}
			if e, frame := u.longRead(); e != nil {
				read := longRead{cmd: e.cmd, first: firstArgument(frame)}
				l.proxy.eachLoop(func(l *loop) { l.nodeAt(addr).longRead = read })
			}
		}
	}
}

// longRead describes the latest read that has run long at a replica.
type longRead struct {
	cmd     *command.Command
	first   string // its first argument, which is usually the key
	endedAt uint32 // in ms since the proxy started; meaningful once node.executesLong is false again
}

// longReadMemory is how long a long read is remembered after its end. The replica takes reads again within
// that time.
const longReadMemory = 2 * time.Second

func firstArgument(frame []byte) string {
	var parser resp.Requests
	if args, _, _ := parser.Next(frame); len(args) > 1 {
		return string(args[1])
	}
	return ""
}

// ranLong reports whether a read with this command and first argument is running long at a replica, or has
// just done so. That includes replicas that count as down because of the read.
func (sh *shard) ranLong(cmd *command.Command, args [][]byte) bool {
	if sh.topology == nil || len(args) < 2 {
		return false
	}
	return slices.ContainsFunc(sh.topology.Replicas, func(replica topology.Node) bool {
		n := sh.loop.nodeAt(replica.Addr)
		r := &n.longRead
		return r.cmd == cmd && r.first == string(args[1]) && (n.executesLong || sh.loop.proxy.clock.since(r.endedAt) < longReadMemory)
	})
}

// slowReader returns the upstream for a read that may be slow and that chooseReader would give to the
// master. It returns nil if the read has to wait for a replica.
func (s *upstreamPool) slowReader(r *readState, needs *freshness.Requirement, cmd *command.Command, args [][]byte) *upstream {
	if !s.shard.ranLong(cmd, args) {
		return s.master
	}
	u := s.freshReplica(r, len(s.replicas), needs, true)
	if u == nil {
		s.learnAboutReplicas(needs)
	}
	return u
}

// slowClients returns the client of the long read e, and the clients whose pending reads at this replica
// resemble it.
func (u *upstream) slowClients(long *entry, frame []byte) []*client {
	clients, first := []*client{long.client}, firstArgument(frame)
	u.queue.each(func(e *entry, frame []byte, _ bool) {
		if e.cmd != nil && e.cmd == long.cmd && mayBeSlow(e.cmd) && !slices.Contains(clients, e.client) && firstArgument(frame) == first {
			clients = append(clients, e.client)
		}
	})
	return clients
}
