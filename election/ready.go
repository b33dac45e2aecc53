package election

import (
	"errors"
	"fmt"

	"holdfast/election/internal/group"
	"holdfast/election/internal/membership"
)

// checkReady returns nil if the other sentinels can rely on this one while one of them restarts. It
// provides the answer of /readyz.
func (s *Sentinel) checkReady() error {
	if trouble := s.whyLeaderless(); trouble != "" {
		return errors.New(trouble)
	}
	if err := s.raft.Disk().Err; err != nil {
		return fmt.Errorf("cannot write raft.db: %w", err)
	}
	verdict := make(chan error, 1)
	if !s.loop.look(func(l *loop) { verdict <- l.checkReady(l.machine.State()) }) {
		return errors.New("this sentinel is shutting down")
	}
	return <-verdict
}

// checkReady returns the first of these conditions that the sentinel does not meet, or nil:
//
//  1. It knows the leader and has a vote.
//  2. It has applied the entry that registers it. A sentinel that lost its directory has a new run ID,
//     so it then has everything that was committed before it started.
//  3. Its verdicts count: the leader accepts its reports, and it is not in TILT mode.
//  4. It can log in to every master that serves. A group without a master is not this sentinel's fault.
func (l *loop) checkReady(state *group.State) error {
	leader := l.raft.Leader()
	switch p := l.peers[leader]; {
	case leader == "":
		return errors.New("no sentinel leads at the moment")
	case !membership.Contains(l.members.voters, l.id):
		return errors.New("this sentinel has no vote yet")
	case state.Sentinels[l.id] != l.self(), leader == l.id && !l.leads():
		return errors.New("this sentinel has not caught up with the raft log yet")
	case leader != l.id && (p == nil || p.down || p.reported.ID == ""):
		return fmt.Errorf("the leader %s has not accepted a report of this sentinel: if this lasts, check sentinel-pass and the leader's client port", leader)
	case l.tilt:
		return errors.New("this sentinel is in TILT mode")
	}
	for _, name := range state.Names() {
		if g := state.Groups[name]; g.Serving() && !l.reaches(name, g.Master.Addr) {
			return fmt.Errorf("%s: this sentinel cannot monitor the master %s: if this lasts, check auth-pass and the network", name, g.Master.Addr)
		}
	}
	return nil
}

// reaches reports whether this sentinel is logged in to a node of the named group, and the node answers.
func (l *loop) reaches(name, addr string) bool {
	m := l.groups[name]
	if m == nil {
		return false
	}
	n := m.nodes[addr]
	return n != nil && n.connected && n.hello != nil && !n.down
}
