package election

import "holdfast/election/topology"

// Observe reports a group's topologies, and the epoch and text of each +possible-loss. It ends with the process.
func (s *Sentinel) Observe(group string, see func(*topology.Topology), seeLoss func(epoch uint64, text string)) {
	<-s.running
	s.events.Subscribe(&lossObserver{s, seeLoss})
	for {
		t, next := s.machine.Watch(group).Next()
		see(t)
		<-next
	}
}

type lossObserver struct {
	sentinel *Sentinel
	see      func(epoch uint64, text string)
}

func (o *lossObserver) Event(group, name, text string) {
	if name == "+possible-loss" {
		o.see(o.sentinel.machine.State().Groups[group].Epoch, text)
	}
}

// LeadingTerm returns the raft term in which the sentinel takes itself for the leader, or 0. It takes no lock.
func (s *Sentinel) LeadingTerm() uint64 {
	if s.raft == nil || !s.raft.IsLeader() {
		return 0
	}
	return s.raft.Term()
}
