package serve

import (
	"cmp"
	"path/filepath"
	"slices"

	"holdfast/cmd/internal/supervise"
	"holdfast/conf"
)

// plan derives the components' directives from the options.
type plan struct {
	*options
	self string // this machine's host, which is also its sentinel's raft ID
	tls  tlsMode
}

// directives returns the directives that are written at every start and reload: the defaults of
// `holdfast serve`, followed by the user's.
func (p plan) directives() supervise.Settings {
	bind, raftHost := p.listenHosts()
	adminHost := p.adminHost()
	var all supervise.Settings
	all.Add(conf.Node, "bind", bind)
	all.Add(conf.Node, "admin", p.addr(adminHost, nodeAdminPort))
	all.Add(conf.Node, "dir", componentDir(p.dir, conf.Node))
	all.Add(conf.Node, "managed", "yes")
	all.Add(conf.Node, "appendonly", "yes")
	all.Add(conf.Node, "aof-timestamp-enabled", "yes")
	all.Add(conf.Node, "replica-announce-ip", p.self)

	all.Add(conf.Sentinel, "bind", bind)
	all.Add(conf.Sentinel, "admin", p.addr(adminHost, sentinelAdminPort))
	all.Add(conf.Sentinel, "dir", componentDir(p.dir, conf.Sentinel))
	all.Add(conf.Sentinel, "raft.id", p.self)
	all.Add(conf.Sentinel, "raft.advertise", p.addr(p.self, raftPort))
	all.Add(conf.Sentinel, "raft.listen", p.addr(raftHost, raftPort))

	all.Add(conf.Proxy, "bind", bind)
	all.Add(conf.Proxy, "admin", p.addr(adminHost, proxyAdminPort))
	all.Add(conf.Proxy, "port", p.port(proxyPort))
	all.Add(conf.Proxy, "group", p.group)
	return slices.Concat(all, p.listener(conf.Node, nodePort), p.listener(conf.Sentinel, sentinelPort), p.tlsDefaults(), p.settings, p.tlsDirectives())
}

// origins returns the source of each directive, without secrets, for the record.
func (p plan) origins() map[string]map[string]conf.Origin {
	all := map[string]map[string]conf.Origin{"node": {}, "sentinel": {}, "proxy": {}}
	for _, s := range p.directives() {
		d := conf.Lookup(s.Kind, s.Key)
		o := conf.Origin{Source: conf.FromServe, Text: d.Shown(s.Text)}
		if slices.Contains(p.flags, s) {
			o.Source = conf.FromFlag
		} else if slices.Contains(p.settings, s) {
			o.Source = conf.FromFile
		}
		if inFile := p.overridden.Value(s.Kind, s.Key); inFile != "" {
			o.Shadowed = new(d.Shown(inFile))
		}
		all[s.Kind.String()][s.Key] = o
	}
	for _, s := range p.postponed {
		o := all[s.Kind.String()][s.Key]
		o.Source, o.Pending = cmp.Or(o.Source, conf.FromDefault), &s.Text
		all[s.Kind.String()][s.Key] = o
	}
	return all
}

// listener returns the port directives of the node or the sentinel. With tls-replication the usual port
// takes TLS, so that a host alone still identifies a machine's components.
func (p plan) listener(kind conf.Part, base int) supervise.Settings {
	if p.settings.Value(kind, "tls-replication") == "yes" {
		return supervise.Settings{{Kind: kind, Key: "port", Text: "0"}, {Kind: kind, Key: "tls-port", Text: p.port(base)}}
	}
	return supervise.Settings{{Kind: kind, Key: "port", Text: p.port(base)}}
}

// membership returns the directives that are written only when the machine enters a group. From then on
// the components update them.
func (p plan) membership(e entrance) supervise.Settings {
	g := supervise.Group{
		Nodes:     p.addrs(slices.Concat(e.machines, e.awaited), nodePort),
		Sentinels: p.addrs(append(without(e.machines, p.self), p.self), sentinelPort),
		Voters:    len(e.machines),
	}
	var join, replicaOf string
	if e.through != "" {
		join, replicaOf = p.addr(e.through, sentinelPort), cmp.Or(e.node, e.through)+" "+p.port(nodePort)
	} else {
		for _, host := range slices.Sorted(slices.Values(e.machines)) {
			g.Members = append(g.Members, host+"="+p.addr(host, raftPort))
		}
	}
	all := g.Settings()
	all.Add(conf.Node, "replicaof", replicaOf)
	all.Add(conf.Sentinel, "join", join)
	return all
}

// lostMembership is like membership, for those of a member's components whose files are gone.
func (p plan) lostMembership(members []string) supervise.Settings {
	return slices.DeleteFunc(p.membership(entrance{machines: members}), func(s supervise.Setting) bool { return hasSettings(File(p.dir, s.Kind)) })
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

func componentDir(dir string, kind conf.Part) string { return filepath.Join(dir, kind.String()) }

// File returns the path of a component's configuration file in the directory of `holdfast serve`.
func File(dir string, kind conf.Part) string {
	return filepath.Join(dir, kind.String(), kind.String()+".toml")
}
