//lint:file-ignore ST1005 some errors have the texts of Redis Sentinel, which its clients know

package group

import (
	"errors"
	"fmt"
	"slices"
)

// Join registers a sentinel or updates its address.
type Join struct {
	Sentinel Sentinel `json:"sentinel"`
}

func (c *Join) apply(t *turn) error {
	old, known := t.state.Sentinels[c.Sentinel.ID]
	t.state.Sentinels[c.Sentinel.ID] = c.Sentinel
	t.forgetDeparture(c.Sentinel.ID)
	if known && old == c.Sentinel {
		return nil
	}
	for _, name := range t.state.Names() {
		g := t.state.Groups[name]
		t.say(g, "+sentinel", g.other("sentinel", c.Sentinel.RunID, c.Sentinel.Addr))
	}
	return nil
}

// Leave is the command that deletes a sentinel, and its opinions on which masters are down, from the
// state after it was removed from the raft cluster.
type Leave struct {
	ID string `json:"id"`
}

func (c *Leave) apply(t *turn) error {
	gone, known := t.state.Sentinels[c.ID]
	if !known {
		return nil
	}
	delete(t.state.Sentinels, c.ID)
	t.depart(gone)
	for _, name := range t.state.Names() {
		g := t.state.Groups[name].clone()
		delete(g.Verdicts, c.ID)
		t.state.Groups[name] = g
		t.say(g, "-sentinel", g.other("sentinel", gone.RunID, gone.Addr))
	}
	return nil
}

// Create begins to monitor a group. For a group from a configuration file, it does nothing if the
// group already exists or was removed, because the files are read again at every start.
type Create struct {
	Name     string   `json:"name"`
	ID       string   `json:"id"`
	Settings Settings `json:"settings"`
	Master   string   `json:"master"`
	Nodes    []string `json:"nodes"`           // addresses of the configured replicas
	Asked    bool     `json:"asked,omitempty"` // the group comes from SENTINEL MONITOR, not from a configuration file
}

// ErrDuplicate is Redis's error for a group name that is already in use.
var ErrDuplicate = errors.New("Duplicate master name")

func (c *Create) apply(t *turn) error {
	switch {
	case t.state.Groups[c.Name] != nil && c.Asked:
		return ErrDuplicate
	case t.state.Groups[c.Name] != nil || t.state.Removed[c.Name] && !c.Asked:
		return nil
	}
	delete(t.state.Removed, c.Name)
	if c.Name == "" || c.Master == "" || c.ID == "" {
		return fmt.Errorf("group: cannot create a monitored group: its name, master address or id is missing")
	}
	t.g = &Group{
		Name: c.Name, ID: c.ID, Founding: c.ID, Settings: c.Settings,
		Master: Master{Addr: c.Master}, LongestLease: c.Settings.Lease, Nodes: map[string]Node{}, Verdicts: map[string]Verdict{},
	}
	if c.Asked {
		t.g.AskedAt = c.Master
	}
	t.enter(Born)
	t.say(t.g, "+monitor", fmt.Sprintf("%s quorum %d", t.g.master(), c.Settings.Quorum))
	for _, addr := range append([]string{c.Master}, c.Nodes...) {
		t.add(Node{Addr: addr, Priority: 100})
	}
	return nil
}

// add adds or updates a node's record. It emits +slave for a new node other than the master.
func (t *turn) add(n Node) {
	if _, known := t.g.Nodes[n.Addr]; !known && n.Addr != t.g.Master.Addr {
		t.say(t.g, "+slave", t.g.slave(n.Addr))
	}
	t.g.Nodes[n.Addr] = n
}

// See is the raft command that adds or updates the stored status of nodes, as observed by the leading
// sentinel. Converted lists the addresses of nodes that the leader has made replicas of the current
// master.
type See struct {
	Nodes     []Node   `json:"nodes,omitempty"`
	Converted []string `json:"converted,omitempty"`
}

func (c *See) apply(t *turn) error {
	for _, n := range c.Nodes {
		old := t.g.Nodes[n.Addr]
		t.add(n)
		if old.RunID != "" && n.RunID != "" && old.RunID != n.RunID {
			t.say(t.g, "+reboot", t.g.instance(n.Addr))
		}
	}
	for _, addr := range c.Converted {
		t.say(t.g, "+convert-to-slave", t.g.slave(addr))
	}
	return nil
}

// Forget drops the named nodes, except the master, nodes that are up, and nodes that may have
// data that no other node has.
type Forget struct {
	Addrs []string `json:"addrs"`
}

func (c *Forget) apply(t *turn) error {
	for _, addr := range c.Addrs {
		if _, known := t.g.Nodes[addr]; known && !t.g.Needs(addr) {
			t.say(t.g, "-slave", t.g.slave(addr))
			delete(t.g.Nodes, addr)
		}
	}
	return nil
}

// Needs reports whether the node at addr is the master, is up, or may have data that no other node has.
func (g *Group) Needs(addr string) bool {
	n := g.Nodes[addr]
	return addr == g.Master.Addr || addr == g.Opened.Addr || n.Up ||
		g.Holders.Has(n.Incarnation) || slices.Contains(g.Old, n.RunID) ||
		g.Next != nil && g.Next.Has(n.Incarnation)
}

// Judge is the raft command that records which sentinels consider the master down. RunID identifies
// the master's process.
type Judge struct {
	RunID string          `json:"run_id"`
	Down  map[string]bool `json:"down"` // whether the master is considered down, by sentinel ID
}

func (c *Judge) apply(t *turn) error {
	if c.RunID != t.g.Master.RunID {
		return stale("judge", "run id", c.RunID, t.g.Master.RunID)
	}
	for sentinel, down := range c.Down {
		t.g.Verdicts[sentinel] = Verdict{RunID: c.RunID, Down: down, At: t.at}
	}
	return nil
}

// Explain is the command that sets Group.Reason, the message that tells operators what the group is
// waiting for.
type Explain struct {
	Epoch  uint64 `json:"epoch"`
	Reason string `json:"reason"`
}

func (c *Explain) apply(t *turn) error {
	if t.g.Epoch != c.Epoch {
		return stale("explain", "epoch", c.Epoch, t.g.Epoch)
	}
	if c.Reason != "" {
		t.say(t.g, "+waiting", t.g.master()+" #"+c.Reason)
	} else if t.g.Reason != "" {
		t.say(t.g, "-waiting", t.g.master())
	}
	t.g.Reason = c.Reason
	return nil
}
