package failover

import (
	"slices"

	"holdfast/election/internal/group"
)

// promise is what guarantees.md tells users: unless they chose otherwise or forced a failover, an acknowledged
// write is missing only if every disk and memory that held it is lost. The sentinels must also announce each
// loss, but an announcement alone excuses none.
type promise struct {
	waivers  []*group.Choose // the choices that were made under a setting or command that accepts a loss
	waivedAt uint64          // the epoch of the last of them that announced one

	// alone has the writes that a master acknowledged without any replica, each with that master. A replica's later
	// copy counts once the group has holders again.
	alone map[record]*modelNode
}

// noteWaiver records whether the users accept a loss at the moment of a choice.
func (w *world) noteWaiver(g *group.Group, c group.Command) {
	if c, ok := c.(*group.Choose); ok && (g.Settings.WriteAcks == 0 || g.Settings.Available || g.Attempt.Cause == group.ForForce) {
		w.waivers = append(w.waivers, c)
	}
}

// noteAnswer records whether n has acknowledged r alone.
func (w *world) noteAnswer(n *modelNode, r record) {
	if n.inForce.n == 0 && (n.pending == nil || n.pending.n == 0) && w.group().Holders.N == 0 {
		w.alone[r] = n
	}
}

// excuse frees later masters from the writes that the promise does not cover. c has announced a loss.
func (w *world) excuse(c *group.Choose) {
	if slices.Contains(w.waivers, c) {
		w.kept, w.waivedAt = nil, c.Epoch
		return
	}
	held := map[record]bool{}
	for _, n := range w.nodes {
		for _, r := range n.held() {
			held[r] = held[r] || w.alone[r] == nil || w.alone[r] == n
		}
	}
	w.kept = slices.DeleteFunc(slices.Clone(w.kept), func(r record) bool { return !held[r] })
}

// held returns the writes in the node's memory or, if its process has ended, on its disk.
func (n *modelNode) held() []record {
	if n.alive || n.w.durable {
		return slices.Concat(n.history, n.store.written)
	}
	return n.store.written
}
