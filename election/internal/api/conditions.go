package api

import (
	"holdfast/backend/netio/pace"
	"holdfast/backend/protocol"
	"holdfast/conf"
	"holdfast/election/internal/group"
	"holdfast/election/internal/health"
)

// conditions returns the sentinel's problems and notices. The snapshot must cover all groups.
func (s *Server) conditions(snap *Snapshot, state *group.State) protocol.Conditions {
	cs := snap.Conditions
	cs.NotInForce("", s.Settings.NotInForce())
	for _, name := range state.Names() {
		cs.NotInForce(name, conf.WarningsOf(s.ExplainGroup(state.Groups[name])))
	}
	s.watchers.reportUsers(&cs)
	return s.onsets.Stamp(cs, snap.At)
}

// watchConditions dates the conditions even if nobody asks for them. It returns when the server closes.
func (s *Server) watchConditions() {
	timer := pace.NewTimer(health.InfoPeriod)
	defer timer.Stop()
	for ; ; timer.Next() {
		select {
		case <-timer.C:
			state := s.Machine.State()
			s.conditions(s.Local.Snapshot(state.Names()...), state)
		case <-s.closed:
			return
		}
	}
}
