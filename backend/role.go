package backend

import (
	"errors"
	"net"
	"sync"
	"time"

	"holdfast/backend/internal/engine"
	"holdfast/backend/internal/identity"
	"holdfast/backend/internal/member"
	"holdfast/backend/internal/repl"
	"holdfast/backend/internal/role"
	"holdfast/conf"
)

// roleManager owns the node's role and performs every role change. The order of the steps in its methods
// is what preserves acknowledged writes; see docs/safety.md.
type roleManager struct {
	change       sync.Mutex // held during a role change; acquired before the engine lock
	founding     member.Founding
	soleSentinel member.SoleSentinel
	demotion     demotion

	*engine.State
	gate     *ackGate
	upstream *upstream
	identity *identity.Identity
	hooks    roleHooks
}

// roleHooks are the callbacks through which a role change updates the parts of the node other than
// replication. All except writePromise are called with the engine lock held.
type roleHooks struct {
	writePromise     func(member.Promise) error
	changing         func(next role.Kind)
	setAnswered      func(offset uint64)
	unblockClients   func(text string)
	beginExpiryGrace func(epoch uint64)
	fenceLinks       func(dataEpoch, epoch uint64)
	leadSetup        func()
	resumeAOF        func()
}

// set replaces the role state. The engine lock is held.
func (m *roleManager) set(next role.State) {
	m.hooks.changing(next.Kind)
	m.Role = next
	m.gate.resetReadable() // first update the offset up to which reads may be served, because other goroutines use it as soon as they see the new role
	m.SharedRole.Store(&next)
	m.RefreshFlags()
}

// init sets the role at startup. A node managed by sentinels starts without a role: a restarted master
// is treated as failed, and only the sentinels may choose the next master.
func (m *roleManager) init(cfg *conf.NodeConfig) error {
	p, found, err := member.ReadPromise(cfg.Dir)
	if err != nil {
		return err
	}
	m.founding.Start(p.Founding, time.Now())
	st := role.State{Promise: p, Managed: cfg.Managed == "yes" || cfg.Managed == "auto" && found && !p.HasLeft()}
	switch {
	case st.Managed:
		m.identity.LoadNodeID(cfg.Dir)
		st.Kind = role.None
		m.Stream.Activate()
	case cfg.ReplicaOf != "":
		st.Kind, st.Master = role.Replica, cfg.ReplicaOf
	default:
		st.Kind, st.Serving = role.Master, true
		m.gate.requireAcks(cfg.WriteAcks)
	}
	m.set(st)
	return nil
}

// startFollowing connects to the master of a node that was configured as a replica.
func (m *roleManager) startFollowing() {
	m.change.Lock()
	defer m.change.Unlock()
	if st := m.SharedRole.Load(); st.Kind == role.Replica && m.upstream.link.Load() == nil && !m.Tasks.Canceled() {
		m.upstream.start(st.Master, nil)
	}
}

// restartUpstream disconnects from the master and connects again.
func (m *roleManager) restartUpstream() {
	m.change.Lock()
	defer m.change.Unlock()
	if st := m.SharedRole.Load(); st.Kind == role.Replica && !m.Tasks.Canceled() {
		m.upstream.stop()
		m.upstream.start(st.Master, nil)
	}
}

// replicate implements REPLICAOF host port. The node's own replicas stay connected, and notice nothing
// if the new master accepts a partial resync with the same replication ID. Otherwise they are
// disconnected when the ID or the data changes (Continue, resync.install).
func (m *roleManager) replicate(addr string) {
	m.change.Lock()
	defer m.change.Unlock()
	if m.SharedRole.Load().Managed {
		return
	}
	m.becomeReplica(addr, 0)
	m.Log.Info("Before turning into a replica, using my own master parameters to synthesize a cached master", "master", addr)
}

func (m *roleManager) replicaOfNoOne() {
	m.change.Lock()
	defer m.change.Unlock()
	if st := m.SharedRole.Load(); st.Kind == role.Master || st.Managed {
		return
	}
	m.becomeStandaloneMaster()
	m.Log.Info("MASTER MODE enabled")
}

// becomeStandaloneMaster implements REPLICAOF NO ONE.
func (m *roleManager) becomeStandaloneMaster() {
	m.upstream.stop()
	m.upstream.awaitEnd()
	m.upstream.rejoined()
	m.demotion.promoted("")
	m.Mu.Lock()
	m.acceptData()
	m.Stream.Lead()
	m.gate.resetKeyOffsets()
	st := m.Role
	st.Kind, st.Serving, st.Master = role.Master, true, ""
	m.set(st)
	m.recordMaster("")
	m.gate.requireAcks(m.Config().WriteAcks)
	m.Feeds.DropAll("this node became a master")
	m.Stream.Publish()
	m.Mu.Unlock()
	m.Stream.Wake()
}

// acceptData handles REPLICAOF NO ONE on a replica whose data is known to differ from its master's. It
// declares the data valid and gives it a new replication ID, so this node's replicas resync fully and
// the AOF is rewritten. The caller holds the engine lock.
func (m *roleManager) acceptData() {
	if err := m.Fitness.Err(); err != nil {
		m.Log.Warn("Becoming a master with data that differs from the former master's; replicas of this node will need a full resync", "reason", err)
		at := m.Stream.Position()
		m.Stream.Reset(repl.NewHistory(repl.NewID(), at.Epoch, at.Offset), at.Offset, 0)
		m.Fitness.Restore()
		m.hooks.resumeAOF()
	}
}

// setDraining turns draining on or off. A draining master appends nothing to the replication stream,
// not even pings or deletions of expired keys. The engine lock is held.
func (m *roleManager) setDraining(quiet bool) {
	st := m.Role
	st.Draining = quiet
	m.set(st)
}

// recordMaster updates the replicaof setting after a role change. In a group it also rewrites that one
// directive in the configuration file, and preserves the rest, which may have been edited for the next
// start. The engine lock is held.
func (m *roleManager) recordMaster(master string) {
	text := ""
	if host, port, err := net.SplitHostPort(master); err == nil {
		text = host + " " + port
	}
	if before, _ := m.Settings.Value("replicaof"); before == text {
		return
	}
	if err := m.Settings.Put(conf.Pair{Name: "replicaof", Value: text}); err != nil {
		m.Log.Warn("Cannot update the replicaof setting after a role change; CONFIG GET replicaof still shows the old value", "err", err)
	}
	if !m.Role.Managed || m.Settings.File() == "" || m.Tasks.Canceled() {
		return
	}
	m.Tasks.Go(func() {
		if err := m.Settings.RewriteOnly("replicaof"); err != nil && !errors.Is(err, conf.ErrNoFile) {
			m.Log.Warn("Cannot write the new role to the configuration file: " + err.Error())
		}
	})
}
