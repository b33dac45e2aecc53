package reach

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"

	"holdfast/backend/netio"
	"holdfast/cmd/internal/serve"
	"holdfast/cmd/internal/supervise"
	"holdfast/cmd/internal/up"
	"holdfast/cmd/internal/view"
	"holdfast/conf"
)

// machine is what the files of a running holdfast serve or up say about its group. All machines have the same ports.
type machine struct {
	command    string // serve or up
	dir, group string
	admin      string      // the proxy's admin address
	members    []string    // hosts, and the floating address
	access     view.Access // for nodes and sentinels
	ports      []*port     // the proxy's first, and a plain one before one with TLS
}

// port is a port for clients.
type port struct {
	number     string
	kind       conf.Part
	owner      *conf.Common
	login      view.Login
	tls, group bool // it takes TLS; it requires a component's certificate
}

// machine returns the machine that runs here, or nil. It is an error only if --dir has none.
func (f *Flags) machine() (*machine, error) {
	if f.set.Changed("dir") {
		return readMachine(f.Dir)
	}
	for name, value := range map[string]string{"host": f.host, "uri": f.uri, "socket": f.socket} {
		if f.set.Changed(name) && value == "" { // an unset shell variable must not lead to this machine's data
			warn("--%s is empty", name)
			return nil, nil
		}
	}
	if _, err := conf.ReadText(UnitFile); errors.Is(err, fs.ErrPermission) && !supervise.Runs(f.Dir) && !supervise.Runs(UnitDir()) {
		f.denied = ExplainUnit(err)
	}
	for _, dir := range []string{f.Dir, UnitDir()} {
		m, err := readMachine(dir)
		if errors.Is(err, fs.ErrPermission) {
			f.denied = err
		}
		if supervise.Runs(dir) { // like status, do not look beyond a group in this directory
			return m, nil
		}
	}
	return nil, nil
}

func readMachine(dir string) (*machine, error) {
	if _, err := os.ReadFile(serve.File(dir, conf.Proxy)); errors.Is(err, fs.ErrPermission) {
		return nil, fmt.Errorf("%w: run the command as root or as the user of holdfast serve or up", err)
	}
	if !supervise.Runs(dir) { // whatever listens on the ports of a stopped machine must not get its password
		return nil, fmt.Errorf("holdfast serve or up does not run in %s", dir)
	}
	m := &machine{command: "serve"}
	if _, err := up.ReadState(dir); err == nil {
		m.command = "up"
	}
	m.dir, _ = filepath.Abs(dir)
	proxies, errProxy := configs[conf.ProxyConfig](m, conf.Proxy)
	nodes, errNode := configs[conf.NodeConfig](m, conf.Node)
	sentinels, errSentinel := configs[conf.SentinelConfig](m, conf.Sentinel)
	err := cmp.Or(errProxy, errNode, errSentinel)
	if err != nil || len(proxies) == 0 {
		return nil, fmt.Errorf("cannot use the files of holdfast %s in %s: %w", m.command, dir, cmp.Or(err, fs.ErrInvalid))
	}
	m.group, m.admin = proxies[0].Group, proxies[0].Admin
	if m.access, err = view.ProxyAccess(proxies[0]); err != nil {
		return nil, err
	}
	for _, addr := range serve.Sentinels(dir) {
		host, _, _ := net.SplitHostPort(addr)
		m.members = append(m.members, host)
	}
	if floating := proxies[0].FloatingAddress; floating != "" {
		m.members = append(m.members, floating)
	}
	for _, c := range proxies {
		login := m.access.Nodes
		if c.RequirePass != "" {
			login = view.Login{Password: c.RequirePass}
		}
		m.add(conf.Proxy, &c.Common, login)
	}
	for _, c := range nodes {
		m.add(conf.Node, &c.Common, m.access.Nodes)
	}
	for _, c := range sentinels {
		m.add(conf.Sentinel, &c.Common, m.access.Sentinels)
	}
	return m, nil
}

// configs returns the configurations of m's components of one kind.
func configs[C conf.Config](m *machine, kind conf.Part) ([]*C, error) {
	if m.command == "up" {
		return up.Configs[C](m.dir, kind)
	}
	settings, err := conf.Load[C](serve.File(m.dir, kind), nil)
	if err := cmp.Or(serve.Waiting(m.dir), err); err != nil {
		return nil, err
	}
	return []*C{settings.Config()}, nil
}

func (m *machine) add(kind conf.Part, c *conf.Common, login view.Login) {
	if user, password := c.ComponentLogin("", ""); password != "" { // unlike the proxy's own user, it may run every command
		login = view.Login{User: user, Password: password}
	}
	group := kind != conf.Proxy && c.TLS.GroupCA != ""
	for _, p := range []*port{{number: strconv.Itoa(c.Port), tls: group, group: group}, {number: strconv.Itoa(c.TLS.Port), tls: true}} {
		if p.kind, p.owner, p.login = kind, c, login; p.number != "0" {
			m.ports = append(m.ports, p)
		}
	}
}

// defaultPort returns the port of a kind of component, or "". It prefers one with TLS only if that is wanted.
func (m *machine) defaultPort(kind conf.Part, wantTLS bool) (number string) {
	for _, p := range m.ports {
		if p.kind == kind && wantTLS && p.tls {
			return p.number
		} else if p.kind == kind {
			number = cmp.Or(number, p.number)
		}
	}
	return number
}

// find returns the port of the group that host and number name, or nil. An empty host means this machine. The
// address has the IP address that was checked, because another one of the host may be another server's.
func (m *machine) find(ctx context.Context, host, number string) (string, *port) {
	i := slices.IndexFunc(m.ports, func(p *port) bool { return p.number == number })
	if i < 0 {
		return "", nil
	}
	p := m.ports[i]
	if binds := p.owner.BindAddrs(); host == "" && len(binds) > 0 {
		host = cmp.Or(map[string]string{"0.0.0.0": "127.0.0.1", "::": "::1"}[binds[0].Host], binds[0].Host)
	}
	for _, ip := range lookUp(ctx, host) {
		isMember := func(member string) bool { return slices.ContainsFunc(lookUp(ctx, member), ip.Equal) }
		if p.listensOn(ctx, ip) || slices.Contains(m.members, host) || slices.ContainsFunc(m.members, isMember) {
			return net.JoinHostPort(ip.String(), number), p
		}
	}
	return "", nil
}

// listensOn reports whether this machine's component has the port at ip.
func (p *port) listensOn(ctx context.Context, ip net.IP) bool {
	attached, _ := conf.MachineAddrs() // without them, the loopback addresses remain
	local := ip.IsLoopback() || slices.ContainsFunc(attached, func(a net.Addr) bool {
		network, ok := a.(*net.IPNet)
		return ok && network.IP.Equal(ip)
	})
	return slices.ContainsFunc(p.owner.BindAddrs(), func(b conf.BindAddr) bool {
		return slices.ContainsFunc(lookUp(ctx, b.Host), func(bound net.IP) bool {
			return bound.Equal(ip) || local && bound.IsUnspecified() && (bound.To4() == nil) == (ip.To4() == nil)
		})
	})
}

// tlsConfig returns nil for a plain port.
func (p *port) tlsConfig() (*tls.Config, error) {
	switch {
	case p.group:
		return netio.ClientTLS(&p.owner.TLS)
	case p.tls:
		return EndpointTLS(p.owner.TLS)
	}
	return nil, nil
}

// EndpointTLS returns the configuration with which a tool on a component's machine connects to its tls-port.
func EndpointTLS(t conf.TLS) (*tls.Config, error) {
	if t.CertFile == "" {
		return netio.ClientTLS(&conf.TLS{GroupCA: t.GroupCA})
	}
	// The component may know only its clients' CA, or none, so its own certificate is trusted too.
	t.GroupCA = ""
	pinned := t
	pinned.CACertFile = t.CertFile
	own, err := netio.ClientTLS(&pinned)
	if err != nil {
		return nil, err
	}
	cfg, err := netio.ClientTLS(&t)
	if err != nil {
		return nil, err
	}
	byCA := cfg.VerifyConnection
	cfg.VerifyConnection = func(s tls.ConnectionState) error {
		if own.VerifyConnection(s) == nil {
			return nil
		}
		return byCA(s)
	}
	if t.AuthClients != "yes" { // a certificate for servers only would be refused
		cfg.Certificates, cfg.GetClientCertificate = nil, nil
	}
	return cfg, nil
}

func lookUp(ctx context.Context, host string) []net.IP {
	ctx, cancel := context.WithTimeout(ctx, probeTime)
	defer cancel()
	ips, _ := net.DefaultResolver.LookupIP(ctx, "ip", host) // the tool reports the error when it connects
	return ips
}
