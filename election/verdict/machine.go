package verdict

import (
	"net"
	"slices"
	"strings"
)

// machine is what fails together: the components whose addresses have one host. No component can know more,
// since virtual machines and containers hide what they share.
type machine struct {
	host string
	node string // if set, the machine stands for only the node with this address
}

// nowhere is a machine that runs nothing.
var nowhere machine

func (m machine) has(n *node) bool {
	return m.node != "" && n.Addr == m.node || m.host != "" && hostOf(n.Addr) == m.host
}

func (m machine) runs(v voter) bool { return m.host != "" && slices.Contains(v.hosts, m.host) }

func (m machine) String() string {
	if m.node != "" {
		return "the node " + m.node
	}
	return "the machine " + m.host
}

func hostOf(addr string) string {
	host, _, _ := net.SplitHostPort(addr)
	if host = strings.ToLower(host); host == "localhost" || host == "::1" {
		return "127.0.0.1"
	}
	return host
}

// onOneHost reports whether all nodes and sentinels share a host, as those of `holdfast up` do.
func (g *group) onOneHost() bool {
	m := machine{host: hostOf(g.master.Addr)}
	return !slices.ContainsFunc(g.replicas, func(n node) bool { return !m.has(&n) }) &&
		!slices.ContainsFunc(g.voters, func(v voter) bool { return len(v.hosts) > 0 && !m.runs(v) })
}

// machineOf returns what fails together with a node. Nothing survives the loss of a group's only host, so in
// such a group each process stands for a machine.
func (g *group) machineOf(n *node) machine {
	if g.onOneHost() {
		return machine{node: n.Addr}
	}
	return machine{host: hostOf(n.Addr)}
}

// placementKnown reports whether the addresses show where the sentinels run. They do not if each process has a
// host name of its own, as in containers.
func (g *group) placementKnown() bool {
	return slices.ContainsFunc(g.nodes(), func(n node) bool {
		return slices.ContainsFunc(g.voters, machine{host: hostOf(n.Addr)}.runs)
	})
}
