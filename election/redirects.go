package election

import (
	"net"
	"slices"

	"holdfast/backend/client"
	"holdfast/backend/netio/resolver"
	"holdfast/backend/protocol"
	"holdfast/election/internal/group"
	"holdfast/election/internal/probe"
)

// A node that restarts with the same host name and a new IP address stays unreachable for components whose DNS
// answers are out of date. The group therefore spreads the new address itself:
//
//  1. The leader records in the raft log at which IP address it reaches each node (group.Location). If its
//     own answers are out of date, it invites the node to add the address to its introduction (callAtOwnIP).
//  2. Each sentinel follows the log (node.follow), and passes the redirects on to its proxies. The leader
//     sends them to the nodes.
//  3. A redirect only chooses the address to dial. The checks of the group ID, the run ID and the TLS
//     certificate stay as they are.

// follow makes this sentinel dial a node at the address that the raft log has, if that has changed.
func (w *node) follow(n group.Node) {
	if r, moved := n.Redirect(); moved && n.Location != w.location {
		w.redirect(r)
	}
	w.location = n.Location
}

// redirect also ends a connection to a former address, where another node may answer now.
func (w *node) redirect(r protocol.Redirect) {
	resolver.Default.Redirect(r.Host, r.To, r.From)
	w.probe.Leave(r.From)
}

// ipInvitation returns the end of the error for a node that the leader cannot reach at addr. It is empty until
// all sentinels know the field that it invites, and for a node that joins: that node must be reachable by its
// name, or a wrong name would go unnoticed.
func ipInvitation(g *group.Group, addr string, level int) string {
	host, _, _ := net.SplitHostPort(addr)
	if _, known := g.Nodes[addr]; !known || net.ParseIP(host) != nil || level < group.LevelMachines {
		return ""
	}
	return protocol.AcceptsIP
}

// callAtOwnIP calls a node at the IP address in its introduction, and returns its reply if the same process
// answers. This sentinel then uses that address for the node's host name.
func (ld leader) callAtOwnIP(name string, i *protocol.Introduction, tuning probe.Tuning) *protocol.HelloReply {
	hello, err := ld.callNode(i.IP, i, tuning)
	if err != nil {
		return nil
	}
	host, _, _ := net.SplitHostPort(i.Addr)
	ld.loop.do(func(l *loop) {
		if m := l.groups[name]; m != nil && m.nodes[i.Addr] != nil {
			w, stale := m.nodes[i.Addr], resolver.Default.Known()[host]
			// If the node has moved before the log had a location, this leader may know no other former address.
			if w.location.IP == "" && m.answers != nil && len(stale) > 0 {
				m.answers.Located(i.Addr, stale[0])
			}
			// An earlier redirect may have led the probe to an address that DNS does not have.
			w.redirect(protocol.Redirect{Host: host, To: i.IP, From: slices.Concat(stale, []string{w.ip})})
		}
	})
	return hello
}

// expecting returns options that verify the peer's certificate against host.
func expecting(host string, o client.Options) client.Options {
	if o.TLS != nil && o.TLS.ServerName == "" {
		o.TLS = o.TLS.Clone()
		o.TLS.ServerName = host
	}
	return o
}

// withRedirects adds a group's redirects to a NODES request, if the node knows them.
func withRedirects(nodes protocol.Request, g *group.Group, to *node) protocol.Request {
	if to.hello != nil && to.hello.Can(protocol.CapRedirects) {
		nodes.Addrs = slices.Concat(nodes.Addrs, g.Redirects())
	}
	return nodes
}
