package rolechange

import (
	"errors"

	"holdfast/backend/internal/datadir"
)

// Release implements HOLDFAST RELEASE, which the sentinels send after SENTINEL REMOVE. The node keeps its role and its
// group, so proxies and replicas notice nothing. From now on it accepts REPLICAOF, and other sentinels without a wait.
// founding identifies the sender's raft log.
func (m *Manager) Release(founding string) error {
	m.Changing.Lock()
	defer m.Changing.Unlock()
	next := m.SharedRole.Load().Promise
	if next.Group == "" || founding == "" || founding != m.Founding.ID() {
		return datadir.ErrOtherSentinels
	}
	next.Founding, next.Released = founding, true
	if err := m.writePromise(next); err != nil {
		return err
	}
	m.Feeds.LimitResyncs(0)
	m.setMembership(next)
	return nil
}

var errMonitoredAgain = errors.New("ERR REPLICAOF is not allowed: sentinels monitor this node again; run holdfast switchover, or use SENTINEL FAILOVER there")

var errDamaged = errors.New("ERR REPLICAOF is not allowed: this node's files are damaged; stop it, and repair them or move them away")

// LeaveGroup prepares a released node for REPLICAOF, and does nothing on a node without sentinels. The
// node gives up the group's ID, because its data may now diverge from that of the other members
// within one epoch. A later failover must not compare their offsets.
func (m *Manager) LeaveGroup() error {
	m.Changing.Lock()
	defer m.Changing.Unlock()
	st := m.SharedRole.Load()
	switch {
	case !st.Managed:
		return nil
	case !st.Released:
		return errMonitoredAgain
	case m.Fitness.Damaged():
		return errDamaged
	}
	next := st.Leave()
	if err := m.writePromise(next); err != nil {
		return err
	}
	m.Upstream.Stop()
	m.resign()
	m.setMembership(next)
	m.Feeds.DropAll("this node left its group")
	m.Log.Warn("REPLICAOF takes this node out of its group, which sentinels no longer monitor. Send REPLICAOF to the other nodes too", "group", st.Group)
	return nil
}

// setMembership puts a membership into effect that is already on disk.
func (m *Manager) setMembership(p datadir.Promise) {
	m.Mu.Lock()
	defer m.Mu.Unlock()
	st := m.Role
	st.Promise, st.Managed = p, !p.HasLeft()
	m.set(st)
}
