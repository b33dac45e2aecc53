package serve

import (
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"holdfast/conf"
)

// plan derives the components' directives from the options.
type plan struct {
	*options
	self string // this machine's host, which is also its sentinel's raft ID
}

// directives returns the directives that are written at every start and reload: the defaults of
// `holdfast serve`, followed by the user's.
func (p plan) directives() []setting {
	bind, raftHost, adminHost := "* -::*", "0.0.0.0", "127.0.0.1" // the admin ports have no password
	if p.address != "" || isLoopback(p.self) {
		bind, raftHost, adminHost = p.self, p.self, p.self
	}
	defaults := []setting{
		{conf.Node, "bind", bind},
		{conf.Node, "admin", p.addr(adminHost, nodeAdminPort)},
		{conf.Node, "dir", componentDir(p.dir, conf.Node)},
		{conf.Node, "managed", "yes"},
		{conf.Node, "appendonly", "yes"},
		{conf.Node, "replica-announce-ip", p.self},

		{conf.Sentinel, "bind", bind},
		{conf.Sentinel, "admin", p.addr(adminHost, sentinelAdminPort)},
		{conf.Sentinel, "dir", componentDir(p.dir, conf.Sentinel)},
		{conf.Sentinel, "raft.id", p.self},
		{conf.Sentinel, "raft.advertise", p.addr(p.self, raftPort)},
		{conf.Sentinel, "raft.listen", p.addr(raftHost, raftPort)},

		{conf.Proxy, "bind", bind},
		{conf.Proxy, "admin", p.addr(adminHost, proxyAdminPort)},
		{conf.Proxy, "port", p.port(proxyPort)},
		{conf.Proxy, "group", p.group},
	}
	return slices.Concat(defaults, p.listener(conf.Node, nodePort), p.listener(conf.Sentinel, sentinelPort), p.settings)
}

// listener returns the port directives of the node or the sentinel. With tls-replication the usual port
// takes TLS, so that a host alone still identifies a machine's components.
func (p plan) listener(kind conf.Part, base int) []setting {
	if p.value(kind, "tls-replication") == "yes" {
		return []setting{{kind, "port", "0"}, {kind, "tls-port", p.port(base)}}
	}
	return []setting{{kind, "port", p.port(base)}}
}

// membership returns the directives that are written only when the machine enters a group. From then on
// the components update them.
func (p plan) membership(e entrance) []setting {
	var members []string
	var join, replicaOf string
	if e.through != "" {
		join, replicaOf = p.addr(e.through, sentinelPort), e.through+" "+p.port(nodePort)
	} else {
		for _, host := range slices.Sorted(slices.Values(e.machines)) {
			members = append(members, host+"="+p.addr(host, raftPort))
		}
	}
	single := "no"
	if len(members) == 1 {
		single = "yes"
	}
	nodes := p.addrs(e.machines, nodePort)
	return []setting{
		{conf.Node, "replicaof", replicaOf},
		{conf.Sentinel, "join", join},
		{conf.Sentinel, "raft.members", strings.Join(members, " ")},
		{conf.Sentinel, "raft.single", single},
		{conf.Sentinel, "monitor.master", nodes[0]},
		{conf.Sentinel, "monitor.replicas", strings.Join(slices.Concat(nodes[1:], p.addrs(e.awaited, nodePort)), " ")},
		{conf.Sentinel, "monitor.quorum", strconv.Itoa(majority(len(nodes)))},
		{conf.Sentinel, "monitor.write-acks", strconv.Itoa(writeAcksFor(len(nodes)))},
		{conf.Proxy, "sentinels", strings.Join(p.addrs(append(without(e.machines, p.self), p.self), sentinelPort), " ")},
	}
}

// presumed returns the entrance that the options suggest. It serves to check the configuration before any
// other machine has answered.
func (p plan) presumed() entrance {
	if len(p.join) == 0 && slices.Contains(p.peers, p.self) {
		return entrance{machines: p.peers}
	}
	known := slices.Concat(p.join, p.peers)
	return entrance{machines: known, through: known[0]}
}

func majority(n int) int { return n/2 + 1 }

// writeAcksFor returns the write-acks with which n machines survive the loss of any minority. With fewer,
// the lost machines may have the only copies of a write, and the failover waits for them.
func writeAcksFor(n int) int { return max(1, n-majority(n)) }

func componentDir(dir string, kind conf.Part) string { return filepath.Join(dir, kind.String()) }

// File returns the path of a component's configuration file in the directory of `holdfast serve`.
func File(dir string, kind conf.Part) string {
	return filepath.Join(dir, kind.String(), kind.String()+".toml")
}
