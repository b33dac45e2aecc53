package engine

import (
	"cmp"
	"slices"
	"time"

	"holdfast/election/topology"
	"holdfast/proxy/internal/discovery"
	"holdfast/proxy/internal/freshness"
)

// shard is one loop's view of a master and its replicas. A sentinel group is a single shard.
type shard struct {
	loop    *loop
	index   int              // this shard's index in loop.shards and queueSet.pools
	fresh   *freshness.Table // how far a replica must have replicated to serve each key; shared by all event loops
	lookups *lookupGate      // shared by all event loops

	topology       *topology.Topology // the latest known master and replicas; nil until they are known
	master         *node              // the topology's master; nil without a topology
	serves         bool               // the topology has a master that accepts requests, and the proxy is not cut off
	cutOff         cutOff
	planned        bool               // the latest change of master began as a planned switchover, not as a failover
	failoverAt     uint64             // when the sentinels began to choose a master, on the proxy's clock; 0 while one serves
	swapped        bool               // at the latest change, a working plain master became a replica without a failover
	resubscription *resubscription    // after a change of master, delays publishing until subscribers have subscribed at the new master; usually nil
	newMaster      *newMaster         // nil unless the master has changed lately
	toRecall       map[string][]int64 // by address, the IDs of the blocked connections that are about to be recalled

	room subscriberRoom

	held        heldUsage // the loop's requests that wait for this shard
	retired     bool      // the shard has left its cluster
	unreachable bool      // in a cluster: the latest connection to the master has failed

	term           uint32 // rises whenever the master is replaced or may have restarted (term.go); 0 if Holdfast sentinels manage the shard, or without a topology
	hadPlainMaster bool   // a plain Redis is or was the master, so a Holdfast node that replaces it lacks its scripts
	sharedTerm     uint32 // if masters replace each other without epochs: discovery's count of terms, which survives a reload; otherwise 0

	requests uint64 // how many requests the loop has sent to the shard

	roundTripDue time.Duration // see timings.beginReplies
}

// anyShard returns the shard for work that involves no keys, such as AUTH, ACL checks and pub/sub.
func (l *loop) anyShard() *shard {
	if l.cluster != nil && l.cluster.home != nil {
		return l.cluster.home
	}
	return l.shards[0]
}

// poolFor returns the node queues for this shard's master and replicas that use the protocol, user and database in key.
func (sh *shard) poolFor(key sessionKey) *queuePool { return sh.loop.queueSetFor(key).to(sh) }

// ownPool returns the node queues for this shard that authenticate as the proxy's own user.
func (sh *shard) ownPool() *queuePool {
	return sh.poolFor(sessionKey{Selection: defaults, cred: sh.loop.engine.own})
}

// pools iterates over the loop's queue pools to this shard.
func (sh *shard) pools(yield func(*queuePool) bool) {
	for s := range sh.loop.queueSets.Values {
		if !yield(s.to(sh)) {
			return
		}
	}
}

// setTopology installs a new topology and updates all of the shard's node queues.
func (sh *shard) setTopology(t *topology.Topology) {
	if t == nil {
		return
	}
	if t.Phase == topology.Switching {
		// The sentinels also switch away from a master whose event loops hang. Its last replies will not come.
		sh.planned = !sh.loop.engine.monitor.Unreachable(t.Epoch) || sh.loop.nodeAt(t.Master.Addr).executesLong
	} else if old := sh.topology; old != nil && old.Phase == topology.Stable && (t.Phase != old.Phase || !discovery.SameMaster(t, old)) {
		sh.planned = false
		sh.swapped = sh.hasPlainMaster() && sh.loop.cluster == nil && t.Phase == topology.Stable && old.Master.Up &&
			hasWorkingReplica(t, old.Master.Addr)
	}
	if t.Planned && sh.topology != nil && t.Epoch == sh.topology.Epoch+1 {
		sh.planned = true
	}
	if old := sh.topology; old != nil && old.Phase != topology.Failover && t.Phase == topology.Failover && t.GroupID != "" {
		sh.failoverAt = sh.loop.engine.clock.now()
		sh.dialEarly(t)
	}
	sh.followTerm(t)
	sh.followNewMaster()
	sh.topology, sh.master = t, sh.loop.nodeAt(t.Master.Addr)
	sh.cutOff.active = sh.cutOff.active && lacksProof(sh)
	sh.serves = t.Serves() && !sh.cutOff.active
	sh.loop.reserveHolders()
	for p := range sh.pools {
		p.follow(t)
	}
	if t.Serves() {
		sh.failoverAt = 0
	}
}

// followNewMaster makes the loop's requests wait for what the latest master lacks.
func (sh *shard) followNewMaster() {
	if sh.newMaster = sh.loop.engine.masters.newMaster(sh.index); sh.newMaster != nil && time.Since(sh.newMaster.since) < sh.newMaster.brief {
		sh.loop.io.After(sh.newMaster.brief+time.Millisecond-time.Since(sh.newMaster.since), sh.loop.settleAll)
	}
}

// hasWorkingReplica reports whether t lists the node at addr as a replica that is up.
func hasWorkingReplica(t *topology.Topology, addr string) bool {
	return slices.ContainsFunc(t.Replicas, func(n topology.Node) bool { return n.Addr == addr && n.Up })
}

// isReachable reports whether the master of a cluster's shard is not known to be down.
func (sh *shard) isReachable() bool { return sh.serves && !sh.unreachable }

// masterIsNative reports whether the master is known to be a Holdfast node rather than a plain Redis.
func (sh *shard) masterIsNative() bool {
	return sh.topology != nil && sh.master.native
}

// busyMaster returns the master if it has been executing one request for a long time, or answered its
// last PING with -BUSY; else nil.
func (sh *shard) busyMaster() *node {
	if !sh.serves {
		return nil
	}
	if n := sh.master; n.executesLong || n.answersBusy {
		return n
	}
	return nil
}

// isMaster reports whether a connection leads to the topology's master. A different run ID at the same
// address is a restarted node, which is no longer the master.
func (sh *shard) isMaster(qc *queueConn) bool {
	if sh.topology == nil || qc.addr != sh.topology.Master.Addr {
		return false
	}
	runID := cmp.Or(qc.hello.RunID, qc.node.runID)
	return sh.topology.Master.RunID == "" || runID == "" || runID == sh.topology.Master.RunID
}

// isReplaced reports whether the master process with the given run ID has been replaced, or is being
// replaced by a failover.
func (sh *shard) isReplaced(runID string) bool {
	t := sh.topology
	return t != nil && (t.Phase == topology.Failover || t.Master.RunID != "" && t.Master.RunID != runID)
}

// grace returns how long a replaced master may take to send its last replies and messages.
func (sh *shard) grace() time.Duration {
	if sh.planned || sh.swapped {
		return plannedGrace
	}
	return switchGrace
}

// replyGrace is grace, but counts from the beginning of a failover, since when the old master has had time to reply.
func (sh *shard) replyGrace() time.Duration {
	if sh.failoverAt == 0 || sh.planned {
		return sh.grace()
	}
	return max(sh.grace()-sh.loop.engine.clock.since(sh.failoverAt), 0)
}

// hasMastersOrder reports whether a replica scans keys in the same order as the master, so that SCAN
// cursors are valid on both.
func (sh *shard) hasMastersOrder(replica *node) bool {
	return replica.scanOrder != "" && replica.scanOrder == sh.master.scanOrder
}

// isGroup reports whether Holdfast sentinels manage the shard.
func (sh *shard) isGroup() bool { return sh.term == 0 && sh.loop.cluster == nil }
