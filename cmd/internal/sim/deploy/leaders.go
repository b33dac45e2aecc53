package deploy

import "fmt"

// witnessID is the raft ID of a witness. The other sentinels have their machines' addresses.
const witnessID = "witness"

// HandOver asks the leading sentinel to transfer the raft leadership, as it does by itself before a shutdown, or when
// another sentinel reaches more.
func (g *Group) HandOver(to *Machine) error {
	leader := g.Leader()
	if leader == nil {
		return fmt.Errorf("no sentinel leads that could hand over to %s", to.Name)
	}
	id := to.Addr.String()
	if to.Node == nil {
		id = witnessID
	}
	return g.send(leader.at(sentinelPort), "HOLDFAST", "LEAD", "TRANSFER", id)
}

// CheckLeaders checks that no two sentinels lead in the same raft term. That rests on the votes in their files.
func (g *Group) CheckLeaders() error {
	leaders := map[uint64]*Machine{}
	for _, m := range g.machines {
		term := m.leadingTerm()
		if other := leaders[term]; term != 0 && other != nil && !g.lostVotes {
			return fmt.Errorf("leaders: the sentinels of %s and %s both lead in term %d", other.Name, m.Name, term)
		}
		leaders[term] = m
	}
	return nil
}

// leadingTerm returns the raft term in which the machine's sentinel takes itself for the leader, or 0.
func (m *Machine) leadingTerm() uint64 {
	if !m.Sentinel.Running() || m.sentinel == nil {
		return 0
	}
	return m.sentinel.LeadingTerm()
}
