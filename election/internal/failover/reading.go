package failover

import (
	"slices"
	"strings"
	"time"

	"holdfast/backend/protocol"
	"holdfast/election/internal/group"
)

// A replica acknowledges nothing, and obeys no order, while a client's slow read holds its engine. Such a
// replica is "reading". It is not gone: if write-acks were lowered for it, any client could make the
// master the only copy of new writes. The rules:
//
//  1. The replica itself says that it is reading, in its PROBE reply and to its master, and stops saying so
//     at busy-command-limit. The leader does not measure that limit, so a new leader decides the same.
//  2. A reading replica stays up (acksStopped, up). It leaves the holders only while write-acks others are
//     free (desired).
//  3. write-acks is not lowered while a reading replica could supply an acknowledgement: neither under a
//     serving master (pair), nor in the choice of the next one (choose), nor at its barrier (awaited).
//  4. Its silence is no evidence against the master, and it does not take over (canSeal, unfed).

// recoverFor is how long a node counts as reading after its last report, so that it can obey the orders that
// it has refused, and its acknowledgements can arrive.
const recoverFor = time.Second

// noteReading records whether the node's PROBE reply shows a slow read. Earlier releases report only a
// single long command.
func (n *node) noteReading(now time.Time) {
	switch v := n.probe.Vitals; {
	case v.Stuck:
		n.readAt = time.Time{}
	case v.Reading, !v.KnowsReading && v.Blocked():
		n.readAt = now
	}
}

// reading reports whether the node itself has recently said that a slow read delays it.
func (n *node) reading() bool {
	p := n.probe
	if p == nil || n.down || n.refused > 0 || p.Loading || !p.CanLead() || p.ScriptWrote {
		return false
	}
	return n.probedAt.Sub(n.readAt) < recoverFor
}

// reading reports whether the replica at addr, or else its master, says that a slow read delays it.
func (s *step) reading(addr string) bool {
	feed, _ := s.feedOf(addr)
	return s.a.node(addr).reading() || feed.Reading && !s.a.node(s.g.Master.Addr).down
}

// readers returns the reading replicas that may be promoted.
func (s *step) readers() []string {
	return slices.DeleteFunc(s.g.Others(), func(addr string) bool { return s.g.Nodes[addr].Priority == 0 || !s.reading(addr) })
}

// awaitsReader reports whether a reading replica is missing from members, a list of incarnations.
func (s *step) awaitsReader(members []string) bool {
	return slices.ContainsFunc(s.readers(), func(addr string) bool { return !slices.Contains(members, s.a.incarnation(s.g, addr)) })
}

// unsealedReaders counts the nodes that may be promoted, and will answer SEAL when a slow read has ended. A
// node's refusal arrives before the probe that explains it, so the refusal counts for a while by itself.
func unsealedReaders(g *group.Group, a *Answers, sealed []sealedNode, waited time.Duration) (count int) {
	for _, addr := range unsealed(g, sealed) {
		n := a.node(addr)
		unexplained := waited < max(g.Settings.DownAfter, freshFor) && n.refusedForCommand(g.Epoch)
		if g.Nodes[addr].Priority != 0 && (n.reading() || unexplained) {
			count++
		}
	}
	return count
}

// refusedForCommand reports whether the node refused SEAL because of a command or script that is not known
// to have exceeded its limit.
func (n *node) refusedForCommand(epoch uint64) bool {
	return !n.down && (n.probe == nil || !n.probe.Vitals.Stuck) && strings.Contains(n.silence(epoch), protocol.PhraseExecuting)
}

// reportReaders reports the replicas whose acknowledgements slow reads have delayed for long. That is a
// problem if writes wait for them.
func (s *step) reportReaders(cs *protocol.Conditions) {
	late := slices.DeleteFunc(s.readers(), func(addr string) bool { return !s.acksLate(addr) })
	if len(late) == 0 {
		return
	}
	var prompt memberCount
	for _, r := range s.heard() {
		if !slices.ContainsFunc(late, func(addr string) bool { return s.runID(addr) == r.RunID }) {
			prompt.here = append(prompt.here, r.Incarnation)
		}
	}
	report, effect := cs.Noticef, "other replicas acknowledge the writes meanwhile"
	if prompt.count(s.g.Holders) < s.g.Holders.N {
		report, effect = cs.Problemf, "writes wait until a read ends or reaches busy-command-limit"
	}
	report("replica-reading", "slow reads delay the acknowledgements of %s, and %s. SLOWLOG GET there names the commands afterwards", strings.Join(late, ", "), effect)
	cs.About(late...)
}
