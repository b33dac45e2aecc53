package failover

import (
	"net"
	"slices"

	"holdfast/backend/protocol"
	"holdfast/election/internal/group"
)

// The nodes of a new group may replicate already, and the configuration may name any one of them. Before
// the first epoch, the leader therefore adds every node that is connected to a known one:
//
//  1. The replicas that a node lists. Otherwise the master would be the only known node, and could be chosen
//     again after a restart without its data.
//  2. The master of a replica, even if it is down. Otherwise it would go on acknowledging writes beside the
//     first master.
//
// A replica may know its master under another address than the sentinels do, so that address alone does not
// make the master a new node.

// addsRelatives adds such nodes, and reports whether the first epoch must wait for that. Every known node
// has answered.
func (s *step) addsRelatives() bool {
	if nodes := s.unknownReplicas(); len(nodes) > 0 {
		s.commit(&group.See{Nodes: nodes})
		return true
	}
	for _, addr := range append([]string{s.g.Master.Addr}, s.g.Others()...) {
		if master := s.unknownMaster(addr); master != "" {
			if s.probedSince(addr) {
				s.commit(&group.See{Nodes: []group.Node{{Addr: master, Priority: 100}}})
			}
			return true
		}
	}
	return false
}

// unknownReplicas returns the Holdfast replicas that a known node lists, and whose address and run ID are
// both unknown.
func (s *step) unknownReplicas() (nodes []group.Node) {
	known := map[string]bool{"": true}
	for _, addr := range s.g.Addrs() {
		known[addr], known[s.runID(addr)] = true, true
	}
	for _, p := range s.probes() {
		for _, r := range p.Replicas {
			if _, _, err := net.SplitHostPort(r.Addr); err == nil && !known[r.Addr] && !known[r.RunID] {
				known[r.Addr], known[r.RunID] = true, true
				nodes = append(nodes, group.Node{Addr: r.Addr, RunID: r.RunID, Priority: 100})
			}
		}
	}
	return nodes
}

// unknownMaster returns the address of the node that the one at addr replicates from, unless there is none
// or it may be a known node.
func (s *step) unknownMaster(addr string) string {
	p := s.a.node(addr).probe
	if p == nil || p.Role != protocol.RoleReplica {
		return ""
	}
	master := seenFromOutside(p.MasterAddr, addr)
	_, known := s.g.Nodes[master]
	mayBeIt := func(other *protocol.ProbeReply) bool {
		lists := slices.ContainsFunc(other.Replicas, func(r protocol.Replica) bool { return r.RunID == p.RunID })
		return lists || other.Role == protocol.RoleMaster && (p.Link != protocol.LinkUp || other.ReplID == p.ReplID)
	}
	if known || slices.ContainsFunc(s.probes(), mayBeIt) {
		return ""
	}
	return master
}

// seenFromOutside returns the address under which the sentinels reach target, an address that the node at
// from uses. A loopback address there means that node's machine. The result is "" for an invalid address.
func seenFromOutside(target, from string) string {
	isLoopback := func(host string) bool { return host == "localhost" || net.ParseIP(host).IsLoopback() }
	host, port, err := net.SplitHostPort(target)
	if err != nil {
		return ""
	}
	if own, _, _ := net.SplitHostPort(from); isLoopback(host) && !isLoopback(own) {
		host = own
	}
	return net.JoinHostPort(host, port)
}

// probedSince reports whether the other nodes have answered since the one at addr did, and asks those that
// have not. An older reply may be from before that node connected to them.
func (s *step) probedSince(addr string) bool {
	all := true
	for _, other := range s.g.Addrs() {
		if s.a.node(other).probedAt.Before(s.a.node(addr).probedAt) {
			s.ask(other)
			all = false
		}
	}
	return all
}

// probes returns the last PROBE reply of each node that has sent one.
func (s *step) probes() (all []*protocol.ProbeReply) {
	for _, addr := range s.g.Addrs() {
		if p := s.a.node(addr).probe; p != nil {
			all = append(all, p)
		}
	}
	return all
}

// actingMaster returns the node that the first epoch prefers: the configured master or, if that is a
// replica, a node that has the role of master.
func (s *step) actingMaster() string {
	has := func(addr, role string) bool { p := s.a.node(addr).probe; return p != nil && p.Role == role }
	if has(s.g.Master.Addr, protocol.RoleReplica) {
		for _, addr := range s.g.Others() {
			if has(addr, protocol.RoleMaster) {
				return addr
			}
		}
	}
	return s.g.Master.Addr
}
