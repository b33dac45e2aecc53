package backend

import (
	"errors"
	"fmt"
	"net"
	"time"

	"holdfast/backend/internal/member"
	"holdfast/backend/internal/repl"
	"holdfast/backend/protocol"
	"holdfast/conf"
)

// Refusals of the sentinels' commands. Their texts are part of the protocol.
var (
	errWrongGroup = errors.New("WRONGGROUP this node belongs to another group")
	errLoading    = errors.New(loadingText)
	errNotRunID   = errors.New("NOTRUNID another process is meant; this one has a new run id")
	errNotMaster  = errors.New("NOTMASTER this node is not the master of that epoch")
)

func stale(promised uint64) error { return errors.New(protocol.StaleText(promised)) }

// initRole decides the role of a node that starts. A node of a group has none: a restarted
// master counts as a failed one, and only the group may say who is the next.
func (n *Node) initRole(cfg *conf.NodeConfig) error {
	p, found, err := member.ReadPromise(cfg.Dir)
	if err != nil {
		return err
	}
	n.group.founding.Start(p.Founding, time.Now())
	st := roleState{Promise: p, managed: cfg.Managed == "yes" || cfg.Managed == "auto" && found}
	switch {
	case st.managed:
		n.takeNodeID(cfg.Dir)
		st.kind = roleNone
		n.stream.Activate()
	case cfg.ReplicaOf != "":
		st.kind, st.master = roleReplica, cfg.ReplicaOf
	default:
		st.kind, st.serving = roleMaster, true
		n.requireAcks(cfg.WriteAcks)
	}
	n.setRole(st)
	return nil
}

// requireAcks makes writes wait for the confirmations of any acks replicas. For that they have to be
// in the stream, even if nobody reads it yet.
func (n *Node) requireAcks(acks int) {
	if acks > 0 {
		n.stream.Activate()
	}
	n.confirm.Standalone(acks)
	n.announceHolders()
}

// startFollowing connects to the master of a node that was configured as a replica.
func (n *Node) startFollowing() {
	n.roleChange.Lock()
	defer n.roleChange.Unlock()
	if st := n.roleSnapshot.Load(); st.kind == roleReplica && n.upstream.link.Load() == nil && n.life.ctx.Err() == nil {
		n.startUpstream(st.master, nil)
	}
}

// accepts returns an error if the node must not obey a command of a group's leader.
func (st *roleState) accepts(group string, epoch uint64) error {
	switch {
	case st.Group != "" && st.Group != group:
		return fmt.Errorf("%w: %s", errWrongGroup, st.Group)
	case epoch < st.Epoch:
		return stale(st.Epoch)
	}
	return nil
}

// storePromise stores the group that the node belongs to, the founding of sentinels that it obeys, and the
// epoch if it is higher than the promised one. All that is on disk when adopt returns.
func (n *Node) storePromise(group string, epoch uint64) error {
	st := *n.roleSnapshot.Load()
	next := member.Promise{Group: group, Epoch: max(st.Epoch, epoch), Founding: n.group.founding.ID(), Former: st.Former}
	if next == st.Promise {
		return nil
	}
	err := n.dirs.lockForGroup()
	if err == nil {
		if n.group.nodeID() == "" {
			n.takeNodeID(n.dirs.home)
		}
		err = next.Write(n.dirs.home)
	}
	if err != nil {
		if n.disk.LogRefusal(time.Now()) {
			n.log.Error(err.Error())
		}
		return fmt.Errorf("ERR %w", err)
	}
	if dir := n.cfg().Dir; dir != n.dirs.home { // the next start may read this directory instead
		if err := next.Write(dir); err != nil {
			n.log.Warn(err.Error())
		}
	}
	n.mu.Lock()
	st = n.role
	st.Promise, st.managed = next, true
	n.setRole(st)
	n.mu.Unlock()
	return nil
}

// sealReply returns which data this node has.
func (n *Node) sealReply() protocol.SealReply {
	return n.fitness.describe(func() protocol.SealReply {
		return protocol.SealReply{RunID: n.runID, Incarnation: n.group.incarnation(), Promised: n.roleSnapshot.Load().Epoch,
			DataEpoch: n.stream.History().DataEpoch(), Offset: int64(n.stream.Published())}
	})
}

// seal promises an epoch. Its steps must come in this order: the promise is on disk; the node has
// left its master and acknowledges nothing more to it; the node writes nothing more; and only then
// it says where its data stands.
func (n *Node) seal(group string, epoch uint64) error {
	n.roleChange.Lock()
	defer n.roleChange.Unlock()
	st := n.roleSnapshot.Load()
	if err := st.accepts(group, epoch); err != nil {
		return err
	}
	if st.Group == group && st.Epoch == epoch {
		return nil // sealed before
	}
	if err := n.storePromise(group, epoch); err != nil {
		if st.draining { // its epoch has ended, even if the node cannot store the promise
			n.resign()
		}
		return err
	}
	n.stopUpstream()
	n.resign()
	n.log.Warn("Sealed: waiting for the master of a new epoch", "epoch", epoch, "offset", n.stream.Published())
	return nil
}

// resign ends the node's role. Replies that wait for confirmations are never sent, because
// this node cannot know whether their writes survive.
func (n *Node) resign() {
	n.mu.Lock()
	wasMaster := n.role.kind == roleMaster
	if wasMaster {
		n.unit.Keys.Confirm(n.highestConfirmed()) // what is not confirmed stays hidden
		n.discarded.answeredOffset = n.unit.Keys.Confirmed()
		current, pending, _ := n.confirm.Version()
		n.group.demotion.demoted(max(current, pending), n.group.founding.ID())
	}
	st := n.role
	st.kind, st.serving, st.draining, st.master = roleNone, false, false, ""
	n.setRole(st)
	if wasMaster {
		n.clients.unblockAll("UNBLOCKED force unblock from blocking operation, instance state changed (master -> replica?)")
		n.stream.Publish()
	}
	n.mu.Unlock()
	n.confirm.Close()
	n.lease.End()
	if wasMaster {
		n.stream.Wake()
		n.dropPending()
	}
}

// promote makes the node the master of an epoch. The node does not serve yet: its barrier opens
// when the epoch record is confirmed and the group has committed the holders.
func (n *Node) promote(group string, epoch uint64, runID string, h repl.Holders) error {
	n.roleChange.Lock()
	defer n.roleChange.Unlock()
	st := n.roleSnapshot.Load()
	switch err := st.accepts(group, epoch); {
	case err != nil:
		return err
	case runID != n.runID:
		return errNotRunID
	case st.actedEpoch == epoch && st.kind == roleMaster:
		return nil
	case st.actedEpoch == epoch:
		return stale(st.Epoch)
	}
	if err := n.storePromise(group, epoch); err != nil {
		return err
	}
	n.stopUpstream()
	if err := n.fitness.err(); err != nil {
		n.resign()
		return fmt.Errorf("%s %w", protocol.NotMaster, err)
	}
	n.upstream.rejoined()
	n.mu.Lock()
	n.stream.Lead()
	end := n.stream.BeginEpoch(epoch, n.runID)
	n.lease.End()
	n.confirm.Open(h, end)
	n.group.demotion.promoted(n.group.founding.ID())
	n.unit.Keys.Inherit(end, h.N)
	st2 := n.role
	st2.kind, st2.serving, st2.actedEpoch, st2.master, st2.draining = roleMaster, false, epoch, "", false
	n.setRole(st2)
	n.leadSetup()
	n.roleChanged("")
	// The node's replicas have to reconnect. What they confirm over connections of an
	// earlier epoch does not count, and they have to learn the new id. Those that
	// reconnect at once wait for the lock; otherwise a Redis would be disconnected twice, and then pause.
	n.feeds.DropAll("this node was promoted")
	n.stream.Publish()
	n.mu.Unlock()
	n.stream.Wake()
	n.log.Info("Promoted: master of a new epoch, waiting for its barrier", "epoch", epoch, "offset", end)
	return nil
}

// openBarrier makes a promoted master serve when its holders are committed.
//
// Every probe calls it. A probe must not wait for a long command, so openBarrier first looks
// without the engine lock whether there is anything to do.
func (n *Node) openBarrier() {
	if st := n.roleSnapshot.Load(); st.kind != roleMaster || st.serving {
		return
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	st := n.role
	current, _, _ := n.confirm.Version()
	if st.kind != roleMaster || st.serving || st.draining || !st.managed || current == 0 {
		return
	}
	st.serving = true
	n.setRole(st)
	n.announceHolders()
	n.stream.Publish()
	n.log.Info("Serving as master", "epoch", st.Epoch, "holders-version", current)
}

// follow makes the node a replica of the master of an epoch.
func (n *Node) follow(group string, epoch uint64, host, port string) error {
	n.roleChange.Lock()
	defer n.roleChange.Unlock()
	addr := net.JoinHostPort(host, port)
	st := n.roleSnapshot.Load()
	switch err := st.accepts(group, epoch); {
	case err != nil:
		return err
	case st.kind == roleReplica && st.master == addr && st.actedEpoch == epoch:
		return nil
	case st.kind == roleMaster && st.actedEpoch == epoch:
		return stale(st.Epoch)
	}
	if err := n.storePromise(group, epoch); err != nil {
		return err
	}
	n.becomeReplica(addr, epoch)
	n.log.Info("Following the master of an epoch", "epoch", epoch, "master", addr)
	return nil
}

// becomeReplica begins to follow the master at addr. The caller holds roleChange.
func (n *Node) becomeReplica(addr string, epoch uint64) { n.becomeReplicaAsking(addr, epoch, nil) }

// becomeReplicaAsking is becomeReplica for FAILOVER: the node at addr is asked to take over, and
// answered is called with its reply. answered is nil otherwise.
func (n *Node) becomeReplicaAsking(addr string, epoch uint64, answered func(accepted bool)) {
	n.stopUpstream()
	n.resign()
	n.mu.Lock()
	n.stream.Follow()
	st := n.role
	st.kind, st.master, st.actedEpoch = roleReplica, addr, epoch
	n.setRole(st)
	n.roleChanged(addr)
	n.mu.Unlock()
	n.startUpstream(addr, answered)
}

// becomeStandaloneMaster carries out REPLICAOF NO ONE.
func (n *Node) becomeStandaloneMaster() {
	n.stopUpstream()
	n.upstream.awaitEnd()
	n.upstream.rejoined()
	n.group.demotion.promoted("")
	n.mu.Lock()
	n.acceptData()
	n.stream.Lead()
	n.resetKeyOffsets()
	st := n.role
	st.kind, st.serving, st.master = roleMaster, true, ""
	n.setRole(st)
	n.roleChanged("")
	n.requireAcks(n.cfg().WriteAcks)
	n.feeds.DropAll("this node became a master")
	n.stream.Publish()
	n.mu.Unlock()
	n.stream.Wake()
}

// drain stops a master from appending to the stream, and returns the offset at which the stream
// ends. It prepares a planned switchover.
func (n *Node) drain(group string, epoch uint64) (uint64, error) {
	n.roleChange.Lock()
	defer n.roleChange.Unlock()
	n.mu.Lock()
	defer n.mu.Unlock()
	st := n.role
	switch err := st.accepts(group, epoch); {
	case err != nil:
		return 0, err
	case st.kind != roleMaster || st.actedEpoch != epoch:
		return 0, errNotMaster
	}
	st.serving, st.draining = false, true
	n.setRole(st)
	n.stream.Publish()
	return n.stream.Offset(), nil
}

// changeHolders begins to change (H, N).
func (n *Node) changeHolders(group string, epoch uint64, h repl.Holders) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	switch err := n.role.accepts(group, epoch); {
	case err != nil:
		return err
	case n.role.kind != roleMaster || n.role.actedEpoch != epoch || n.role.draining:
		return errNotMaster
	}
	if n.confirm.Change(h, n.stream.Offset()) { // the change counts from this offset on, so the record must follow it
		n.announceHolders()
		n.stream.Publish()
	}
	return nil
}
