package backend

import (
	"fmt"
	"net"
	"sync/atomic"
	"time"

	"holdfast/backend/internal/member"
	"holdfast/backend/internal/repl"
	"holdfast/backend/internal/role"
	"holdfast/backend/protocol"
)

// storePromise durably records the node's group, the ID of the sentinels' raft log and the highest
// epoch seen. From then on the node rejects sentinel commands from older epochs.
func (m *roleManager) storePromise(group string, epoch uint64) error {
	st := *m.SharedRole.Load()
	next := member.Promise{Group: group, Epoch: max(st.Epoch, epoch), Founding: m.founding.ID(), Former: st.Former}
	if next == st.Promise {
		return nil
	}
	if err := m.hooks.writePromise(next); err != nil {
		return err
	}
	m.Mu.Lock()
	st = m.Role
	st.Promise, st.Managed = next, true
	m.set(st)
	m.Mu.Unlock()
	return nil
}

// sealReply returns the node's identity and replication position.
func (m *roleManager) sealReply() protocol.SealReply {
	return m.Fitness.Describe(func() protocol.SealReply {
		return protocol.SealReply{RunID: m.identity.RunID, Incarnation: m.identity.Incarnation(), Promised: m.SharedRole.Load().Epoch,
			DataEpoch: m.Stream.History().DataEpoch(), Offset: int64(m.Stream.Published())}
	})
}

// seal implements SEAL, the first step of a failover, in which the node promises to acknowledge no
// more writes of older epochs. The order is essential: persist the new epoch, disconnect from the old
// master, stop accepting writes, and only then report the replication position.
func (m *roleManager) seal(group string, epoch uint64) error {
	m.change.Lock()
	defer m.change.Unlock()
	st := m.SharedRole.Load()
	if err := st.Accepts(group, epoch); err != nil {
		return err
	}
	if st.Group == group && st.Epoch == epoch {
		return nil // a repeated request: the node has already stored this epoch
	}
	if err := m.storePromise(group, epoch); err != nil {
		if st.Draining { // a master that is handing over steps down even if it cannot persist the new epoch
			m.resign()
		}
		return err
	}
	m.upstream.stop()
	m.resign()
	m.Log.Warn("Sealed: waiting for the master of a new epoch. The sentinels are choosing a master, and this node accepts no writes meanwhile", "epoch", epoch, "offset", m.Stream.Published())
	return nil
}

// resign leaves the node without a role. On a master, replies that are waiting for acknowledgements
// from replicas are never sent, because the node cannot know whether their writes will survive.
func (m *roleManager) resign() {
	m.Mu.Lock()
	wasMaster := m.Role.Kind == role.Master
	if wasMaster {
		m.Unit.Keys.Confirm(m.gate.highestConfirmed()) // record the final confirmed offset; later writes, which replicas have not acknowledged, stay hidden from readers
		m.hooks.setAnswered(m.Unit.Keys.Confirmed())
		current, pending, _ := m.Confirm.Version()
		m.demotion.demoted(max(current, pending), m.founding.ID())
	}
	st := m.Role
	st.Kind, st.Serving, st.Draining, st.Master = role.None, false, false, ""
	m.set(st)
	if wasMaster {
		m.hooks.unblockClients("UNBLOCKED force unblock from blocking operation, instance state changed (master -> replica?)")
		m.Stream.Publish()
	}
	m.Mu.Unlock()
	m.Confirm.Close()
	m.gate.lease.End()
	if wasMaster {
		m.Stream.Wake()
		m.gate.dropPending()
	}
}

// promote makes the node the master for the given epoch (the number of a master's term). The node does
// not serve clients yet. First, replicas must acknowledge the start of the epoch, and the sentinels
// must commit which replicas have to acknowledge writes; see openBarrier.
func (m *roleManager) promote(group string, epoch uint64, runID string, h repl.Holders) error {
	m.change.Lock()
	defer m.change.Unlock()
	st := m.SharedRole.Load()
	switch err := st.Accepts(group, epoch); {
	case err != nil:
		return err
	case runID != m.identity.RunID:
		return role.ErrNotRunID
	case st.ActedEpoch == epoch && st.Kind == role.Master:
		return nil
	case st.ActedEpoch == epoch:
		return role.Stale(st.Epoch)
	}
	if err := m.storePromise(group, epoch); err != nil {
		return err
	}
	m.upstream.stop()
	if err := m.Fitness.Err(); err != nil {
		m.resign()
		return fmt.Errorf("%s %w", protocol.NotMaster, err)
	}
	m.upstream.rejoined()
	m.Mu.Lock()
	m.hooks.fenceLinks(m.Stream.History().DataEpoch(), epoch)
	m.Stream.Lead()
	end := m.Stream.BeginEpoch(epoch, m.identity.RunID)
	m.gate.lease.End()
	m.Confirm.Open(h, end)
	m.demotion.promoted(m.founding.ID())
	m.Unit.Keys.Inherit(end, h.N)
	st2 := m.Role
	st2.Kind, st2.Serving, st2.ActedEpoch, st2.Master, st2.Draining = role.Master, false, epoch, "", false
	m.hooks.beginExpiryGrace(epoch)
	m.set(st2)
	m.hooks.leadSetup()
	m.recordMaster("")
	// The node's replicas must reconnect: acknowledgements over connections of an earlier epoch do not
	// count, and the replicas must learn the new replication ID. They are dropped under the engine
	// lock, so a replica that reconnects at once waits until the promotion is complete. Otherwise a
	// Redis replica would be disconnected twice, and then pause before retrying.
	m.Feeds.DropAll("this node was promoted")
	m.Stream.Publish()
	m.Mu.Unlock()
	m.Stream.Wake()
	m.Log.Info("Promoted: master of a new epoch, waiting for replicas and sentinels to confirm the promotion before this node serves clients", "epoch", epoch, "offset", end)
	return nil
}

// openBarrier lets a newly promoted master start serving, once the sentinels have committed which
// replicas must acknowledge its writes.
//
// Every sentinel probe calls openBarrier. A probe must not wait for a long command, so openBarrier
// first checks, without the engine lock, whether there is anything to do.
func (m *roleManager) openBarrier() {
	if st := m.SharedRole.Load(); st.Kind != role.Master || st.Serving {
		return
	}
	m.Mu.Lock()
	defer m.Mu.Unlock()
	st := m.Role
	current, _, _ := m.Confirm.Version()
	if st.Kind != role.Master || st.Serving || st.Draining || !st.Managed || current == 0 {
		return
	}
	st.Serving = true
	m.hooks.beginExpiryGrace(st.ActedEpoch)
	m.set(st)
	m.gate.announceHolders()
	m.Stream.Publish()
	m.Log.Info("Serving as master", "epoch", st.Epoch, "holders-version", current)
}

// follow makes the node a replica of host:port, which is the master for the given epoch (the number of
// a master's term).
func (m *roleManager) follow(group string, epoch uint64, host, port string) error {
	m.change.Lock()
	defer m.change.Unlock()
	addr := net.JoinHostPort(host, port)
	st := m.SharedRole.Load()
	switch err := st.Accepts(group, epoch); {
	case err != nil:
		return err
	case st.Kind == role.Replica && st.Master == addr && st.ActedEpoch == epoch:
		return nil
	case st.Kind == role.Master && st.ActedEpoch == epoch:
		return role.Stale(st.Epoch)
	}
	if err := m.storePromise(group, epoch); err != nil {
		return err
	}
	m.becomeReplica(addr, epoch)
	m.Log.Info("Following the master of an epoch: the sentinels have made this node a replica of that master", "epoch", epoch, "master", addr)
	return nil
}

// becomeReplica begins to follow the master at addr. The caller holds roleManager.change.
func (m *roleManager) becomeReplica(addr string, epoch uint64) {
	m.becomeReplicaAsking(addr, epoch, nil)
}

// becomeReplicaAsking makes the node a replica of the server at addr. For the FAILOVER command, the
// answered callback is not nil: that server is then asked to become the master, and the callback
// receives its decision.
func (m *roleManager) becomeReplicaAsking(addr string, epoch uint64, answered func(accepted bool)) {
	m.upstream.stop()
	m.upstream.asked.Store(epoch == 0)
	m.resign()
	m.Mu.Lock()
	m.Stream.Follow()
	st := m.Role
	st.Kind, st.Master, st.ActedEpoch = role.Replica, addr, epoch
	m.set(st)
	m.recordMaster(addr)
	m.Mu.Unlock()
	m.upstream.start(addr, answered)
}

// drain prepares a planned switchover. It stops this master from adding writes to its replication
// stream, and returns the stream's final offset.
func (m *roleManager) drain(group string, epoch uint64) (uint64, error) {
	m.change.Lock()
	defer m.change.Unlock()
	m.Mu.Lock()
	defer m.Mu.Unlock()
	st := m.Role
	switch err := st.Accepts(group, epoch); {
	case err != nil:
		return 0, err
	case st.Kind != role.Master || st.ActedEpoch != epoch:
		return 0, role.ErrNotMaster
	}
	st.Serving, st.Draining = false, true
	m.set(st)
	m.Stream.Publish()
	return m.Stream.Offset(), nil
}

// changeHolders starts a change of the holder set: which replicas acknowledge writes, and how many must.
func (m *roleManager) changeHolders(group string, epoch uint64, h repl.Holders) error {
	m.Mu.Lock()
	defer m.Mu.Unlock()
	switch err := m.Role.Accepts(group, epoch); {
	case err != nil:
		return err
	case m.Role.Kind != role.Master || m.Role.ActedEpoch != epoch || m.Role.Draining:
		return role.ErrNotMaster
	}
	if m.Confirm.Change(h, m.Stream.Offset()) { // Change needs the offset from before the new replica set is announced, because the set applies from that offset
		m.gate.announceHolders()
		m.Stream.Publish()
	}
	return nil
}

// Most client libraries ask the sentinels for the master only when they connect. A client that stayed
// connected to a demoted master would get READONLY forever. So Redis Sentinel makes a demoted master
// close its clients (CLIENT KILL TYPE normal and pubsub). A Holdfast node closes them by itself, but
// only once the sentinels report the new master: a client that reconnected earlier would be sent back
// to this node.
//
// The connections of proxies stay open when a master is demoted, because some may still carry replies.
// Proxies learn of the new master from the sentinels.

// demotion tracks a demoted master until it has disconnected its clients.
type demotion struct {
	founding string        // ID of the raft log of the sentinels that promoted the node; guarded by roleManager.change
	after    atomic.Uint64 // a probe whose replica set has at least this version number shows that a new master is serving; 0 if this node was not demoted
}

// promoted resets d when the node becomes master. The founding argument is the ID of the raft log of
// the sentinels that promoted the node.
func (d *demotion) promoted(founding string) {
	d.founding = founding
	d.after.Store(0)
}

// demoted is called when the node stops being the master. The sentinels give a version number to each
// set of replicas whose acknowledgements count; newest is the highest that this node has seen.
// founding is the ID of the sentinels' raft log. If the log has changed, newest is ignored, because
// versions restart at 1.
func (d *demotion) demoted(newest uint64, founding string) {
	if d.founding != "" && d.founding != founding {
		newest = 0
	}
	d.after.Store(newest + 1)
}

// pending reports whether the node was demoted and has not yet learned that another master serves.
func (d *demotion) pending() bool { return d.after.Load() > 0 }

// published reports whether a sentinel's probe shows that another node has taken over as master. The
// sentinels number each set of replicas that acknowledges writes, and version is the number in the
// probe. A number higher than any that this node saw as master belongs to a new master. published
// returns true only once per demotion.
func (d *demotion) published(version uint64) bool {
	after := d.after.Load()
	return after > 0 && version >= after && d.after.CompareAndSwap(after, 0)
}

// sentinelPropagation is the time allowed for the sentinel leader's decision to reach the other sentinels, any of which
// a client may query.
const sentinelPropagation = 200 * time.Millisecond

// closeClients disconnects all clients except proxies from a demoted master, so that they reconnect to
// the new master. It first waits for the news to reach all sentinels.
func (n *Node) closeClients() {
	select {
	case <-n.Tasks.Context().Done():
		return
	case <-time.After(sentinelPropagation):
	}
	n.Mu.Lock()
	defer n.Mu.Unlock()
	if n.Role.Kind == role.Master {
		return
	}
	closed := n.clients.kill(nil, func(c *session) bool { return !c.native })
	if closed > 0 {
		n.Log.Info("Disconnected clients so that they reconnect to the new master", "clients", closed, "master", n.Role.Master)
	}
}
