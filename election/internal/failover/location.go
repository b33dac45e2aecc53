package failover

import "holdfast/election/internal/group"

// sighting is where this leader has reached a node that is known by a host name.
type sighting struct {
	ip    string
	moved bool // this leader has reached the node at another address before
}

// Located records the IP address of a new connection to the node at addr, or "" if addr has no host name.
func (a *Answers) Located(addr, ip string) {
	at := &a.node(addr).sighting
	*at = sighting{ip, at.moved || at.ip != "" && at.ip != ip}
}

// location returns the location to record for the node at addr. If only the leader has changed, another IP
// address of the same process is no move: the name may lead to different addresses in different networks.
func (s *step) location(addr string) group.Location {
	n, was := s.a.node(addr), s.g.Nodes[addr]
	if s.a.Level < group.LevelMachines || n.hello == nil || n.sighting.ip == "" ||
		was.Location.IP != "" && n.hello.RunID == was.RunID && !n.sighting.moved {
		return was.Location
	}
	return was.Location.MovedTo(n.sighting.ip)
}
