package rolechange

import "sync/atomic"

// Most client libraries ask the sentinels for the master only when they connect. A client that stayed
// connected to a demoted master would get READONLY forever. So Redis Sentinel makes a demoted master
// close its clients (CLIENT KILL TYPE normal and pubsub). A Holdfast node closes them by itself, but
// only once the sentinels report the new master: a client that reconnected earlier would be sent back
// to this node.
//
// The connections of proxies stay open when a master is demoted, because some may still carry replies.
// Proxies learn of the new master from the sentinels.

// Demotion tracks a demoted master until it has disconnected its clients.
type Demotion struct {
	founding string        // ID of the raft log of the sentinels that promoted the node; guarded by Manager.Changing
	after    atomic.Uint64 // a probe whose replica set has at least this version number shows that a new master is serving; 0 if this node was not demoted
}

// promoted resets d when the node becomes master. The founding argument is the ID of the raft log of
// the sentinels that promoted the node.
func (d *Demotion) promoted(founding string) {
	d.founding = founding
	d.after.Store(0)
}

// demoted is called when the node stops being the master. The sentinels give a version number to each set of replicas
// whose acknowledgements count; newest is the highest that this node has seen. If founding has changed, newest is
// ignored, because versions restart at 1.
func (d *Demotion) demoted(newest uint64, founding string) {
	if d.founding != "" && d.founding != founding {
		newest = 0
	}
	d.after.Store(newest + 1)
}

// Pending reports whether the node was demoted and has not yet learned that another master serves.
func (d *Demotion) Pending() bool { return d.after.Load() > 0 }

// Published reports whether a sentinel's probe shows that another node has taken over as master. The
// sentinels number each set of replicas that acknowledges writes, and version is the number in the
// probe. A number higher than any that this node saw as master belongs to a new master. Published
// returns true only once per demotion.
func (d *Demotion) Published(version uint64) bool {
	after := d.after.Load()
	return after > 0 && version >= after && d.after.CompareAndSwap(after, 0)
}
