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
//  2. The leader sends HOLDFAST ENDSCRIPT. This works unless the node is the master and the script has
//     written.
//  3. In that case the group fails over as if the master had died, provided it can do so without the master, which
//     rejects SEAL during the script. That needs an eligible replica, and enough members of H that one has every
//     acknowledged write (see choose).
//  4. The old master discards the script, the script's unreplicated writes and its data set when told
//     to follow the new master. If the new master cannot start serving without the old master's
//     acknowledgement, the old master discards them as soon as enough members of H have answered
//     SEAL (freeRefusing).
func (s *step) scripts() (remark string) {
	g := s.g
	for _, addr := range g.Addrs() {
		n := s.a.node(addr)
		switch left := endlessFor - s.now.Sub(n.endlessSince); {
		case n.endlessSince.IsZero() || n.lost || n.hello == nil || !n.hello.Can(protocol.CapEndScript):
		case left > 0:
			s.wake(left)
		case addr == g.Master.Addr && n.probe.ScriptWrote:
			remark = s.replaceBusy(n.probe.Script)
		default:
			s.call(addr, protocol.Request{Command: protocol.EndScript})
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
		return busy + ", and too few replicas are up for another node to take over. SHUTDOWN NOSAVE on that node ends both the script and the master's process"
	}
	remark = busy + "; another node" + protocol.PhraseTakesOver
	if g.Reason != remark {
		s.explain(remark) // commit the reason first, so that every sentinel logs it
		return remark
	}
	s.seal(max(g.Epoch, s.promised())+1, group.ForAsked, "", 0)
	return remark
}

// freeRefusing aborts runaway scripts that keep nodes from answering SEAL. Aborting a script can discard the node's
// data. So freeRefusing first waits for answers from enough other replicas to be sure that one of them has every
// acknowledged write.
func (s *step) freeRefusing() {
	g, have := s.g, 0
	for _, n := range sealedNodes(g, s.a) {
		if g.Holders.Has(n.Incarnation) {
			have++
		}
	}
	if g.Holders.N == 0 || have < needed(g.Holders) {
		return
	}
	for _, addr := range g.Addrs() {
		n := s.a.node(addr)
		if n.sealedEpoch != g.Epoch && !n.endlessSince.IsZero() && n.hello != nil && n.hello.Can(protocol.CapEndScript) {
			s.call(addr, protocol.Request{Command: protocol.EndScript})
		}
	}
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
