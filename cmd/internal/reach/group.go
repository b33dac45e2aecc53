package reach

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"holdfast/cmd/internal/serve"
	"holdfast/cmd/internal/supervise"
	"holdfast/cmd/internal/view"
	"holdfast/conf"
)

// GroupFlags are the Flags of a tool that talks to a whole group. They add flags named after the directives with
// which a proxy logs in to nodes and sentinels.
type GroupFlags struct {
	Flags
	Sentinels, Proxies []string // lists as typed; Resolve turns them into host:port
	Group              string   // set by Resolve if all that is named belongs to this machine's group
	Elsewhere          bool     // set by Resolve if -h, -p, -u or the argument name a proxy or node outside that group
	Entrance           string   // set by Resolve to the address that they name, unless a directory stands for it
	SoleGroup          string   // set by Resolve if they name a sentinel outside that group, which monitors only this one

	nodes, sentinels view.Login
	common           name // the login and scheme of a URI
	found            view.Access
	named            map[string]Server
	first            *view.Access // what Access first returned
}

// Register adds the flags to s.
func (g *GroupFlags) Register(s *pflag.FlagSet) {
	g.Flags.Register(s)
	s.StringVar(&g.nodes.User, "auth-user", "", "ACL user for logging in to the nodes and proxies; default: that of --user")
	s.StringVar(&g.nodes.Password, "auth-pass", "", "password for logging in to the nodes and proxies; default: HOLDFAST_AUTH_PASS, or that of --password")
	s.StringVar(&g.sentinels.User, "sentinel-user", "", "ACL user for logging in to the sentinels; default: that of --user")
	s.StringVar(&g.sentinels.Password, "sentinel-pass", "", "password for logging in to the sentinels; default: HOLDFAST_SENTINEL_PASS, or that of --password")
}

// Resolve reads the lists, and adds the server that the flags or the argument name as one of the given kind. With
// kind 0 that may be any component. A node of this machine's group then stands for the machine's directory, and another
// node is listed among the proxies.
func (g *GroupFlags) Resolve(ctx context.Context, kind conf.Part, args ...string) error {
	m, _ := g.machine() // status also reports on a group that has stopped
	sentinels, proxies := conf.SplitAddresses(g.Sentinels...), conf.SplitAddresses(g.Proxies...)
	g.Sentinels, g.Proxies, g.named = nil, nil, map[string]Server{}
	if g.Named() || len(args) > 0 {
		if err := g.addNamed(ctx, m, kind, args); err != nil {
			return err
		}
	}
	for i, text := range append(sentinels, proxies...) {
		n, err := parse(text)
		if kind = conf.Proxy; i < len(sentinels) {
			kind = conf.Sentinel
		}
		if err = cmp.Or(err, g.report(nil, n.query)); err == nil {
			err = g.add(ctx, m, n, kind)
		}
		if err != nil {
			return err
		}
	}
	for _, s := range g.named {
		if s.port == nil {
			return nil
		}
	}
	if len(g.Sentinels) > 0 {
		g.Group, g.found = m.group, m.access
	}
	return nil
}

// NameMachine adds the sentinels and the endpoint of the holdfast serve that runs here to the lists, and returns
// its directory. It returns "" if none runs. It does not look beyond a default directory that exists: after a
// holdfast up that has failed or ended, a drill must not strike the systemd unit's group instead.
func (g *GroupFlags) NameMachine(ctx context.Context) string {
	m, _ := g.machine()
	if _, err := os.Stat(g.Dir); m == nil || m.command == "up" || err == nil && !supervise.Runs(g.Dir) {
		return ""
	}
	endpoint, _ := m.find(ctx, "", m.defaultPort(conf.Proxy, false))
	g.Sentinels, g.Proxies = append(g.Sentinels, serve.Sentinels(m.dir)...), append(g.Proxies, endpoint)
	return m.dir
}

func (g *GroupFlags) addNamed(ctx context.Context, m *machine, kind conf.Part, args []string) error {
	n, err := g.merge(args)
	if err != nil {
		return err
	}
	s, err := g.resolve(ctx, m, n, cmp.Or(kind, conf.Proxy), g.Port)
	switch {
	case err != nil:
		return err
	case kind != 0:
	case s.port == nil:
		kind = g.kindOf(ctx, s)
	case s.port.kind == conf.Proxy:
		g.Dir = m.dir
	case g.set.Changed("group") || g.set.Changed("file"): // the directory's group may not be the one that is meant
		if kind = conf.Sentinel; s.port.kind == conf.Node {
			n.port = "" // the sentinel of the node's machine
		}
	case s.port.kind == conf.Sentinel:
		if kind = conf.Sentinel; m.defaultPort(conf.Proxy, false) != "" { // this machine's proxy counts, as it does for the directory
			err = g.add(ctx, m, name{}, conf.Proxy)
		}
	default:
		g.Dir, g.common.user, g.common.password = m.dir, n.user, n.password
		return nil
	}
	if g.Entrance = s.Addr; kind == conf.Sentinel {
		return cmp.Or(err, g.add(ctx, m, n, kind))
	}
	g.common.user, g.common.password, g.tls = n.user, n.password, false // TLS at the endpoint says nothing about the nodes
	g.Proxies, g.named[s.Addr], g.Elsewhere = []string{s.Addr}, s, s.port == nil
	return nil
}

// kindOf tells a sentinel, which has its own login, from a proxy or a node.
func (g *GroupFlags) kindOf(ctx context.Context, s Server) conf.Part {
	told := view.AskSentinel(view.WithAccess(ctx, view.Access{Sentinels: over(g.sentinels, s.Login), TLS: s.TLS}), s.Addr)
	if told.ID == "" && !strings.HasSuffix(s.Addr, ":26379") {
		return conf.Proxy
	}
	g.SoleGroup = told.SoleGroup()
	return conf.Sentinel
}

func (g *GroupFlags) add(ctx context.Context, m *machine, n name, kind conf.Part) error {
	s, err := g.resolve(ctx, m, n, kind, map[conf.Part]int{conf.Sentinel: 26379, conf.Proxy: 6380}[kind])
	if g.named[s.Addr] = s; kind == conf.Proxy {
		g.Proxies = append(g.Proxies, s.Addr)
		return err
	}
	if len(g.common.fill(name{user: n.user, password: n.password, tls: n.tls})) > 0 {
		return errors.New("the sentinels' URIs must agree in scheme, user and password")
	}
	g.Sentinels, g.sentinels = append(g.Sentinels, s.Addr), over(g.sentinels, view.Login{User: n.user, Password: n.password})
	return err
}

// Access returns the logins and TLS for the group and for the given proxies. Flags override file, which is what
// the tool has read from a proxy's configuration.
func (g *GroupFlags) Access(file view.Access, proxies ...string) (a view.Access, err error) {
	if g.Group != "" {
		file = g.found
	}
	if a, err = g.logins(file); err != nil {
		return a, err
	}
	if a.TLS != nil || g.tls || g.groupCA != "" || g.common.tls == "yes" {
		if a.TLS, err = g.tlsConfig(true, file.TLS); err != nil {
			return a, err
		}
	}
	a.At = map[string]view.Access{}
	for _, addr := range proxies {
		s := g.named[addr]
		if s.typed.password == "" && a.Nodes.Password != "" || g.nodes.Password != "" {
			s.Login = a.Nodes
		}
		// A group's CA (see resolver.Policy) leaves the proxy's port plain. With tls-replication a proxy is presumed to take TLS.
		if s.port == nil && s.typed.tls == "" && (g.tls || a.TLS != nil && a.TLS.ClientSessionCache == nil) {
			if s.TLS, err = g.tlsConfig(false, file.TLS); err != nil {
				return a, err
			}
		}
		a.At[addr] = view.Access{Nodes: s.Login, TLS: s.TLS}
	}
	if g.first == nil {
		g.first = &a
		g.WarnOfTLS()
	}
	return a, nil
}

func (g *GroupFlags) logins(file view.Access) (view.Access, error) {
	password, err := g.readPassword()
	user, nodes, sentinels := cmp.Or(g.user, g.common.user), g.nodes, g.sentinels
	switch {
	case g.password+g.passwordFile != "":
	case g.common.password != "":
		password = g.common.password
	default:
		nodes.Password = cmp.Or(nodes.Password, os.Getenv(conf.Variable("auth-pass")))
		sentinels.Password = cmp.Or(sentinels.Password, os.Getenv(conf.Variable("sentinel-pass")))
	}
	a, common := file, view.Login{User: user, Password: password}
	if password != "" {
		a.Nodes = common
	}
	if nodes != (view.Login{}) || user != "" {
		a.Nodes = over(over(nodes, common), file.Nodes)
	}
	if sentinels != (view.Login{}) || user != "" || file.Sentinels.Password == "" {
		a.Sentinels = over(over(sentinels, common), file.Sentinels)
	}
	switch {
	case err != nil:
	case cmp.Or(nodes.User, user) != "" && a.Nodes.Password == "":
		err = errors.New("--auth-user or --user needs a password: --auth-pass, --password or the environment variable REDISCLI_AUTH")
	case sentinels.User != "" && a.Sentinels.Password == "":
		err = errors.New("--sentinel-user needs a password: --sentinel-pass, --password or the environment variable REDISCLI_AUTH")
	}
	return a, err
}

// over returns the login top, completed from below.
func over(top, below view.Login) view.Login {
	return view.Login{User: cmp.Or(top.User, below.User), Password: cmp.Or(top.Password, below.Password)}
}

// Diagnose is like Server.Diagnose for the named servers and more. It follows a call of Access.
func (g *GroupFlags) Diagnose(ctx context.Context, more ...string) error {
	diagnose := func(addr string) error { return Server{Addr: addr, TLS: g.first.For(addr).TLS}.Diagnose(ctx) }
	return cmp.Or(view.All(slices.Concat(g.Sentinels, g.Proxies, more), diagnose)...)
}

// Explain adds the advice of Diagnose to an error. It does not wrap it, because tools do not print errors that they know.
func (g *GroupFlags) Explain(ctx context.Context, err error) error {
	if err == nil {
		return nil
	}
	if g.first == nil { // no group was found
		warnOfDenial(g.denied)
	} else if cause := g.Diagnose(ctx); cause != nil {
		return fmt.Errorf("%v; %w", err, cause)
	}
	return err
}
