package engine

import (
	"time"

	"holdfast/backend/dense"
	"holdfast/proxy/internal/cluster"
)

// clusterView is one event loop's view of a Redis Cluster.
type clusterView struct {
	loop     *loop
	layout   *cluster.Layout     // nil until the first layout is known
	active   []*shard            // the shards that own slots, in the order of their lowest slots
	home     *shard              // the shard for work without keys; nil while no shard owns a slot
	standIn  *shard              // takes the work without keys since another master left it unanswered; usually nil
	watched  map[*nodeQueue]bool // the node queues for which watchKeyless runs
	monitors dense.Map[*client, *monitorTaps]
	trackers dense.Set[*tracker]
	order    messageOrder

	// placeholder is the value of client.current while the client's router has requests pending. It never holds a
	// request. Code that needs a real node queue sees that the client is busy elsewhere, and waits.
	placeholder *nodeQueue

	redirectedAt   [cluster.Slots]uint64 // when a node last refused a request for each slot, on the proxy's clock
	lastRedirectAt uint64                // the latest time in redirectedAt
}

// unsettledFor is how long a slot counts as moving after a node has refused a request for it. By then
// the layout shows a migration that is still in progress.
const unsettledFor = 500 * time.Millisecond

func newClusterView(l *loop) *clusterView {
	v := &clusterView{loop: l, watched: map[*nodeQueue]bool{}, placeholder: &nodeQueue{loop: l, shard: &shard{loop: l, serves: true}}}
	v.order.view = v
	return v
}

// install makes the loop route by the given layout, unless it has a newer one. layout may be nil.
func (v *clusterView) install(layout *cluster.Layout) {
	if layout == nil || v.layout != nil && layout.Version <= v.layout.Version {
		return
	}
	l := v.loop
	for len(l.shards) < len(layout.Shards) {
		l.addShard()
	}
	v.layout, v.active = layout, nil
	for _, i := range layout.Active() {
		v.active = append(v.active, l.shards[i])
	}
	v.home = v.ownerOfHighestSlot()
	for i, t := range layout.Shards {
		if sh := l.shards[i]; t != sh.topology {
			sh.retired, sh.unreachable = t.Master.Addr == "", false
			sh.setTopology(t)
		}
	}
	l.reviewHubs()
	v.moveListeners()
	v.reviewDedicated()
}

// ownerOfHighestSlot chooses the home shard. It rarely changes, because redis-cli moves a shard's lowest
// slots first.
func (v *clusterView) ownerOfHighestSlot() *shard {
	for slot := cluster.Slots - 1; slot >= 0; slot-- {
		if sh := v.owner(slot); sh != nil {
			return sh
		}
	}
	return nil
}

// addShard adds a shard without a topology. All shards share one freshness table: for plain Redis it
// records only when keys were written, which stays true when they move to another shard.
func (l *loop) addShard() {
	sh := &shard{loop: l, index: len(l.shards), fresh: l.shards[0].fresh, lookups: l.engine.lookupGateOf(len(l.shards))}
	sh.room.shard = sh
	l.shards = append(l.shards, sh)
	for s := range l.queueSets.Values {
		s.addPool(sh)
	}
}

// owner returns the shard that owns a slot, or nil if none is known.
func (v *clusterView) owner(slot int) *shard {
	if v.layout == nil {
		return nil
	}
	return v.shard(v.layout.Owner(slot))
}

// shardNamedBy returns the shard whose master a redirect names, or nil if the layout has no such master:
// the proxy never connects to an address that it knows only from a reply. from is the address of the
// node that sent the redirect. Its host applies if the redirect names none.
func (v *clusterView) shardNamedBy(from, announced string) *shard {
	return v.shard(v.layout.ShardAt(v.layout.Resolve(announced, from)))
}

func (v *clusterView) shard(index int) *shard {
	if index == cluster.NoShard {
		return nil
	}
	return v.loop.shards[index]
}

// isWorking reports whether the node at addr is a member that neither the cluster nor a poll has found down.
func (v *clusterView) isWorking(addr string) bool {
	for at, m := range v.layout.Nodes {
		if at == addr && !m.Failed {
			return v.loop.engine.source.Responds(addr)
		}
	}
	return false
}

// reachableShard returns the home shard, or another one if its master is down or has been silent.
func (v *clusterView) reachableShard() *shard {
	if v.standIn != nil && v.standIn.isReachable() {
		return v.standIn
	}
	if v.home != nil && v.home.isReachable() {
		return v.home
	}
	for _, sh := range v.active {
		if sh.isReachable() {
			return sh
		}
	}
	return v.loop.anyShard()
}

// noteRedirect records that a node has refused a request for a slot, which may be noSlot, and asks for a
// new layout.
func (v *clusterView) noteRedirect(slot int) {
	if slot >= 0 {
		v.lastRedirectAt = v.loop.engine.clock.coarse()
		v.redirectedAt[slot] = v.lastRedirectAt
	}
	v.loop.engine.source.Refresh()
}

// noteUnreachable records that the connection to a shard's master has failed, and asks for a new layout.
func (v *clusterView) noteUnreachable(sh *shard) {
	sh.unreachable = true
	v.loop.engine.source.Refresh()
}

// isMoving reports whether requests for a slot are likely to be refused. The layout must be known.
func (v *clusterView) isMoving(slot int) bool {
	return v.layout.Moving(slot) || v.isRecent(v.lastRedirectAt) && v.isRecent(v.redirectedAt[slot])
}

func (v *clusterView) isRecent(at uint64) bool {
	return at != 0 && time.Duration(v.loop.engine.clock.coarse()-at)*time.Millisecond < unsettledFor
}
