package group

import "fmt"

// Move is the raft command that changes a node's recorded address, after a node with the same persistent ID was found
// at another address. The node keeps its role, because roles do not depend on addresses: a master is identified by its
// run ID, and a replica by its incarnation.
//
// If another node is recorded at the new address, it is assigned the old address, so that no node is
// lost when several swap addresses. If that assignment is wrong, a later Move corrects it.
type Move struct {
	From  string `json:"from"`
	To    string `json:"to"`
	RunID string `json:"run_id"` // run ID recorded for the node at address From when the address change was decided

	// Same is true if the group already lists this node a second time, at address To, because it was
	// added there before its ID was known. The entry at To is then kept, and the entry at From is
	// deleted.
	Same bool `json:"same,omitempty"`
}

func (c *Move) apply(t *turn) error {
	g := t.g
	node, known := g.Nodes[c.From]
	if !known || c.From == c.To || node.RunID != c.RunID {
		return stale("move", "a process at "+c.From, c.RunID, node.RunID)
	}
	other, taken := g.Nodes[c.To]
	if c.Same && !taken {
		return stale("move", "an entry at", c.To, "none")
	}
	delete(g.Nodes, c.From)
	switch {
	case c.Same:
		node = other
	case taken:
		g.Nodes[c.From] = other.at(c.From)
	}
	g.Nodes[c.To] = node.at(c.To)
	before := g.Opened.Addr
	for _, addr := range []*string{&g.Master.Addr, &g.Opened.Addr, &g.Candidate.Addr, &g.Attempt.Prefer} {
		*addr = c.moved(*addr)
	}
	if g.Opened.Addr != before {
		t.say(g, "+switch-master", fmt.Sprintf("%s %s %s", g.Name, blank(before), blank(g.Opened.Addr)))
	}
	if c.To != g.Master.Addr {
		t.say(g, "+slave", g.slave(c.To))
	}
	return nil
}

// moved maps an address from before the move to the address after it.
func (c *Move) moved(addr string) string {
	switch {
	case addr == c.From:
		return c.To
	case addr == c.To && !c.Same:
		return c.From
	}
	return addr
}

// at returns the node with a new address. Its control port and location must be discovered again.
func (n Node) at(addr string) Node {
	n.Addr, n.Control, n.Location = addr, "", Location{}
	return n
}
