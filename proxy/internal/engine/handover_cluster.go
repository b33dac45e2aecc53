package engine

import (
	"maps"
	"slices"

	"holdfast/backend/command"
	"holdfast/backend/resp"
	"holdfast/election/topology"
	"holdfast/proxy/internal/catalog"
	"holdfast/proxy/internal/reload"
)

// shardOf returns the shard for a node queue of the previous process, whose shard indexes mean nothing here. That is
// the shard of the node that it leads to. If that node is not in the cluster, a blocked command goes to the owner of
// its keys.
func (l *loop) shardOf(s *reload.NodeQueue) *shard {
	if l.cluster == nil {
		return l.anyShard()
	}
	addr := s.BrokeAddr
	if s.Connection != nil {
		addr = s.Connection.Addr
	}
	isNode := func(n topology.Node) bool { return addr != "" && n.Addr == addr }
	for _, sh := range l.shards {
		if t := sh.topology; t != nil && (isNode(t.Master) || slices.ContainsFunc(t.Replicas, isNode)) {
			return sh
		}
	}
	if slot := slotOf(parseBlocked(s.Blocked)); slot >= 0 && l.cluster.owner(slot) != nil {
		return l.cluster.owner(slot)
	}
	return l.anyShard()
}

// parseBlocked returns the blocked command and its arguments, or nil. b may be nil.
func parseBlocked(b *reload.Blocked) (*command.Command, [][]byte) {
	if b == nil {
		return nil, nil
	}
	args, _, err := new(resp.Requests).Next(b.Request)
	if err != nil || len(args) == 0 {
		return nil, nil
	}
	return catalog.Blocked(args, b.KeyAt), args
}

// restartBlocked drops the client's connection to a node if it only carries a blocked command, and puts
// that command back in front of the client's input. It reports whether it did. This is for a move to or
// from a cluster, where nothing that the old node may still do affects the new data.
func restartBlocked(s *reload.Client) bool {
	nq := s.NodeQueue
	if nq == nil || nq.Kept || slotOf(parseBlocked(nq.Blocked)) == noSlot || nq.Blocked.NoReply {
		return false
	}
	cmd, _ := parseBlocked(nq.Blocked)
	request := withRemainingTimeout(&entry{cmd: cmd, extra: new(extra)}, nq.Blocked.Request, nq.Blocked.Waited.MS())
	s.Unread, s.NodeQueue = slices.Concat(request, s.Unread), nil
	return true
}

// state returns nil without a cluster, where r is nil.
func (r *router) state() *reload.Slots {
	if r == nil {
		return nil
	}
	c := r.client
	pin := &c.tx.pin
	written, lost := c.wait.writes.shards(c.loop)
	s := &reload.Slots{Slot: pin.slot, Pinned: pin.pinned, Watched: sortedNames(maps.Keys(pin.watched)), Asking: pin.asking, Unguarded: pin.unguarded, Lost: lost, Settled: c.wait.writes.settled}
	for _, sh := range written {
		s.Written = append(s.Written, sh.topology.Master.Addr)
	}
	return s
}

// restore completes a client that has arrived from the previous process. s is nil if that process did not
// serve a cluster.
func (r *router) restore(s *reload.Slots) {
	if r == nil {
		return
	}
	c := r.client
	if s == nil {
		c.tx.watched.Lose()
	} else {
		c.wait.writes.restore(s, c.loop.cluster)
		c.tx.pin = slotPin{slot: s.Slot, pinned: s.Pinned, asking: s.Asking, unguarded: s.Unguarded}
		c.tx.pin.addWatched(s.Watched)
	}
	eachRequest(new(resp.Requests), c.tx.frames, func(args [][]byte, _ []byte) {
		if c.tx.admit(command.Find(args), args) != nil {
			c.tx.abort()
		}
	})
}

func (w *writeLog) restore(s *reload.Slots, v *clusterView) {
	w.lost, w.settled = w.lost || s.Lost, s.Settled
	for _, addr := range s.Written {
		if v.layout == nil || v.shard(v.layout.ShardAt(addr)) == nil {
			w.lost = true
		} else {
			w.add(v.shard(v.layout.ShardAt(addr)))
		}
	}
}
