package up

import (
	"fmt"
	"net"
	"path/filepath"
	"strconv"
	"strings"

	"holdfast/conf"
)

// Group is the name under which the sentinels of `holdfast up` monitor their only group.
const Group = "mymaster"

// Part is one process of the group, as planned.
type Part struct {
	Kind  conf.Part
	Name  string // n1, s1, p1 …; names the process's directory and prefixes its output lines
	Addr  string // host:port clients talk to
	Dir   string
	Args  []string // arguments of the holdfast program
	Ports []Port   // all ports that it listens on
}

// Plan lays out the group: nodes, then sentinels, then proxies, which is the
// order they are started in. The first node is the master at the first start.
func Plan(o Options) ([]Part, error) {
	p := planner{Options: o}
	var parts []Part
	for i := range o.Nodes {
		parts = append(parts, p.node(i))
	}
	for i := range o.Sentinels {
		parts = append(parts, p.sentinel(i))
	}
	for i := range o.Proxies {
		parts = append(parts, p.proxy(i))
	}
	return parts, checkPorts(parts)
}

type planner struct{ Options }

func (p *planner) node(i int) Part {
	port := p.NodePort + i
	args := []string{"--managed", "yes", "--admin", local(0)}
	if !p.choosesPersistence() {
		args = append(args, "--appendonly", "yes")
	}
	return p.part(conf.Node, "n", i, port, []Port{{Number: port, Flag: "--node-port"}, {Number: port + controlOffset, Flag: "--node-port", Movable: true}}, args...)
}

func (p *planner) sentinel(i int) Part {
	port, raft := p.SentinelPort+i, p.RaftPort+i
	monitor := "--monitor." + Group + "."
	args := []string{"--admin", local(0), "--raft.id", fmt.Sprintf("s%d", i+1), "--raft.listen", local(raft), "--raft.members", p.members(),
		monitor + "master", local(p.NodePort),
		monitor + "quorum", strconv.Itoa(p.Sentinels/2 + 1),
		monitor + "write-acks", strconv.Itoa(p.writeAcks())}
	if p.Nodes > 1 {
		args = append(args, monitor+"replicas", addresses(p.NodePort+1, p.Nodes-1))
	}
	if p.Sentinels == 1 {
		args = append(args, "--raft.single", "yes")
	}
	return p.part(conf.Sentinel, "s", i, port, []Port{{Number: port, Flag: "--sentinel-port"}, {Number: raft, Flag: "--raft-port"}}, args...)
}

// writeAcks returns the write-acks with which the group survives the loss of as many nodes as it can
// lose sentinels.
func (p *planner) writeAcks() int {
	return min(max(1, (min(p.Nodes, p.Sentinels)-1)/2), p.Nodes-1)
}

func (p *planner) proxy(i int) Part {
	port, admin := p.ProxyPort+i, p.AdminPort+i
	return p.part(conf.Proxy, "p", i, port, []Port{{Number: port, Flag: "--proxy-port"}, {Number: admin, Flag: "--admin-port"}},
		"--sentinels", addresses(p.SentinelPort, p.Sentinels), "--group", Group, "--admin", local(admin),
		"--drain-timeout", "1s") // short, because the user waits for it after Ctrl-C
}

// part builds a component from the common arguments and then the user's settings, which override them.
func (p *planner) part(kind conf.Part, letter string, i, port int, ports []Port, args ...string) Part {
	name := fmt.Sprintf("%s%d", letter, i+1)
	dir := filepath.Join(p.Dir, name)
	all := append([]string{kind.String(), "--bind", "127.0.0.1", "--port", strconv.Itoa(port), "--dir", dir}, args...)
	all = append(all, p.passwords(kind)...)
	for _, s := range p.Extra {
		if flag := s.flag(kind); flag != "" && s.Part&kind != 0 {
			all = append(all, flag, s.Value)
		}
	}
	return Part{Kind: kind, Name: name, Addr: local(port), Dir: dir, Args: all, Ports: ports}
}

// passwords returns the flags that a component needs to authenticate to the nodes and sentinels, if
// requirepass is set for them.
func (p *planner) passwords(kind conf.Part) (args []string) {
	add := func(password string, flags ...string) {
		for _, flag := range flags {
			if password != "" {
				args = append(args, flag, password)
			}
		}
	}
	nodes, sentinels := p.value(conf.Node, "requirepass"), p.value(conf.Sentinel, "requirepass")
	switch kind {
	case conf.Node:
		add(nodes, "--masterauth")
	case conf.Sentinel:
		add(nodes, "--monitor."+Group+".auth-pass")
		add(sentinels, "--sentinel-pass", "--password") // --password protects the raft port
	case conf.Proxy:
		add(nodes, "--auth-pass")
		add(sentinels, "--sentinel-pass")
	}
	return args
}

func (p *planner) members() string {
	var all []string
	for i := range p.Sentinels {
		all = append(all, fmt.Sprintf("s%d=%s", i+1, local(p.RaftPort+i)))
	}
	return strings.Join(all, " ")
}

func addresses(port, n int) string {
	var all []string
	for i := range n {
		all = append(all, local(port+i))
	}
	return strings.Join(all, " ")
}

func local(port int) string { return net.JoinHostPort("127.0.0.1", strconv.Itoa(port)) }
