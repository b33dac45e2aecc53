package rolechange

import (
	"fmt"
	"net"
	"path/filepath"
	"time"

	"holdfast/backend/internal/datadir"
	"holdfast/backend/internal/repl"
	"holdfast/backend/internal/role"
	"holdfast/backend/protocol"
)

// storePromise durably records the node's group, the ID of the sentinels' raft log and the highest
// epoch seen. From then on the node rejects sentinel commands from older epochs.
func (m *Manager) storePromise(group string, epoch uint64) error {
	st := *m.SharedRole.Load()
	next := datadir.Promise{Group: group, Epoch: max(st.Epoch, epoch), Founding: m.Founding.ID(), Former: st.Former}
	if next == st.Promise {
		return nil
	}
	if err := m.writePromise(next); err != nil {
		return err
	}
	m.Mu.Lock()
	st = m.Role
	st.Promise, st.Managed = next, true
	m.set(st)
	m.Mu.Unlock()
	return nil
}

// writePromise saves to disk which group the node belongs to, and the lowest epoch for which it still accepts requests.
// The first call also locks the data directory and assigns the node ID.
func (m *Manager) writePromise(next datadir.Promise) error {
	err := m.Dirs.LockForGroup()
	if err == nil {
		if m.Identity.NodeID() == "" {
			m.Identity.LoadNodeID(m.Dirs.Home())
		}
		err = m.writePromiseTo(m.Dirs.Home(), next)
	}
	if err != nil {
		if m.Disk.LogRefusal(time.Now()) {
			m.Log.Error(err.Error())
		}
		return fmt.Errorf("ERR %w", err)
	}
	if dir := m.Config().Dir; dir != m.Dirs.Home() { // the dir setting has changed since the start, and the next start may use the new directory
		if err := m.writePromiseTo(dir, next); err != nil {
			m.Log.Warn(err.Error())
		}
	}
	return nil
}

func (m *Manager) writePromiseTo(dir string, p datadir.Promise) error {
	return m.Files.Write(filepath.Join(dir, datadir.PromiseFile), func() error { return p.Write(dir) })
}

// SealReply returns the node's identity and replication position.
func (m *Manager) SealReply() protocol.SealReply {
	return m.Fitness.Describe(func() protocol.SealReply {
		return protocol.SealReply{RunID: m.RunID, Incarnation: m.Identity.Incarnation(), Promised: m.SharedRole.Load().Epoch,
			DataEpoch: m.Stream.History().DataEpoch(), Offset: int64(m.Stream.Published())}
	})
}

// Seal implements SEAL, the first step of a failover, in which the node promises to acknowledge no
// more writes of older epochs. The order is essential: persist the new epoch, disconnect from the old
// master, stop accepting writes, and only then report the replication position.
func (m *Manager) Seal(group string, epoch uint64) error {
	m.Changing.Lock()
	defer m.Changing.Unlock()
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
	m.Upstream.Stop()
	m.resign()
	m.Log.Warn("Sealed: waiting for the master of a new epoch. The sentinels are choosing a master, and this node accepts no writes meanwhile", "epoch", epoch, "offset", m.Stream.Published())
	return nil
}

// Promote makes the node the master for the given epoch. The node does not serve clients yet. First, replicas must
// acknowledge the start of the epoch, and the sentinels must commit which replicas have to acknowledge writes; see
// OpenBarrier.
func (m *Manager) Promote(group string, epoch uint64, runID string, h repl.Holders) error {
	m.Changing.Lock()
	defer m.Changing.Unlock()
	st := m.SharedRole.Load()
	switch err := st.Accepts(group, epoch); {
	case err != nil:
		return err
	case runID != m.RunID:
		return role.ErrNotRunID
	case st.ActedEpoch == epoch && st.Kind == role.Master:
		return nil
	case st.ActedEpoch == epoch:
		return role.Stale(st.Epoch)
	}
	if err := m.storePromise(group, epoch); err != nil {
		return err
	}
	m.Upstream.Stop()
	if err := m.Fitness.Err(); err != nil {
		m.resign()
		return fmt.Errorf("%s %w", protocol.NotMaster, err)
	}
	m.Upstream.Rejoined()
	m.Mu.Lock()
	dataEpoch := m.Stream.History().DataEpoch()
	m.FenceLinks(dataEpoch, epoch)
	m.Stream.Lead()
	end := m.Stream.BeginEpoch(epoch, m.RunID)
	m.Gate.EndLease()
	m.Confirm.Open(h, end)
	m.Demotion.promoted(m.Founding.ID())
	m.Unit.Keys.Inherit(end, h.N)
	st2 := m.Role
	st2.Kind, st2.Serving, st2.ActedEpoch, st2.Master, st2.Draining = role.Master, false, epoch, "", false
	m.BeginExpiryGrace(epoch)
	m.set(st2)
	m.LeadSetup()
	m.InheritPause(dataEpoch)
	m.recordMaster("")
	// The node's replicas must reconnect: acknowledgements over connections of an earlier epoch do not
	// count, and the replicas must learn the new replication ID. They are dropped under the engine
	// lock, so a replica that reconnects at once waits until the promotion is complete. Otherwise a
	// Redis replica would be disconnected twice, and then pause before retrying.
	m.Feeds.DropAll("this node was promoted")
	m.Stream.Publish()
	m.HoldersProposed()
	m.Mu.Unlock()
	m.Stream.Wake()
	m.Log.Info("Promoted: master of a new epoch, waiting for replicas and sentinels to confirm the promotion before this node serves clients", "epoch", epoch, "offset", end)
	return nil
}

// OpenBarrier lets a newly promoted master start serving, once the sentinels have committed which
// replicas must acknowledge its writes.
//
// Every sentinel probe calls OpenBarrier. A probe must not wait for a long command, so OpenBarrier
// first checks, without the engine lock, whether there is anything to do.
func (m *Manager) OpenBarrier() {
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
	m.FenceProxies()
	st.Serving = true
	m.BeginExpiryGrace(st.ActedEpoch)
	m.set(st)
	m.Gate.AnnounceHolders()
	m.Stream.Publish()
	m.Log.Info("Serving as master", "epoch", st.Epoch, "holders-version", current)
}

// Follow makes the node a replica of host:port, which is the master for the given epoch.
func (m *Manager) Follow(group string, epoch uint64, host, port string) error {
	m.Changing.Lock()
	defer m.Changing.Unlock()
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
	m.BecomeReplica(addr, epoch, nil)
	m.Log.Info("Following the master of an epoch: the sentinels have made this node a replica of that master", "epoch", epoch, "master", addr)
	return nil
}

// Drain prepares a planned switchover. It stops this master from adding writes to its replication
// stream, and returns the stream's final offset.
func (m *Manager) Drain(group string, epoch uint64) (uint64, error) {
	m.Changing.Lock()
	defer m.Changing.Unlock()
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

// ChangeHolders starts a change of the holder set: which replicas acknowledge writes, and how many must.
func (m *Manager) ChangeHolders(group string, epoch uint64, h repl.Holders) error {
	m.Mu.Lock()
	defer m.Mu.Unlock()
	switch err := m.Role.Accepts(group, epoch); {
	case err != nil:
		return err
	case m.Role.Kind != role.Master || m.Role.ActedEpoch != epoch || m.Role.Draining:
		return role.ErrNotMaster
	}
	if m.Confirm.Change(h, m.Stream.Offset()) { // Change needs the offset from before the new replica set is announced, because the set applies from that offset
		m.HoldersProposed() // first, because it decides whether the master's disk is among the announced holders
		m.Gate.AnnounceHolders()
		m.Stream.Publish()
	}
	return nil
}
