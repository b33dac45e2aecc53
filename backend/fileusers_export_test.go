package backend

import "slices"

// UserNotices returns the kinds of the node's notices about users, without waiting for the next second.
func (n *Node) UserNotices() (kinds []string) {
	n.Mu.Lock()
	defer n.PublishAndUnlock()
	n.setup.CheckUsers()
	for _, c := range n.setup.Notices() {
		kinds = append(kinds, c.Kind)
	}
	return kinds
}

// LacksListings reports whether a replica has yet to tell this master about its files.
func (n *Node) LacksListings() bool {
	for _, r := range n.Feeds.Replicas() {
		if r.Files == "" {
			return true
		}
	}
	return slices.Contains(n.UserNotices(), "users-unknown")
}

// IsListed reports whether the master has replicated what this node's files say now.
func (n *Node) IsListed() bool {
	n.Mu.Lock()
	defer n.Mu.Unlock()
	return n.setup.IsListed()
}

// ControlPortNumber returns the node's control port.
func (n *Node) ControlPortNumber() int { return n.ports.control.Port() }
