package failover

import (
	"cmp"
	"fmt"
	"net"
	"slices"
	"time"

	"holdfast/backend/protocol"
	"holdfast/election/internal/group"
)

// holders keeps the acknowledgement requirement up to date, which says that N of the replicas in the
// set H must acknowledge each write. N should be write-acks, and H should be the Holdfast replicas
// that are up and may be promoted (desired), within the limit for zones (zones.go).
// Every change of H or N takes the same steps:
//
//  1. The leader commits the new requirement to the raft log under a new version number (group.Change).
//     This cancels any change in progress.
//  2. The leader sends the new requirement to the master, which from then on acknowledges only writes
//     that satisfy both the current and the new requirement. The master must first know which
//     requirement is current, or it might use an obsolete one.
//  3. When N members of the new H have acknowledged the offset at which the master learned of the
//     change, the leader commits the new requirement as current (group.Adopt). The next probe informs
//     the master.
func (s *step) holders() {
	g, m := s.g, s.a.node(s.g.Master.Addr)
	p := m.probe
	if p == nil || !m.masterOf(g) {
		return
	}
	if p.HoldersVersion != g.Holders.Version {
		s.ask(g.Master.Addr) // the probe tells the master which set of acknowledging replicas is now committed
	}
	if !s.settled() {
		return
	}
	target := g.Holders
	if g.Next != nil {
		target = *g.Next
	}
	n, members := s.pair(target)
	switch {
	case len(members) < n:
		if s.confirming(target) < target.N {
			why := fmt.Sprintf("write-acks is %d, and only %d replicas are up", n, len(members))
			if zoneRuleFor(g, s.a, g.Master.Addr, n).unmet(members) {
				why = "no replica is up outside the master's zone"
			}
			s.explain(protocol.PhraseWritesWait + ": " + why + cmp.Or(s.loadingText(), s.withoutReplicas()))
		}
	case !target.Same(n, members) && len(s.sharedIncarnations()) > 0:
		s.commit(&group.See{Nodes: s.sharedIncarnations()})
	case !target.Same(n, members):
		s.commit(&group.Change{Epoch: g.Epoch, RunID: g.Master.RunID, Version: g.LastVersion, N: n, Members: members})
	case g.Next == nil:
		s.explain(s.remark)
	case p.HoldersVersion == g.Holders.Version:
		s.change(p)
	}
}

// withoutReplicas explains what an operator can do if write-acks-policy is strict and the replicas are
// gone.
func (s *step) withoutReplicas() string {
	if !s.g.Settings.Strict {
		return ""
	}
	return ". Start the others again. If they are permanently lost, run SENTINEL SET " + s.g.Name +
		" write-acks-policy degrade on any sentinel: the master then needs fewer copies of each write"
}

// pair returns how many acknowledgements a write should need, and the replicas that may give them. If
// too few replicas are up, it lowers n to their number, unless the missing replicas may return soon or
// are reading, write-acks-policy is strict, or the master is about to be replaced. In those cases n
// exceeds len(members), and the caller changes nothing.
func (s *step) pair(target group.Holders) (n int, members []string) {
	n = s.g.Settings.WriteAcks
	rule := zoneRuleFor(s.g, s.a, s.g.Master.Addr, n)
	if members = s.desired(target, rule); rule.unmet(members) {
		if s.awaitsOtherZone() {
			return n, members
		}
		members = s.desired(target, zoneRule{})
	}
	if len(members) >= n || s.g.Settings.Strict {
		return n, members
	}
	returning := slices.DeleteFunc(s.g.Others(), func(addr string) bool { return !s.mayReturn(addr) })
	if len(members) < target.N && (len(returning) >= target.N || s.awaitsReader(members) || s.a.progress.deserted) {
		return n, members
	}
	return len(members), members // lower write-acks until more replicas are up
}

// mayReturn reports whether a replica is promotable, and is up or has been unavailable for less than the
// down-after time.
func (s *step) mayReturn(addr string) bool {
	return !s.a.node(addr).plain && s.g.Nodes[addr].Priority != 0 && !s.away(addr)
}

// away reports whether a replica has been unreachable, or not replicating, for down-after. The master's
// view takes precedence: while it gets acknowledgements, writes continue even if this sentinel cannot reach
// the replica.
func (s *step) away(addr string) bool {
	n := s.a.node(addr)
	silent := n.down || s.acksStopped(addr) || !n.onlineAt.IsZero() && s.now.Sub(n.onlineAt) >= s.connectLimit()
	return silent && !slices.ContainsFunc(s.heard(), func(r protocol.Replica) bool { return r.RunID == s.runID(addr) })
}

// ackPace is the interval at which an idle replica sends acknowledgements.
const ackPace = time.Second

// heard returns the replicas that the master reports as replicating and acknowledging.
func (s *step) heard() (replicas []protocol.Replica) {
	m := s.a.node(s.g.Master.Addr).probe
	if m == nil || m.RunID != s.g.Master.RunID {
		return nil
	}
	for _, r := range m.Replicas {
		lag := time.Duration(r.Lag) * time.Millisecond
		if r.State == protocol.StateOnline && r.RunID != "" && lag < s.g.Settings.DownAfter+ackPace && !s.acksStoppedOf(r) {
			replicas = append(replicas, r)
		}
	}
	return replicas
}

// confirming counts the replicas in h from which the master receives acknowledgements.
func (s *step) confirming(h group.Holders) int {
	var members memberCount
	for _, r := range s.heard() {
		members.here = append(members.here, r.Incarnation)
	}
	return members.count(h)
}

// change takes the next step in switching the master to g.Next, the new set of replicas that
// acknowledge writes. It sends the set to the master, probes until the master reports that it is
// ready, and then commits the set as current. p is the master's last PROBE reply.
func (s *step) change(p *protocol.ProbeReply) {
	g, next := s.g, s.g.Next
	switch {
	case p.HoldersPending == next.Version && p.HoldersReady:
		s.commit(&group.Adopt{Epoch: g.Epoch, RunID: g.Master.RunID, Version: next.Version})
	case p.HoldersPending == next.Version:
		s.ask(g.Master.Addr)
	default:
		s.call(g.Master.Addr, protocol.Request{Command: protocol.Holders, HoldersVersion: next.Version, N: next.N, Members: next.Members})
		if s.a.node(g.Master.Addr).answered(protocol.Holders, g.Epoch, next.Version) {
			s.ask(g.Master.Addr)
		}
	}
}

// up reports whether a node replicates from the master and is not considered down (SDOWN). To tolerate
// short interruptions, a node stays up for one down-after period after it stops replicating. The same
// grace applies to a node that has not replied since it was told to follow a new master. It
// lasts for as long as a slow read keeps the node from reconnecting.
func (s *step) up(addr string) bool {
	n, was := s.a.node(addr), s.g.Nodes[addr]
	p := n.probe
	if p == nil || p.Stopping || n.down || n.refused > 0 || s.acksStopped(addr) {
		return false
	}
	if s.online(p) {
		n.onlineAt = s.now
		return !s.catchingUp(addr)
	}
	n.behindSince = time.Time{}
	if n.onlineAt.IsZero() {
		n.onlineAt = s.now
	}
	return was.Up && was.RunID == p.RunID && (s.now.Sub(n.onlineAt) < s.connectLimit() || n.reading())
}

// settled reports whether this leader knows the status of every node: each has replied to a probe, is
// down, refuses connections, or is a plain Redis server.
func (s *step) settled() bool {
	for _, addr := range s.g.Addrs() {
		if n := s.a.node(addr); n.probe == nil && !n.down && n.refused == 0 && !n.plain {
			return false
		}
	}
	return true
}

// online reports whether a replica is replicating, according to both its own PROBE reply p and the
// master's.
func (s *step) online(p *protocol.ProbeReply) bool {
	m := s.a.node(s.g.Master.Addr).probe
	if m == nil || m.RunID != s.g.Master.RunID || p.Link != protocol.LinkUp || p.Promised != s.g.Epoch {
		return false
	}
	return slices.ContainsFunc(m.Replicas, func(r protocol.Replica) bool {
		return r.RunID == p.RunID && r.State == protocol.StateOnline
	})
}

// streaming returns the addresses of the replicas that, as the master says, stream from it.
func (s *step) streaming() (addrs []string) {
	m := s.a.node(s.g.Master.Addr).probe
	if m == nil || m.RunID != s.g.Master.RunID {
		return nil
	}
	for _, addr := range s.g.Others() {
		runID := s.runID(addr)
		if slices.ContainsFunc(m.Replicas, func(r protocol.Replica) bool {
			return r.State == protocol.StateOnline && (r.RunID == runID && runID != "" || r.RunID == "" && r.Addr == addr)
		}) {
			addrs = append(addrs, addr)
		}
	}
	return addrs
}

func (s *step) runID(addr string) string {
	n := s.a.node(addr)
	switch {
	case n.hello != nil:
		return n.hello.RunID
	case n.probe != nil:
		return n.probe.RunID
	}
	return s.g.Nodes[addr].RunID
}

// see commits what the leader has observed about the nodes: new nodes, changed addresses, restarts,
// and which nodes are up.
func (s *step) see() {
	busy := s.g.Phase == group.Promoting || s.g.Phase == group.Switching // record nothing in these phases: the raft entry that ends the failover (group.Open) records which nodes are up
	if busy || s.a.Committing || s.g.Phase == group.Sealing && s.inPhase() < sealGrace+s.trips(2) {
		return
	}
	var seen []group.Node
	for _, addr := range s.g.Addrs() {
		move, unsure := s.moved(addr)
		if move != nil {
			s.commit(move)
			return
		}
		if now := s.view(addr); !unsure && now != s.g.Nodes[addr] {
			seen = append(seen, now)
		}
	}
	seen = append(seen, s.discovered()...)
	if len(seen) > 0 {
		s.commit(&group.See{Nodes: seen})
	}
}

// view returns the committed entry of the node at addr, updated with this leader's latest
// observations.
func (s *step) view(addr string) group.Node {
	n, v := s.a.node(addr), s.g.Nodes[addr]
	if n.hello != nil {
		v.Native, v.Control, v.ID = true, n.control, n.hello.NodeID
	}
	v.Location, v.KnownLevel = s.location(addr), protocol.BaseLevel
	if s.a.Level >= group.LevelFeatures {
		v.KnownLevel = s.a.knownLevel(s.g, addr)
	}
	if p := n.probe; p != nil {
		v.ID, v.RunID, v.Incarnation, v.Priority = p.NodeID, p.RunID, p.Incarnation, p.Priority
	}
	switch {
	case !s.g.Serving():
		v.Up = v.Up && !n.down && n.refused == 0
	case addr == s.g.Master.Addr:
		v.Up = true
	case n.down || n.refused > 0 || s.settled():
		v.Up = s.up(addr)
	}
	return v
}

// discovered returns new nodes: Holdfast replicas that a known node lists, and whose address and run
// ID are both unknown. A known process that announces a different address is not new. A replica must
// be listed for a while first (see recognitionWait), and must not be silent: a master lists a replica
// that has lost power until repl-timeout, also after SENTINEL RESET has made the group forget it.
func (s *step) discovered() (nodes []group.Node) {
	known := map[string]bool{"": true}
	for _, addr := range s.g.Addrs() {
		known[addr], known[s.runID(addr)] = true, true
	}
	seen := map[string]time.Time{}
	for _, addr := range s.g.Addrs() {
		p := s.a.node(addr).probe
		if p == nil {
			continue
		}
		for _, r := range p.Replicas {
			if _, _, err := net.SplitHostPort(r.Addr); err != nil || known[r.Addr] || known[r.RunID] || s.g.Retired[r.Addr] != "" { // another node at a removed machine's address introduces itself
				continue
			}
			since, before := s.a.newcomers[r.Addr]
			if !before {
				since = s.now
			}
			seen[r.Addr] = since
			silent := r.State == protocol.StateOnline && r.Lag > s.g.Settings.DownAfter.Milliseconds()
			if !silent && s.now.Sub(since) > s.recognitionWait(since) {
				known[r.Addr] = true
				nodes = append(nodes, group.Node{Addr: r.Addr, RunID: r.RunID, Priority: 100})
			}
		}
	}
	s.a.newcomers = seen
	return nodes
}

// recognitionWait returns how long an unknown replica, listed since the given time, may still turn out to
// be a known node that has restarted. That is down-after, unless every known node has answered in the
// meantime. Until it is added, the replica can neither acknowledge writes nor replace the master.
func (s *step) recognitionWait(since time.Time) time.Duration {
	silent := func(addr string) bool { return !s.a.node(addr).probedAt.After(since) }
	if slices.ContainsFunc(s.g.Addrs(), silent) {
		return s.g.Settings.DownAfter
	}
	return min(s.g.Settings.DownAfter, freshFor)
}
