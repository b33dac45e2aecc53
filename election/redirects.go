package election

import (
	"context"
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
//     own answers are out of date, the node's introduction tells it the address (callAtOwnIP).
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

// callAtOwnIP calls a node at the IP address in its introduction, and returns its reply if the same process
// answers. This sentinel then uses that address for the node's host name.
func (ld leader) callAtOwnIP(name string, i *protocol.Introduction, tuning probe.Tuning) *protocol.HelloReply {
	ctx, cancel := context.WithTimeout(context.Background(), callWait)
	defer cancel()
	host, _, _ := net.SplitHostPort(i.Addr)
	hello, err := probe.Call(ctx, net.JoinHostPort(i.IP, i.Control), tuning, expecting(host, ld.loop.s.nodeOptions()))
	if err != nil || hello.RunID != i.RunID || hello.NodeID != i.NodeID {
		return nil
	}
	ld.loop.do(func(l *loop) {
		if m := l.groups[name]; m != nil && m.nodes[i.Addr] != nil {
			m.nodes[i.Addr].redirect(protocol.Redirect{Host: host, To: i.IP, From: resolver.Default.Known()[host]})
		} else {
			hello = nil // a node that joins must be reachable by its name, or a wrong name would go unnoticed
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
