package rolechange

import (
	"holdfast/backend/internal/repl"
	"holdfast/backend/internal/role"
)

// ReplicaOf implements REPLICAOF host port. The node's own replicas stay connected, and notice nothing
// if the new master accepts a partial resync with the same replication ID. Otherwise they are
// disconnected when the ID or the data changes.
func (m *Manager) ReplicaOf(addr string) {
	m.Changing.Lock()
	defer m.Changing.Unlock()
	if m.SharedRole.Load().Managed {
		return
	}
	m.BecomeReplica(addr, 0, nil)
	m.Log.Info("Before turning into a replica, using my own master parameters to synthesize a cached master", "master", addr)
}

// ReplicaOfNoOne implements REPLICAOF NO ONE. It does nothing on a master or in a group.
func (m *Manager) ReplicaOfNoOne() {
	m.Changing.Lock()
	defer m.Changing.Unlock()
	if st := m.SharedRole.Load(); st.Kind == role.Master || st.Managed {
		return
	}
	m.becomeStandaloneMaster()
	m.Log.Info("MASTER MODE enabled")
}

func (m *Manager) becomeStandaloneMaster() {
	m.Upstream.Stop()
	m.Upstream.AwaitEnd()
	m.Upstream.Rejoined()
	m.Demotion.promoted("")
	m.Mu.Lock()
	m.acceptData()
	m.Stream.Lead()
	m.Gate.ResetKeyOffsets()
	st := m.Role
	st.Kind, st.Serving, st.Master = role.Master, true, ""
	m.set(st)
	m.recordMaster("")
	m.Gate.RequireAcks(m.Config().WriteAcks)
	m.Feeds.DropAll("this node became a master")
	m.Stream.Publish()
	m.Mu.Unlock()
	m.Stream.Wake()
}

// acceptData handles REPLICAOF NO ONE on a replica whose data is known to differ from its master's. It
// declares the data valid and gives it a new replication ID, so this node's replicas resync fully and
// the AOF is rewritten. The caller holds the engine lock.
func (m *Manager) acceptData() {
	if err := m.Fitness.Err(); err != nil {
		m.Log.Warn("Becoming a master with data that differs from the former master's; replicas of this node will need a full resync", "reason", err)
		at := m.Stream.Position()
		m.Stream.Reset(repl.NewHistory(repl.NewID(), at.Epoch, at.Offset), at.Offset, 0)
		m.Fitness.Restore()
		m.AOF.Resume()
	}
}
