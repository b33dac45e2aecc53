package election

import "holdfast/election/topology"

// Observe reports a group's topologies, and each +odown and +possible-loss with its epoch. It ends with the process.
func (s *Sentinel) Observe(group string, see func(*topology.Topology), seeEvent func(epoch uint64, name, text string)) {
	<-s.running
	s.events.Subscribe(&eventObserver{s, seeEvent})
	for {
		t, next := s.machine.Watch(group).Next()
		see(t)
		<-next
	}
}

type eventObserver struct {
	sentinel *Sentinel
	see      func(epoch uint64, name, text string)
}

func (o *eventObserver) Event(group, name, text string) {
	if name == "+possible-loss" || name == "+odown" || name == "+waiting" {
		o.see(o.sentinel.machine.State().Groups[group].Epoch, name, text)
	}
}

// LeadingTerm returns the raft term in which the sentinel takes itself for the leader, or 0. It takes no lock.
func (s *Sentinel) LeadingTerm() uint64 {
	if s.raft == nil || !s.raft.IsLeader() {
		return 0
	}
	return s.raft.Term()
}
