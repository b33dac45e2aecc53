package failover

import (
	"fmt"
	"time"

	"holdfast/backend/protocol"
	"holdfast/election/internal/group"
)

// endlessFor is how long a node must report a runaway script before the leader acts.
const endlessFor = time.Second

// scripts stops runaway Lua scripts that block a node. It returns a notice for the operator if a
// script cannot be stopped, or "". In these rules, H is the set of replicas that count toward
// write-acks:
//
//  1. The node must itself report the script for endlessFor, because busy-script-limit is a node setting.
//  2. The leader sends HOLDFAST ENDSCRIPT. This kills the script unless it has written.
//  3. If the master's script has written, the group fails over as if the master had died, provided it can do so
//     without the master, which rejects SEAL during the script. That needs an eligible replica, and enough members of
//     H that one has every acknowledged write (see choose).
//  4. A node that is not the master gets rid of such a script by a restart (stuck.go).
func (s *step) scripts() (remark string) {
	g := s.g
	for _, addr := range g.Addrs() {
		n := s.a.node(addr)
		switch left := endlessFor - s.now.Sub(n.endlessSince); {
		case !n.runsAway() || n.lost:
		case left > 0:
			s.wake(left)
		case n.probe.Vitals.Restartable: // one of the script's commands is stuck, and would not notice the kill
		case !n.probe.ScriptWrote:
			s.call(addr, protocol.Request{Command: protocol.EndScript})
		case addr == g.Master.Addr:
			remark = s.replaceBusy(n.probe.Script)
		}
	}
	return remark
}

// replaceBusy begins a failover from a master whose script cannot be ended.
func (s *step) replaceBusy(script string) (remark string) {
	g := s.g
	busy := fmt.Sprintf("the master %s runs a script that does not end, and that cannot be killed because it has written (%s)", g.Master.Addr, script)
	up := 0
	for _, addr := range g.Others() {
		if n := s.a.node(addr); n.probe != nil && s.up(addr) && g.Holders.Has(n.probe.Incarnation) {
			up++
		}
	}
	fit := s.candidate(func(string) bool { return true }) != ""
	if !fit || lowered(g) || g.Holders.N > 0 && up < needed(g.Holders) {
		return busy + ", and too few replicas are up for another node to take over. Wait for the script to end, or " + killAdvice
	}
	remark = busy + "; another node" + protocol.PhraseTakesOver
	if g.Reason != remark {
		s.explain(remark) // commit the reason first, so that every sentinel logs it
		return remark
	}
	s.seal(max(g.Epoch, s.promised())+1, group.ForAsked, "", 0)
	return remark
}

// runsAway reports whether the node has a runaway script, and understands HOLDFAST ENDSCRIPT.
func (n *node) runsAway() bool {
	return !n.endlessSince.IsZero() && n.hello != nil && n.hello.Can(protocol.CapEndScript)
}

// noteScript records when the node began to report a runaway script.
func (n *node) noteScript(now time.Time) {
	switch {
	case n.probe.Script == "":
		n.endlessSince = time.Time{}
	case n.endlessSince.IsZero():
		n.endlessSince = now
	}
}
