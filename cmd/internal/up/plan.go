package up

import (
	"cmp"
	"fmt"
	"net"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"holdfast/backend/check"
	"holdfast/cmd/internal/supervise"
	"holdfast/conf"
)

// Group is the name under which the sentinels of `holdfast up` monitor their only group.
const Group = supervise.DefaultGroup

// Part is one process of the group, as planned.
type Part struct {
	Kind conf.Part
	Name string // n1, s1, p1 …; names the process's directory and prefixes its output lines
	Addr string // host:port clients talk to
	Dir  string
	Args []string // arguments of the holdfast program

	ports []port // all ports that it listens on
}

// Plan lays out the group: nodes, then sentinels, then proxies, which is the
// order they are started in. The first node is the master at the first start.
func Plan(o Options) ([]Part, error) {
	p := planner{o, o.group().Settings()}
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
	return parts, cmp.Or(checkPorts(parts), o.checkBackup(parts[0].Dir), checkLogins(parts[0], parts[o.Nodes], parts[len(parts)-1]))
}

// checkLogins refuses users with which the components could not log in to each other, and a forgotten password.
func checkLogins(node, sentinel, proxy Part) error {
	n, errNode := conf.New[conf.NodeConfig](node.Args[1:]...)
	s, errSentinel := conf.New[conf.SentinelConfig](sentinel.Args[1:]...)
	p, errProxy := conf.New[conf.ProxyConfig](proxy.Args[1:]...)
	if cmp.Or(errNode, errSentinel, errProxy) != nil {
		return nil // the component reports it
	}
	_, err := supervise.ReadLogins(n.Config(), s.Config(), p.Config())
	return cmp.Or(err, conf.PasswordMarkOf(n.Config()).Check(), conf.PasswordMarkOf(s.Config()).Check())
}

// checkBackup refuses the backup's settings if the node in dir would. Keys in them thus reach no command line or log.
func (o *Options) checkBackup(dir string) error {
	var flags []string
	for _, s := range o.Extra {
		if strings.HasPrefix(s.Key, "backup-") {
			flags = append(flags, "--"+s.Key, s.Text)
		}
	}
	if flags == nil {
		return nil
	}
	settings, err := conf.New[conf.NodeConfig](append(flags, "--dir", dir)...)
	if err != nil {
		return err
	}
	return check.BackupSettings(settings.Config())
}

type planner struct {
	Options
	membership supervise.Settings
}

func (o *Options) group() supervise.Group {
	g := supervise.Group{Nodes: addresses(o.NodePort, o.Nodes), Sentinels: addresses(o.SentinelPort, o.Sentinels), Voters: o.Sentinels, Fixed: true}
	for i, addr := range addresses(o.RaftPort, o.Sentinels) {
		g.Members = append(g.Members, fmt.Sprintf("s%d=%s", i+1, addr))
	}
	return g
}

func (p *planner) node(i int) Part {
	args := []string{"--managed", "yes", "--admin", local(0), "--aof-timestamp-enabled", "yes"}
	if !p.choosesPersistence() {
		args = append(args, "--appendonly", "yes")
	}
	return p.part(conf.Node, i, []port{{p.NodePort + i, "--node-port", false}, {p.NodePort + i + controlOffset, "--node-port", true}}, args...)
}

func (p *planner) sentinel(i int) Part {
	return p.part(conf.Sentinel, i, []port{{p.SentinelPort + i, "--sentinel-port", false}, {p.RaftPort + i, "--raft-port", false}},
		"--admin", local(0), "--raft.id", fmt.Sprintf("s%d", i+1), "--raft.listen", local(p.RaftPort+i))
}

func (p *planner) proxy(i int) Part {
	ports := []port{{p.ProxyPort + i, "--proxy-port", false}, {p.AdminPort + i, "--admin-port", false}}
	args := []string{"--group", Group, "--admin", local(p.AdminPort + i),
		"--drain-timeout", "1s"} // short, because the user waits for it after Ctrl-C
	if p.groupCA() != "" && p.Extra.Value(conf.Proxy, "tls-port") == "" {
		number := p.ProxyPort + p.Proxies + i
		ports, args = append(ports, port{number, "--proxy-port", false}), append(args, "--tls-port", strconv.Itoa(number))
	}
	return p.part(conf.Proxy, i, ports, args...)
}

func (o *Options) groupCA() string { return o.Extra.Value(conf.Node, "tls-group-ca") }

// part builds a component that serves clients at the first of ports. The user's settings come last, so that
// they override the others.
func (p *planner) part(kind conf.Part, i int, ports []port, args ...string) Part {
	name := fmt.Sprintf("%.1s%d", kind, i+1)
	dir := filepath.Join(p.Dir, name)
	args = append([]string{kind.String(), "--bind", "127.0.0.1", "--port", strconv.Itoa(ports[0].number), "--dir", dir}, args...)
	derived := slices.DeleteFunc(slices.Concat(p.membership, p.passwords()), func(s supervise.Setting) bool { return s.Text == "" })
	for _, s := range append(derived, p.Extra...) {
		if s.Kind != kind {
			continue
		}
		flag := "--" + strings.Replace(s.Key, supervise.MonitorPrefix, supervise.MonitorPrefix+Group+".", 1)
		if i := slices.Index(args, flag); i%2 == 1 && !conf.Lookup(kind, s.Key).Has(conf.Repeated) {
			args = slices.Delete(args, i, i+2) // a component would add up the values, or warn of the first
		}
		args = append(args, flag, s.Text)
	}
	if n, _ := strconv.Atoi(p.Extra.Value(kind, "control-port")); n != 0 {
		ports[1] = port{n, "--control-port", false}
	}
	if n, _ := strconv.Atoi(p.Extra.Value(kind, "tls-port")); n != 0 {
		ports = append(ports, port{n, "--tls-port", false})
	}
	return Part{Kind: kind, Name: name, Addr: local(ports[0].number), Dir: dir, Args: args, ports: ports}
}

// passwords returns the settings with which the components log in to the nodes and sentinels, if requirepass
// is set for those.
func (p *planner) passwords() (all supervise.Settings) {
	nodes, sentinels := p.Extra.Value(conf.Node, "requirepass"), p.Extra.Value(conf.Sentinel, "requirepass")
	all.Add(conf.Node, "masterauth", nodes)
	all.Add(conf.Sentinel, "monitor.auth-pass", nodes)
	all.Add(conf.Sentinel, "sentinel-pass", sentinels)
	all.Add(conf.Sentinel, "password", sentinels) // protects the raft port
	all.Add(conf.Proxy, "auth-pass", nodes)
	all.Add(conf.Proxy, "sentinel-pass", sentinels)
	return all
}

func addresses(port, n int) (all []string) {
	for i := range n {
		all = append(all, local(port+i))
	}
	return all
}

func local(port int) string { return net.JoinHostPort("127.0.0.1", strconv.Itoa(port)) }
