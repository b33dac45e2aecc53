package failover

import "holdfast/election/internal/group"

// sighting is where this leader has reached a node that is known by a host name.
type sighting struct {
	ip     string
	before string // another address at which this leader reached the node earlier, or ""
}

// Located records the IP address of a new connection to the node at addr, or "" if addr has no host name.
func (a *Answers) Located(addr, ip string) {
	if at := &a.node(addr).sighting; ip != "" && ip != at.ip {
		*at = sighting{ip, at.ip}
	}
}

// location returns the location to record for the node at addr. If only the leader has changed, another IP
// address of the same process is no move: the name may lead to different addresses in different networks. So a
// new process must be recorded together with its location, even if the connection has been lost since.
func (s *step) location(addr string) group.Location {
	n, was := s.a.node(addr), s.g.Nodes[addr]
	if s.a.Level < group.LevelMachines {
		return group.Location{}
	}
	if n.sighting.ip == "" || was.Location.IP != "" && s.runID(addr) == was.RunID && n.sighting.before == "" {
		return was.Location
	}
	if was.Location.IP == "" { // the node may have moved before the raft log could record locations
		was.Location.IP = n.sighting.before
	}
	return was.Location.MovedTo(n.sighting.ip)
}
