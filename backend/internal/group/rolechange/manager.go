package rolechange

import (
	"errors"
	"net"
	"sync"
	"time"

	"holdfast/backend/internal/datadir"
	"holdfast/backend/internal/engine"
	"holdfast/backend/internal/group/identity"
	"holdfast/backend/internal/persist"
	"holdfast/backend/internal/role"
	"holdfast/backend/protocol"
	"holdfast/conf"
)

// Gate is the part of the node that delays replies until their writes are confirmed. Requests never use it through
// this interface. The engine lock is held, except for EndLease and DropPending.
type Gate interface {
	HighestConfirmed() uint64 // returns the highest offset that enough replicas have acknowledged
	RequireAcks(acks int)     // sets how many replicas must acknowledge the writes of a master without sentinels
	AnnounceHolders()         // writes to the stream which replicas must acknowledge
	ResetReadable()           // updates the offset up to which a node that is not a master shows its data
	ResetKeyOffsets()         // forgets the unconfirmed writes, and never sends the replies that wait for them
	DropPending()             // disconnects the clients whose replies are delayed
	EndLease()                // ends the master's lease
}

// Deps is what a Manager needs from its node. Its functions are called with the engine lock held.
type Deps struct {
	*engine.State
	Gate      Gate
	Upstream  *Upstream
	Identity  *identity.Identity
	Dirs      *persist.Dirs
	Disk      *persist.Disk
	AOF       *persist.AOF
	Discarded *persist.Discarded

	BeforeChange     func(next role.Kind)          // called before Role is replaced
	AfterChange      func()                        // called after Role is replaced
	HoldersProposed  func()                        // called after a master has got new holders
	InheritPause     func(dataEpoch uint64)        // at a promotion, continues the CLIENT PAUSE of the previous master
	UnblockClients   func(text string)             // ends all blocking commands with an error
	BeginExpiryGrace func(epoch uint64)            // suspends expiry on a new master
	FenceLinks       func(dataEpoch, epoch uint64) // at a promotion, closes the proxy connections from before another master's epoch
	FenceProxies     func()                        // before a master serves, closes the links of former holders of the floating address, and awaits the proxies' sessions
	LeadSetup        func()                        // makes this node the source of the group's scripts, users and settings
}

// Manager performs every role change of a node. Its methods take the engine lock themselves, unless they
// say that it is held.
type Manager struct {
	Deps

	Changing     sync.Mutex // held during a role change; acquired before the engine lock
	Founding     datadir.Founding
	SoleSentinel datadir.SoleSentinel
	Demotion     Demotion

	InheritedCutoff protocol.Cutoff // left by an earlier process
	promisedAtStart uint64
}

// LastRoleEpoch returns the highest epoch in which the node can have been a master or a replica.
func (m *Manager) LastRoleEpoch() uint64 {
	return max(m.promisedAtStart, m.SharedRole.Load().ActedEpoch)
}

// set replaces the role state. The engine lock is held.
func (m *Manager) set(next role.State) {
	m.BeforeChange(next.Kind)
	m.Role = next
	m.Gate.ResetReadable() // first update the offset up to which reads may be served, because other goroutines use it as soon as they see the new role
	m.SharedRole.Store(&next)
	m.RefreshFlags()
	m.AfterChange()
}

// Init sets the role at startup. A node managed by sentinels starts without a role: a restarted master
// is treated as failed, and only the sentinels may choose the next master.
func (m *Manager) Init(cfg *conf.NodeConfig) error {
	p, found, err := datadir.ReadPromise(cfg.Dir)
	if err != nil {
		return err
	}
	if found { // the previous process may have renamed the file without making that durable
		if err := conf.SyncDir(cfg.Dir); err != nil {
			m.Log.Warn("Cannot sync the data directory: check the disk", "err", err)
		}
	}
	m.InheritedCutoff, m.promisedAtStart = readCutoff(cfg.Dir), p.Epoch
	m.Founding.Start(p.Founding, time.Now())
	st := role.State{Promise: p, Managed: cfg.Managed == "yes" || cfg.Managed == "auto" && found && !p.HasLeft()}
	switch {
	case st.Managed:
		m.Identity.LoadNodeID(cfg.Dir)
		st.Kind = role.None
		m.Stream.Activate()
	case cfg.ReplicaOf != "":
		st.Kind, st.Master = role.Replica, cfg.ReplicaOf
	default:
		st.Kind, st.Serving = role.Master, true
		m.Gate.RequireAcks(cfg.WriteAcks)
	}
	m.set(st)
	return nil
}

// StartFollowing connects to the master of a node that was configured as a replica.
func (m *Manager) StartFollowing() {
	m.Changing.Lock()
	defer m.Changing.Unlock()
	if st := m.SharedRole.Load(); st.Kind == role.Replica && m.Upstream.Link() == nil && !m.Tasks.Canceled() {
		m.Upstream.start(st.Master, nil)
	}
}

// Reconnect disconnects from the master and connects again.
func (m *Manager) Reconnect() {
	m.Changing.Lock()
	defer m.Changing.Unlock()
	if st := m.SharedRole.Load(); st.Kind == role.Replica && !m.Tasks.Canceled() {
		m.Upstream.Stop()
		m.Upstream.start(st.Master, nil)
	}
}

// SetDraining turns draining on or off. A draining master appends nothing to the replication stream,
// not even pings or deletions of expired keys. The engine lock is held.
func (m *Manager) SetDraining(quiet bool) {
	st := m.Role
	st.Draining = quiet
	m.set(st)
}

// recordMaster updates the replicaof setting after a role change. In a group it also rewrites that one
// directive in the configuration file, and preserves the rest, which may have been edited for the next
// start. The engine lock is held.
func (m *Manager) recordMaster(master string) {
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

// resign leaves the node without a role. On a master, replies that are waiting for acknowledgements
// from replicas are never sent, because the node cannot know whether their writes will survive.
func (m *Manager) resign() {
	m.Mu.Lock()
	wasMaster := m.Role.Kind == role.Master
	if wasMaster {
		m.Unit.Keys.Confirm(m.Gate.HighestConfirmed()) // record the final confirmed offset; later writes, which replicas have not acknowledged, stay hidden from readers
		m.Discarded.SetAnswered(m.Unit.Keys.Confirmed())
		current, pending, _ := m.Confirm.Version()
		m.Demotion.demoted(max(current, pending), m.Founding.ID())
	}
	st := m.Role
	st.Kind, st.Serving, st.Draining, st.Master = role.None, false, false, ""
	m.set(st)
	if wasMaster {
		m.UnblockClients("UNBLOCKED force unblock from blocking operation, instance state changed (master -> replica?)")
		m.Stream.Publish()
	}
	m.Mu.Unlock()
	m.Confirm.Close()
	m.Gate.EndLease()
	if wasMaster {
		m.Stream.Wake()
		m.Gate.DropPending()
	}
}

// BecomeReplica makes the node a replica of the server at addr. For the FAILOVER command, the
// answered callback is not nil: that server is then asked to become the master, and the callback
// receives its decision. The caller holds m.Changing.
func (m *Manager) BecomeReplica(addr string, epoch uint64, answered func(accepted bool)) {
	m.Upstream.Stop()
	m.Upstream.Asked.Store(epoch == 0)
	m.resign()
	m.Mu.Lock()
	m.Stream.Follow()
	st := m.Role
	st.Kind, st.Master, st.ActedEpoch = role.Replica, addr, epoch
	m.set(st)
	m.recordMaster(addr)
	m.Mu.Unlock()
	m.Upstream.start(addr, answered)
}

// RenewIdentity replaces the node ID and the incarnation when the sentinels report that another process has the same
// IDs. A master or replica keeps its IDs, because its acknowledgements are recorded under them; the result is then
// false, and the other process must change instead.
func (m *Manager) RenewIdentity(why string) bool {
	m.Changing.Lock()
	defer m.Changing.Unlock()
	if m.SharedRole.Load().Kind != role.None || m.Loading.Load() {
		return false
	}
	m.Identity.Renew(true, why)
	return true
}
