// Package address turns the addresses that nodes and sentinels announce into those that the proxy dials.
//
// Discovery applies a Map once, as it publishes a topology. The rest of the proxy therefore sees only
// addresses that it can dial. What discovery compares, and what it passes on in a reload, stays as
// announced, because the next process may have another Map.
package address

import (
	"cmp"
	"net"
	"slices"
	"strings"

	"holdfast/election/topology"
)

// Map holds the entries of the directive address-map. An entry maps either a host:port or a host, and the
// first kind takes precedence. A nil Map changes nothing.
type Map map[string]string

// NewMap returns the map for entries of the form ANNOUNCED=REACHABLE.
func NewMap(entries []string) Map {
	m := Map{}
	for _, entry := range entries {
		from, to, _ := strings.Cut(entry, "=")
		m[from] = to
	}
	return m
}

// ToDial returns the address to dial for an announced one.
func (m Map) ToDial(announced string) string { return m.ToDialVia(announced, "") }

// ToDialVia is like ToDial for a server whose announced host is not meant for clients. Unless an entry
// applies, it is dialed at its port of the host via. An empty via keeps the announced host.
func (m Map) ToDialVia(announced, via string) string {
	if to, ok := m[announced]; ok {
		return to
	}
	host, port, err := net.SplitHostPort(announced)
	if to := cmp.Or(m[host], via); err == nil && to != "" {
		return net.JoinHostPort(to, port)
	}
	return announced
}

// OtherPort returns the address to dial for a further port of the server at the announced address. Unless
// that port has an entry, it is on the host at which the server is dialed.
func (m Map) OtherPort(announced, port string) string {
	host, _, _ := net.SplitHostPort(announced)
	dialed, _, _ := net.SplitHostPort(m.ToDial(announced))
	return cmp.Or(m[net.JoinHostPort(host, port)], net.JoinHostPort(dialed, port))
}

// Each returns the addresses to dial for a list of announced ones.
func (m Map) Each(announced []string) (dialed []string) {
	for _, addr := range announced {
		dialed = append(dialed, m.ToDial(addr))
	}
	return dialed
}

// Topology returns a copy of t with the addresses to dial.
func (m Map) Topology(t *topology.Topology) *topology.Topology {
	dialed := *t
	dialed.Master.Addr, dialed.Replicas, dialed.Sentinels = m.ToDial(t.Master.Addr), slices.Clone(t.Replicas), m.Each(t.Sentinels)
	for i, r := range t.Replicas {
		dialed.Replicas[i].Addr = m.ToDial(r.Addr)
	}
	return &dialed
}

// Announced returns the address under which t lists the node that is dialed at addr. If t is nil or has no
// such node, it returns addr.
func (m Map) Announced(t *topology.Topology, addr string) string {
	if t == nil {
		return addr
	}
	for _, n := range append([]topology.Node{t.Master}, t.Replicas...) {
		if m.ToDial(n.Addr) == addr {
			return n.Addr
		}
	}
	return addr
}
