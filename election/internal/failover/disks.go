package failover

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"holdfast/backend/protocol"
	"holdfast/election/internal/group"
)

// Timing of the rules for disk failures.
const (
	faultFor   = time.Second     // how long a disk fault must last to count; a briefly full disk is ignored
	provedFor  = 3 * time.Second // how long a successful test write remains valid
	explainFor = 4 * time.Second // how long nodes get to finish a test write before the operator is told of the delay
	restFor    = time.Minute     // minimum time between switchovers for disk faults; also how long a disk is distrusted after a fault
)

// disks starts a switchover if the master rejects writes because its disk is failing. It returns a
// notice for the operator, or "" if all disks work. In these rules, N of the replicas in the set H
// must acknowledge each write:
//
//  1. The master must itself report the fault for faultFor. If a node reports nothing about its disk,
//     the disk counts as neither failing nor tested.
//  2. A replica's disk counts as tested after a durable write that began after this leader learned of
//     the master's fault. Earlier writes do not count, because nodes may share the same full disk.
//  3. The master cannot record the switchover on its disk, so the replicas must manage without it. The
//     new master and max(1, |H|-N+1) members of H need tested disks (see choose). With write-acks-policy
//     strict, as many other nodes as write-acks specifies also need tested disks, because they must
//     acknowledge the new master's first replication record.
//  4. A node that had a fault within restFor does not take over (see rested). After a master failure it ranks
//     last among nodes with the same data (see better).
//  5. At most one switchover for a disk fault is attempted within restFor. A leader remembers those
//     that it started. A new leader assumes that one took place if the master took over within that
//     time and an earlier master had a disk fault (recentDiskSwitch).
//  6. Otherwise the master stays. It serves reads, and accepts writes again when its disk recovers.
func (s *step) disks() (remark string) {
	g, m := s.g, s.a.node(s.g.Master.Addr)
	left := faultFor - s.now.Sub(m.faultSince)
	switch {
	case m.lost || m.faultSince.IsZero() || !m.probe.Disk.Stops:
		return s.faultyReplicas()
	case left > 0:
		s.wake(left)
		return g.Reason
	case g.Next != nil: // no switchover begins while the set of acknowledging replicas is changing
		return g.Reason
	}
	fault := fmt.Sprintf(protocol.PhraseMasterDisk+"%s fails (%s)", g.Master.Addr, m.probe.Disk.Fault)
	to, obstacle := s.successor(m.faultSince)
	switch {
	case obstacle == "":
		remark = fault + "; " + to + protocol.PhraseTakesOver
		if g.Reason != remark {
			s.explain(remark) // commit the reason first, so that every sentinel logs it
			return remark
		}
		if !s.a.Committing {
			s.a.lastDiskSwitch = s.now
			s.commit(&group.Switch{Epoch: g.Epoch, Candidate: group.Master{Addr: to, RunID: s.runID(to), Epoch: g.Epoch}})
		}
		return remark
	case s.now.Sub(m.faultSince) < explainFor:
		return g.Reason
	}
	return fault + ", and no other node can take over: " + obstacle + ". Free space on that disk, or repair it; meanwhile the master answers reads only"
}

// successor returns the address of the replica that should replace a master whose disk began to fail
// at the given time. If no replica can, obstacle says why.
func (s *step) successor(since time.Time) (to, obstacle string) {
	g := s.g
	if s.recentDiskSwitch() {
		return "", "another node took over for the same reason less than a minute ago"
	}
	proved := func(addr string) bool { return s.a.node(addr).proved(since, s.now) }
	to = s.candidate(proved)
	var members memberCount
	others := 0
	for _, addr := range g.Others() {
		n := s.a.node(addr)
		if !proved(addr) || n.down || n.probe.Priority == 0 {
			members.away = append(members.away, s.a.incarnation(g, addr))
			continue
		}
		members.here = append(members.here, n.probe.Incarnation)
		if addr != to {
			others++
		}
	}
	sealers, need := members.count(g.Holders), needed(g.Holders)
	switch {
	case to == "":
		return "", "no replica is eligible for promotion" + s.unproved(since)
	case g.Holders.N > 0 && sealers < need:
		return "", fmt.Sprintf("the disks of %d replicas with all acknowledged writes must work%s", need, s.unproved(since))
	case g.Settings.Strict && others < g.Settings.WriteAcks:
		return "", fmt.Sprintf("write-acks %d needs %d replicas with working disks besides the new master, and there would be %d%s",
			g.Settings.WriteAcks, g.Settings.WriteAcks, others, s.unproved(since))
	case s.lacksOtherZone(to, proved):
		return "", noOtherZone + s.unproved(since)
	}
	return to, ""
}

// unproved returns a message suffix that names each replica whose disk has not passed a write test
// since the given time, with the reason.
func (s *step) unproved(since time.Time) string {
	var all []string
	for _, addr := range s.g.Others() {
		n := s.a.node(addr)
		why := ""
		switch {
		case n.probe == nil || n.down || n.lost:
			why = "does not answer"
		case !n.probe.Disk.Known:
			why = "its version does not report the state of its disk"
		case n.probe.Disk.Fault != "":
			why = n.probe.Disk.Fault
		case !n.rested():
			why = "its disk recovered less than a minute ago"
		case !n.proved(since, s.now):
			why = "its disk has not passed a write test yet"
		default:
			continue
		}
		all = append(all, addr+" ("+why+")")
	}
	if all == nil {
		return ""
	}
	return ": " + strings.Join(all, ", ")
}

// faultyReplicas returns a notice that names the replicas whose disks have been failing for at least
// explainFor, or "". Such a replica cannot store a new epoch, so it leaves the holders if it can (see desired).
func (s *step) faultyReplicas() string {
	var all []string
	for _, addr := range s.g.Others() {
		n := s.a.node(addr)
		if !n.faultSince.IsZero() && s.now.Sub(n.faultSince) >= explainFor {
			all = append(all, fmt.Sprintf("%s (%s)", addr, n.probe.Disk.Fault))
		}
	}
	if all == nil {
		return ""
	}
	return protocol.PhraseReplicaDisks + ": " + strings.Join(all, ", ") + ". Free space there, or repair them; until then they cannot take part in a failover"
}

// reportFaultyHolders reports the replicas with failing disks that a failover cannot do without. They remain
// holders because too few others are left (see desired), or write-acks-policy strict needs them to
// confirm the next master.
func (s *step) reportFaultyHolders(cs *protocol.Conditions) {
	g := s.g
	healthy := slices.DeleteFunc(g.Others(), func(addr string) bool {
		return !g.Nodes[addr].Up || g.Nodes[addr].Priority == 0 || !s.a.node(addr).faultSince.IsZero()
	})
	noSpare := g.Settings.Strict && len(healthy) <= g.Settings.WriteAcks
	for _, addr := range g.Others() {
		n := s.a.node(addr)
		if !n.faultSince.IsZero() && !n.down && n.probe.Priority != 0 && (noSpare || g.Holders.Has(n.probe.Incarnation)) {
			cs.Problemf("holder-disk-failed", "the disk of the replica %s fails (%s), and write-acks %d leaves no healthy replica to spare. "+
				"It cannot take part in a failover: free space on that disk, or repair it", addr, n.probe.Disk.Fault, g.Settings.WriteAcks)
			cs.About(addr)
		}
	}
}

// recentDiskSwitch reports whether a disk failure caused a switchover within restFor. A switchover
// that was proposed but rejected does not count; the group's phase has not changed in that case.
func (s *step) recentDiskSwitch() bool {
	own := s.a.lastDiskSwitch
	if !own.IsZero() && s.a.phase.at.After(own) && s.now.Sub(own) < restFor {
		return true
	}
	return s.inPhase() < restFor && slices.ContainsFunc(s.g.Others(), func(addr string) bool {
		n := s.a.node(addr)
		led := n.probe != nil && slices.ContainsFunc(s.g.Starts, func(e group.Start) bool { return e.RunID == n.probe.RunID })
		return led && !n.rested()
	})
}

// noteDisk sets faultSince when the node's PROBE reply first reports a disk fault, and clears it when
// the fault is gone.
func (n *node) noteDisk(now time.Time) {
	switch {
	case n.probe.Disk.Fault == "":
		n.faultSince = time.Time{}
	case n.faultSince.IsZero():
		n.faultSince = now
	}
}

// rested reports whether the node's disk has not failed for restFor, as far as is known.
func (n *node) rested() bool { return n.probe == nil || restedDisk(n.probe.Disk) }

func restedDisk(d protocol.Disk) bool {
	return !d.Known || d.Fault == "" && (d.Failed < 0 || d.Failed >= restFor)
}

// proved reports whether the node's disk is known to work: it has had no recent fault, and has
// completed a durable write. That write must have begun after the time "since", and no more than
// provedFor ago.
func (n *node) proved(since, now time.Time) bool {
	if n.probe == nil || !n.probe.Disk.Known || n.probe.Disk.Proved < 0 || !n.rested() {
		return false
	}
	began := n.probedAt.Add(-n.probe.Disk.Proved)
	return began.After(since) && now.Sub(began) <= provedFor
}

// WantsProof reports whether a node should test its disk now, because the master's disk is failing and the
// node may be needed for the switchover.
func (a *Answers) WantsProof(g *group.Group, addr string) bool {
	p := a.node(addr).probe
	m := a.node(g.Master.Addr)
	fails := !m.faultSince.IsZero() && m.probe.Disk.Stops
	return fails && g.Phase == group.Stable && addr != g.Master.Addr && p != nil && p.Disk.Known
}
