// Package rights tests that a proxy can do all its work, and nothing else, with +@holdfast-proxy or with a token.
package rights

import (
	"crypto/tls"
	"fmt"
	"net"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"holdfast/backend/groupca"
	"holdfast/backend/netio/freeport"
	"holdfast/backend/netio/testkit"
	"holdfast/backend/protocol"
	"holdfast/cmd/internal/e2e/harness"
)

func TestMain(m *testing.M) { harness.Main(m) }

// Every password and every value that a proxy must not see contains this word.
const secret = "s3cret"

// login is a way to connect. The zero value is a plain connection without AUTH.
type login struct {
	tls            *tls.Config
	user, password string
}

var app = login{user: "app", password: secret}

// conn is a connection whose requests are words separated by spaces.
type conn struct {
	*testkit.Raw
	t *testing.T
}

func (l login) try(t *testing.T, port int) (conn, error) {
	nc, err := net.Dial("tcp", harness.Local(port))
	if err != nil {
		return conn{}, err
	}
	t.Cleanup(func() { nc.Close() })
	stream := nc
	if l.tls != nil {
		stream = tls.Client(nc, l.tls)
	}
	c := conn{testkit.NewRaw(t, stream), t}
	if l.user != "" {
		if reply := c.do(fmt.Sprintf("AUTH %q %s", l.user, l.password)); reply != "+OK\r\n" {
			nc.Close()
			return c, fmt.Errorf("AUTH %s at port %d: %s", l.user, port, reply)
		}
	}
	return c, nil
}

// dial waits until the port accepts the login.
func (l login) dial(t *testing.T, port int) (c conn) {
	t.Helper()
	testkit.Within(t, time.Minute, "the login", func() (err error) { c, err = l.try(t, port); return err })
	return c
}

// closed stands for the reply on a connection that has ended.
const closed = "closed"

// do returns the reply to a request, without the frames that a node sends to proxies.
func (c conn) do(request string) string {
	_ = c.SetDeadline(time.Now().Add(testkit.Timeout))
	_, _ = fmt.Fprint(c, request, "\r\n") // a failure shows in the reply
	return c.next()
}

func (c conn) next() string {
	for {
		reply, err := c.ReadReply()
		if timeout, ok := err.(net.Error); ok && timeout.Timeout() {
			c.t.Fatal(err)
		} else if err != nil {
			return closed
		} else if reply[0] != '>' || strings.Contains(reply, "+hfx") {
			return reply
		}
	}
}

func (c conn) want(request, part string) conn {
	c.t.Helper()
	if reply := c.do(request); !strings.Contains(reply, part) {
		c.t.Fatalf("%s: got %q, want %q", request, reply, part)
	}
	return c
}

func (c conn) await(request, part string) {
	c.t.Helper()
	testkit.Within(c.t, time.Minute, request+" says "+part, func() error {
		return harness.CheckText(c.do(request), part)
	})
}

// group is three nodes and a sentinel with TLS and a password. The first node begins as the master.
type group struct {
	t             *testing.T
	dir, ca       string
	admin         login
	nodes         []*harness.Service
	sentinel      *harness.Service
	control, raft int // ports of the first node and of the sentinel
}

func startGroup(t *testing.T) *group {
	g := &group{t: t, dir: t.TempDir(), raft: freeport.Port(t)}
	g.ca = filepath.Join(g.dir, "ca.pem")
	harness.MustRun(t, harness.Program(), "ca", "create", g.ca)
	ca, err := groupca.Load(g.ca, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	g.admin = login{g.presenting(ca.Component(nil, time.Hour, time.Now())), "default", secret}
	var ports []int
	for i := range 3 {
		control := freeport.Port(t)
		lines := []string{"password " + secret, "appendonly yes", "write-acks-timeout 60s", fmt.Sprint("control-port ", control)}
		if i == 0 {
			g.control = control
		} else {
			lines = append(lines, fmt.Sprint("replicaof 127.0.0.1 ", ports[0]))
		}
		g.nodes = append(g.nodes, g.start("node", lines...))
		ports = append(ports, g.nodes[i].Port)
	}
	g.sentinel = g.start("sentinel", append(harness.MonitorDirectives(ports, g.raft), "password "+secret)...)
	g.admin.dial(t, g.sentinel.Port).await("INFO sentinel", "holders=2")
	g.admin.dial(t, ports[0]).await("SET app:key "+secret, "OK")
	g.admin.dial(t, ports[0]).want("ACL SETUSER app on >"+secret+" ~app:* &app:* +@all -@admin", "OK")
	return g
}

func (g *group) presenting(cert tls.Certificate, err error) *tls.Config {
	if err != nil {
		g.t.Fatal(err)
	}
	return &tls.Config{Certificates: []tls.Certificate{cert}, InsecureSkipVerify: true}
}

func (g *group) start(part string, lines ...string) *harness.Service {
	s := harness.NewService(g.t, part, g.dir, freeport.Port(g.t), append(lines, "tls-group-ca "+g.ca)...)
	s.Start(g.t)
	return s
}

// run executes a subcommand against the sentinel, and returns its output.
func (g *group) run(args ...string) string {
	g.t.Helper()
	out, stderr, status := harness.Execute(g.t, 2*time.Minute, append(args, "--sentinel", harness.Local(g.sentinel.Port), "--tls-group-ca", g.ca, "-a", secret)...)
	if status != 0 {
		g.t.Fatalf("%q exits %d: %s%s", args, status, out, stderr)
	}
	return out
}

// proxy is a running proxy and its credentials.
type proxy struct {
	*harness.Service
	atNodes, atSentinels login
}

func (g *group) proxyWithRules(name, rules string) proxy {
	for _, port := range []int{g.nodes[0].Port, g.sentinel.Port} {
		g.admin.dial(g.t, port).await("ACL SETUSER "+name+" on >"+secret+" "+rules, "OK")
	}
	l := login{g.admin.tls, name, secret}
	return proxy{g.start("proxy", "group mymaster", "sentinels "+harness.Local(g.sentinel.Port), "consistency fresh", "read-policy replica", "hold-timeout 60s",
		"auth-user "+name, "auth-pass "+secret, "sentinel-user "+name, "sentinel-pass "+secret), l, l}
}

func (g *group) proxyWithUser(name string) proxy {
	g.admin.dial(g.t, g.sentinel.Port).await("SENTINEL SET mymaster feature-level 2", "OK")
	return g.proxyWithRules(name, "+@holdfast-proxy")
}

func (g *group) proxyWithToken(name string) proxy {
	s := harness.NewService(g.t, "proxy", g.dir, freeport.Port(g.t), "read-policy replica", "hold-timeout 60s", "join "+strings.TrimSpace(g.run("token", "create", name)))
	s.Start(g.t)
	app.dial(g.t, s.Port)
	file := filepath.Join(s.Dir(), "joined.pem")
	cfg := g.presenting(tls.LoadX509KeyPair(file, file))
	return proxy{s, login{cfg, protocol.TokenUser, groupca.BearerOf(cfg.Certificates[0].Leaf).Key}, login{tls: cfg}}
}

// link opens a connection to a node as the proxy would.
func (p proxy) link(t *testing.T, node *harness.Service) conn {
	return p.atNodes.dial(t, node.Port).want("HOLDFAST HELLO 1 PROXY", "run-id")
}

func (p proxy) hasToken() bool { return p.atNodes.user == protocol.TokenUser }

// withBoth runs a test in a new group for each kind of credentials.
func withBoth(t *testing.T, test func(t *testing.T, g *group, start func(name string) proxy)) {
	harness.Parallel(t)
	for kind, start := range map[string]func(*group, string) proxy{"user": (*group).proxyWithUser, "token": (*group).proxyWithToken} {
		t.Run(kind, func(t *testing.T) {
			harness.Parallel(t)
			g := startGroup(t)
			test(t, g, func(name string) proxy { return start(g, name) })
		})
	}
}
