package status

import (
	"cmp"
	"errors"
	"maps"
	"slices"

	"holdfast/cmd/internal/up"
	"holdfast/cmd/internal/view"
	"holdfast/election/topology"
)

// The states of a component.
const (
	stateUp      = "up"
	stateDown    = "down"
	stateStopped = "stopped"
	stateRefused = "refused" // it has rejected the login
)

// component has what the rows of all tables share. Unless it is up, the rest of its row is unknown.
type component struct {
	Addr    string `json:"addr"`
	PID     int    `json:"pid,omitempty"` // only `holdfast up` records it
	State   string `json:"state"`
	Error   string `json:"error,omitempty"`
	Advice  string `json:"advice,omitempty"` // for stateRefused
	Zone    string `json:"zone,omitempty"`
	Version string `json:"version,omitempty"`
}

type nodeRow struct {
	component
	Role        string `json:"role,omitempty"`     // master, replica or "none yet"
	Disputed    bool   `json:"disputed,omitempty"` // the topology disagrees with Role
	Follows     string `json:"follows,omitempty"`
	LinkUp      bool   `json:"linkUp"`
	Replicas    int    `json:"replicas"`
	Epoch       int64  `json:"epoch"`
	Offset      int64  `json:"offset"`
	BehindBytes *int64 `json:"behindBytes,omitempty"`
	Keys        int64  `json:"keys"`

	MemoryBytes    int64 `json:"memoryBytes"`    // in use
	MaxMemoryBytes int64 `json:"maxMemoryBytes"` // 0: no limit
}

type sentinelRow struct {
	component
	ID     string `json:"id"`
	Leader string `json:"leader"`
	Term   int64  `json:"term"`
}

type proxyRow struct {
	component
	AnswersMS float64 `json:"answersMs"`
}

// newComponent describes the component at addr, whose query has ended with err.
func newComponent(known []up.Process, addr string, err error) component {
	c := component{Addr: addr, State: stateUp}
	if i := slices.IndexFunc(known, func(p up.Process) bool { return p.Addr == addr }); i >= 0 {
		c.PID = known[i].PID
	}
	if err != nil {
		c.State, c.Error = stateDown, short(err)
	}
	if refused, is := errors.AsType[*view.Refused](err); is {
		c.State, c.Advice = stateRefused, refused.Advice()
	}
	return c
}

// markStopped gives the nodes and sentinels that have stopped cleanly their own state.
func (r *report) markStopped() {
	mark := func(c *component) {
		if c.State == stateDown && slices.Contains(r.Outage.Stopped, c.Addr) {
			c.State, c.Error = stateStopped, "clean shutdown"
		}
	}
	for i := range r.Nodes {
		mark(&r.Nodes[i].component)
	}
	for i := range r.Sentinels {
		mark(&r.Sentinels[i].component)
	}
}

func (r *report) addNodes(known []up.Process, g *view.Group) {
	var head int64 // the master's offset, from which the lag of the replicas is computed
	for _, n := range g.Nodes {
		if n.Role == "master" {
			head = max(head, n.Offset)
		}
	}
	zones := map[string]string{}
	for _, s := range g.Sentinels { // they also know the zones of nodes that are down
		maps.Copy(zones, s.NodeZones(g.Name))
	}
	for _, n := range g.Nodes {
		row := nodeRow{
			component: newComponent(known, n.Addr, n.Err), Role: role(n), Follows: n.Master, LinkUp: n.LinkUp,
			Replicas: n.Replicas, Epoch: n.Epoch, Offset: n.Offset, Keys: n.Keys, MemoryBytes: n.Memory, MaxMemoryBytes: n.MaxMemory,
		}
		row.Zone = cmp.Or(n.Zone, zones[n.Addr])
		if t := g.Topology; n.Err == nil {
			row.Version = n.Software()
			row.Disputed = t != nil && t.Phase == topology.Stable && (n.Role == "master") != (t.Master.Addr == n.Addr)
		}
		if n.Role == "slave" && head > 0 {
			row.BehindBytes = new(max(head-n.Offset, 0))
		}
		r.Nodes = append(r.Nodes, row)
	}
}

func role(n view.Node) string {
	if n.Role == "slave" && n.Master == "" {
		return "none yet"
	}
	return map[string]string{"master": "master", "slave": "replica"}[n.Role]
}

func (r *report) addSentinels(known []up.Process, sentinels []view.Sentinel) {
	for _, s := range sentinels {
		row := sentinelRow{newComponent(known, s.Addr, s.Err), s.ID, s.Leader, s.Term}
		if row.Zone = s.Zone; s.Err == nil {
			row.Version = s.Software()
		}
		r.Sentinels = append(r.Sentinels, row)
	}
}

func (r *report) addProxies(known []up.Process, proxies []view.Proxy) {
	for _, p := range proxies {
		row := proxyRow{newComponent(known, p.Addr, p.Err), float64(p.Took.Microseconds()) / 1000}
		row.Version = p.Version
		r.Proxies = append(r.Proxies, row)
	}
}
