package deploy

import "fmt"

// promisingNode is what the overlay adds to backend.Node.
type promisingNode interface {
	Epochs() (promised, led uint64)
	HasRole() bool
}

// Promised returns the epoch that the machine's node has promised, or 0 if it does not run.
func (m *Machine) Promised() (epoch uint64) {
	if n := m.Backend(); n != nil {
		epoch, _ = any(n).(promisingNode).Epochs()
	}
	return epoch
}

// Leads reports whether the machine's node takes itself for a master, which it no longer does after a restart.
func (m *Machine) Leads() bool {
	var led uint64
	if n := m.Backend(); n != nil {
		_, led = any(n).(promisingNode).Epochs()
	}
	return led != 0
}

// HasRole reports whether the machine's node is a master or a replica. After a restart, it waits for a leading sentinel.
func (m *Machine) HasRole() bool {
	n := m.Backend()
	return n != nil && any(n).(promisingNode).HasRole()
}

// IsHolder reports whether the machine's node knows that its acknowledgements count. After a crash, that needs a leading
// sentinel.
func (m *Machine) IsHolder() bool {
	n := m.Backend()
	return n != nil && n.Stream.CommitInfo().IsHolder()
}

// CheckEpochs checks invariant 1 of docs/internals/safety.md against what earlier calls have seen.
func (g *Group) CheckEpochs() error {
	for _, m := range g.machines {
		n := m.Backend()
		if n == nil {
			continue
		}
		promised, led := any(n).(promisingNode).Epochs()
		switch owner := g.owners[led]; {
		case promised < m.promised:
			return fmt.Errorf("epochs: the promise of %s has fallen from epoch %d to %d", m.Name, m.promised, promised)
		case led != 0 && owner != "" && owner != n.RunID:
			return fmt.Errorf("epochs: %s is the master of epoch %d, which belongs to the process %s", m.Name, led, owner)
		}
		m.promised, g.owners[led] = promised, n.RunID
	}
	return nil
}

// HasDeposedMaster reports whether a node still leads an epoch that another node has left.
func (g *Group) HasDeposedMaster() bool {
	var newest uint64
	for _, m := range g.servers() {
		newest = max(newest, m.Promised())
	}
	return g.find(func(m *Machine) bool { return m.Leads() && m.Promised() < newest }) != nil
}
