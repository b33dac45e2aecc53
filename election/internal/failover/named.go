package failover

import (
	"errors"
	"fmt"
	"time"

	"holdfast/backend/protocol"
	"holdfast/election/internal/group"
)

// An operator may name the next master. Such a switchover has two parties, the named node and the old master. Its rules
// only delay the choice and decide between nodes with the same data, so no write depends on them:
//
//  1. It begins only if the named node could take over now (Target.Switch).
//  2. It turns to no other replica, unless the master is stopping (fallback, switchTarget).
//  3. The choice waits up to drainDeadline for the named node to seal, or else for the old master (awaitsParty).
//  4. Among the nodes that are up and have the most data, a party comes first, even if its data differs (isParty).

// Target is an operator's request to make one node the master.
type Target struct {
	Addr      string
	Epoch     uint64 // of the master to replace, so that a late or repeated request does not replace its successor
	MayDiffer bool   // the operator wants the node's data, even if it differs from the group's
}

// ErrNotReady is wrapped by the error for a named node that may be able to take over in a moment.
var ErrNotReady = errors.New("NOGOODSLAVE")

// Switch returns the command that begins the switchover, or the reply that refuses it.
func (t Target) Switch(g *group.Group, a *Answers, now time.Time) (group.Command, error) {
	s := &step{g: g, a: a, now: now}
	switch _, known := g.Nodes[t.Addr]; {
	case g.Phase != group.Stable || g.Epoch != t.Epoch:
		return nil, ErrInProgress
	case !known:
		return nil, fmt.Errorf("NOGOODSLAVE %q is not a node of the group", t.Addr)
	case !a.node(g.Master.Addr).answers(now):
		return nil, fmt.Errorf("%w the master %s does not answer, so it cannot hand over: see holdfast status", ErrNotReady, g.Master.Addr)
	case t.Addr == g.Master.Addr:
		return nil, errors.New("ISMASTER " + t.Addr + " is already the master")
	}
	switch why, lasts := s.obstacleTo(t); {
	case lasts:
		return nil, fmt.Errorf("NOGOODSLAVE %s %s", t.Addr, why)
	case why != "":
		return nil, fmt.Errorf("%w %s %s", ErrNotReady, t.Addr, why)
	case g.Next != nil:
		return nil, fmt.Errorf("%w the set of replicas that confirm writes is changing: try again in a moment", ErrNotReady)
	}
	return &group.Switch{Epoch: g.Epoch, Candidate: group.Master{Addr: t.Addr, RunID: s.runID(t.Addr), Epoch: g.Epoch}, Named: true}, nil
}

// obstacleTo returns why the target cannot take over, or "", and whether that is likely to last for more than a moment.
func (s *step) obstacleTo(t Target) (why string, lasts bool) {
	n := s.a.node(t.Addr)
	switch p := n.probe; {
	case n.plain:
		return "is not a Holdfast node, or refuses the sentinels' login: see holdfast status", true
	case !n.answers(s.now) || p.Stopping:
		return "is stopped, or does not answer the leading sentinel: see holdfast status", false
	case s.a.knownLevel(s.g, t.Addr) < s.g.FeatureLevel:
		return "runs a release that does not know the group's feature level: upgrade it", true
	case p.Loading || !p.CanLead() || p.Link == protocol.LinkSync:
		return "is loading its data, or needs a copy of the master's: wait until holdfast status calls the group whole", false
	case p.Priority == 0:
		return "has replica-priority 0: raise that first", false // the operator may have done so since the last probe
	case !n.rested():
		return "has a disk that failed within the last minute: see its log", true
	case p.Differs && !t.MayDiffer:
		return "has data that differs from the master's: see docs/recovery.md#copies-that-differ", true
	case !s.online(p):
		return "does not replicate from the master: see its log", false
	case !s.canSeal(t.Addr):
		return "is busy with a slow command: try again when that has ended", false
	case !s.up(t.Addr) || !s.acknowledges(t.Addr) || s.farBehind(t.Addr):
		return "lags behind the master: try again when it has caught up", false
	}
	return "", false
}

// awaitsParty reports whether the party that should become the master has yet to seal, and may still do so.
func (s *step) awaitsParty() bool {
	for _, addr := range []string{s.g.Attempt.Prefer, s.g.Opened.Addr} {
		n := s.a.nodes[addr]
		if n == nil || n.down || n.refused > 0 || n.stopping() || n.cannotSeal(s.g.Epoch) {
			continue
		}
		if n.sealedEpoch != s.g.Epoch || n.sealed.CanLead() && !n.sealed.Restarted {
			return n.sealedEpoch != s.g.Epoch
		}
	}
	return false
}

// isParty reports whether n is the named node or the old master of a switchover to a named node.
func (n sealedNode) isParty(g *group.Group) bool {
	return g.Attempt.Named && (n.addr == g.Attempt.Prefer || n.RunID == g.Opened.RunID)
}
