// Package links tests who may use the ports of components with tls-group-ca. The components run in this process.
package links

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"holdfast/backend"
	"holdfast/backend/client"
	"holdfast/backend/groupca"
	"holdfast/backend/netio"
	"holdfast/backend/netio/freeport"
	"holdfast/backend/netio/testkit"
	"holdfast/backend/netio/unixmsg"
	"holdfast/conf"
	"holdfast/election"
	"holdfast/proxy"
)

var quiet = slog.New(slog.DiscardHandler)

func must[T any](v T, err error) T {
	check(err)
	return v
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func write(file, text string) { check(conf.WriteAtomic(file, []byte(text), 0o600)) }

func local(port int) string { return fmt.Sprint("127.0.0.1:", port) }

// group is a node, a sentinel and a proxy. Their ports are counted from base.
type group struct {
	t        *testing.T
	dir      string
	base     int
	node     *backend.Node
	sentinel *election.Sentinel
}

const (
	nodePort = iota
	controlPort
	sentinelPort
	raftPort
	nodeTLSPort
	sentinelTLSPort
	proxyPort
	proxyTLSPort
	ports
)

func (g *group) addr(port int) string    { return local(g.base + port) }
func (g *group) file(name string) string { return filepath.Join(g.dir, name) }

// configure writes the files of the components, each with the given lines.
func (g *group) configure(lines string) {
	file := func(name string, port, tlsPort int, own string) {
		check(os.MkdirAll(g.file(name), 0o700))
		text := fmt.Sprintf("bind = \"127.0.0.1\"\ndir = %q\nport = %d\n%s", g.file(name), g.base+port, lines)
		if lines != "" {
			text += fmt.Sprintf("tls-port = %d\n", g.base+tlsPort)
		}
		write(g.file(name+".toml"), text+own)
	}
	file("node", nodePort, nodeTLSPort, fmt.Sprintf("control-port = %d\nunixsocket = %q\n", g.base+controlPort, g.file("s")))
	file("sentinel", sentinelPort, sentinelTLSPort, fmt.Sprintf("[raft]\nsingle = true\nlisten = %q\n[[monitor]]\nname = \"g\"\nmaster = %q\n", g.addr(raftPort), g.addr(nodePort)))
	file("proxy", proxyPort, proxyTLSPort, fmt.Sprintf("event-loops = 1\ndedicated-max = 20\ngroup = \"g\"\nsentinels = [%q]\n", g.addr(sentinelPort)))
}

func (g *group) start() {
	log := must(os.Create(g.file("node.log")))
	g.t.Cleanup(func() { log.Close() })
	g.node = must(backend.New(must(conf.Load[conf.NodeConfig](g.file("node.toml"), nil)), slog.New(slog.NewTextHandler(log, nil))))
	g.t.Cleanup(func() { g.node.Close() })
	check(g.node.Start())
	g.sentinel = must(election.New(must(conf.Load[conf.SentinelConfig](g.file("sentinel.toml"), nil)), quiet))
	g.t.Cleanup(func() { g.sentinel.Close() })
	check(g.sentinel.Start())
}

func (g *group) newProxy() *proxy.Proxy {
	p := must(proxy.New(must(conf.Load[conf.ProxyConfig](g.file("proxy.toml"), nil)).Config(), quiet))
	g.t.Cleanup(func() { p.Close() })
	return p
}

func (g *group) startProxy() *proxy.Proxy {
	p := g.newProxy()
	check(p.Start())
	testkit.AwaitReply(g.t, g.addr(proxyPort), "OK", "SET k v")
	return p
}

func (g *group) reload() {
	check(backend.Reload(g.node))
	check(g.sentinel.Reload())
}

// ask sends a port a request that it knows, and returns the start of the reply. A nil cfg means plain.
func (g *group) ask(port int, cfg *tls.Config) (net.Conn, string) {
	conn := must(net.Dial("tcp", g.addr(port)))
	g.t.Cleanup(func() { conn.Close() })
	check(conn.SetDeadline(time.Now().Add(testkit.Timeout)))
	if cfg != nil {
		conn = tls.Client(conn, cfg)
	}
	request := "PING\r\n"
	if port == raftPort {
		request = "HOLDFAST RAFT 1\n"
	}
	_, _ = io.WriteString(conn, request) // a refusal shows in the reply
	reply := make([]byte, 256)
	n, _ := conn.Read(reply)
	return conn, string(reply[:n])
}

const expectsTLS = "-ERR this port expects TLS"

// served is also true for other errors, such as that of a node that waits for its role.
func served(reply string) bool { return reply != "" && !strings.HasPrefix(reply, expectsTLS) }

func showing(cert tls.Certificate) *tls.Config {
	return &tls.Config{InsecureSkipVerify: true, GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &cert, nil }}
}

func newGroup(t *testing.T) (g *group, ca *groupca.CA, strict string) {
	t.Parallel()
	g, ca = &group{t: t, dir: must(os.MkdirTemp("", "links")), base: freeport.Range(t, ports)}, must(groupca.New(time.Now()))
	t.Cleanup(func() { os.RemoveAll(g.dir) }) // t.TempDir is too long for a Unix socket
	write(g.file("ca.pem"), string(must(ca.PEM())))
	return g, ca, fmt.Sprintf("tls-group-ca = %q\n", g.file("ca.pem"))
}

func TestPortsOfAGroupWithACA(t *testing.T) {
	testkit.Long(t)
	testkit.Slow(t)
	g, ca, strict := newGroup(t)
	now := time.Now()
	component := must(netio.ClientTLS(&conf.TLS{GroupCA: g.file("ca.pem")}))
	callers := []struct {
		name           string
		cfg            *tls.Config
		links, tlsPort bool // where it is served
	}{
		{"a component", component, true, true},
		{"an application", showing(must(ca.Application("app", time.Hour, now))), false, true},
		{"a component's name without its mark", showing(must(ca.Application("Holdfast component", time.Hour, now))), false, true},
		{"an expired component", showing(must(ca.Component(nil, time.Second, now.Add(-time.Hour)))), false, false},
		{"another group's component", showing(must(must(groupca.New(now)).Component(nil, time.Hour, now))), false, false},
		{"no certificate", showing(tls.Certificate{}), false, true},
		{"no TLS", nil, false, false},
	}
	walk := func(optional bool) {
		for _, port := range []int{nodePort, controlPort, sentinelPort, raftPort, nodeTLSPort, sentinelTLSPort, proxyTLSPort} {
			for _, c := range callers {
				want := c.tlsPort
				if port <= raftPort {
					want = c.links || optional && c.cfg == nil
				}
				_, reply := g.ask(port, c.cfg)
				if served(reply) != want || !want && c.cfg == nil && !strings.HasPrefix(reply, expectsTLS) {
					t.Errorf("optional %v, port %d, %s: got %q, want to be served: %v", optional, port, c.name, reply, want)
				}
			}
		}
	}
	g.configure(strict + "tls-group-optional = true\n")
	g.start()
	p := g.startProxy()
	walk(true)

	g.configure("") // the CA stays until a restart, so the ports must stay optional
	g.reload()
	var plain []net.Conn
	for _, port := range []int{nodePort, controlPort, sentinelPort} {
		conn, reply := g.ask(port, nil)
		if plain = append(plain, conn); !served(reply) {
			t.Errorf("port %d after the CA was removed from the file: %q", port, reply)
		}
	}
	g.configure(strict + "tls-group-optional = true\n")
	g.reload()

	g.configure(strict + "tls-group-names = [\"db.example\"]\ntls-group-lifetime = \"1h\"\n")
	g.reload()
	for _, conn := range plain {
		if _, err := io.ReadAll(conn); err != nil {
			t.Errorf("a plain link outlives tls-group-optional: %v", err)
		}
	}
	check(p.Close())
	g.startProxy()
	walk(false)
	for _, advice := range []string{"was not issued to a component", "compare the clocks", "from another CA", "set tls-group-optional until"} {
		testkit.Eventually(t, "one line for each of the node's two ports: "+advice, func() bool {
			return strings.Count(string(must(os.ReadFile(g.file("node.log")))), advice) == 2
		})
	}
	for _, port := range []int{nodeTLSPort, sentinelTLSPort, proxyTLSPort} {
		conn, reply := g.ask(port, &tls.Config{RootCAs: ca.Pool(), ServerName: "db.example"})
		if !served(reply) || time.Until(leaf(conn).NotAfter).Round(time.Hour) != time.Hour {
			t.Errorf("port %d lacks the configured name or lifetime: %q", port, reply)
		}
	}
	if reply := testkit.NewRaw(t, must(net.Dial("unix", g.file("s")))).Do("PING"); !served(reply) {
		t.Errorf("the Unix socket: %q", reply)
	}

	// The file may change by a rotation, but not to an unrelated CA.
	write(g.file("ca.pem"), string(must(must(groupca.New(now)).PEM())))
	for _, err := range []error{backend.Reload(g.node), g.sentinel.Reload()} {
		if err == nil || !strings.Contains(err.Error(), "shares no CA") {
			t.Errorf("a reload with an unrelated CA: %v", err)
		}
	}
	rotated := must(ca.Rotate(now))
	for _, next := range []*groupca.CA{rotated, must(rotated.Retire())} {
		write(g.file("ca.pem"), string(must(next.PEM())))
		g.reload()
	}
	for port := range raftPort + 1 {
		_, old := g.ask(port, showing(must(ca.Component(nil, time.Hour, now))))
		if _, current := g.ask(port, showing(must(rotated.Component(nil, time.Hour, now)))); served(old) || !served(current) {
			t.Errorf("port %d after the rotation: %q for the old CA, %q for the new", port, old, current)
		}
	}
}

func leaf(conn net.Conn) *x509.Certificate {
	return conn.(*tls.Conn).ConnectionState().PeerCertificates[0]
}

func TestWhomComponentsDial(t *testing.T) {
	testkit.Long(t)
	g, ca, strict := newGroup(t)
	g.configure("")
	g.start()
	g.configure(strict + "tls-group-optional = true\n")
	g.startProxy() // it reaches the plain sentinel and node

	serving := func(cert tls.Certificate) string {
		ln := must(tls.Listen("tcp", local(0), &tls.Config{Certificates: []tls.Certificate{cert}}))
		t.Cleanup(func() { ln.Close() })
		go func() {
			for conn, err := ln.Accept(); err == nil; conn, err = ln.Accept() {
				_ = conn.(*tls.Conn).HandshakeContext(context.Background())
				conn.Close()
			}
		}()
		return ln.Addr().String()
	}
	now := time.Now()
	for addr, want := range map[string]string{
		g.addr(nodePort): "does not use TLS", g.addr(controlPort): "does not use TLS", g.addr(sentinelPort): "does not use TLS",
		serving(must(ca.Application("app", time.Hour, now))):                 "not issued to a component",
		serving(must(ca.Component(nil, time.Second, now.Add(-time.Hour)))):   "clocks",
		serving(must(must(groupca.New(now)).Component(nil, time.Hour, now))): "another CA",
	} {
		for _, optional := range []bool{false, true} {
			cfg := must(netio.ClientTLS(&conf.TLS{GroupCA: g.file("ca.pem"), GroupOptional: optional}))
			c, err := client.Dial(t.Context(), addr, client.Options{TLS: cfg.Clone()})
			if err == nil {
				_, _ = c.Do(t.Context(), "PING")
				err = c.Broken()
				c.Close()
			}
			if fallsBack := optional && want == "does not use TLS"; fallsBack != (err == nil) || err != nil && !strings.Contains(err.Error(), want) {
				t.Errorf("optional %v, a server that should fail with %q: %v", optional, want, err)
			}
		}
	}
}

func TestAStrictProxyInheritsNoPlainLink(t *testing.T) {
	testkit.Long(t)
	testkit.Slow(t)
	g, _, strict := newGroup(t)
	g.configure(strict + "tls-group-optional = true\n")
	g.start()
	g.configure("")
	old, ended := g.newProxy(), make(chan error, 1)
	go func() { ended <- old.Run(t.Context()) }()
	testkit.AwaitReply(t, g.addr(proxyPort), "OK", "SET k v")
	others := make([]*testkit.Raw, 10) // they use up the subscribers' half of dedicated-max, so the next one gets a shared link
	for i := range others {
		others[i] = testkit.DialRaw(t, g.addr(proxyPort))
		others[i].Do("SUBSCRIBE", "other")
	}
	subscriber, blocked := testkit.DialRaw(t, g.addr(proxyPort)), testkit.DialRaw(t, g.addr(proxyPort))
	subscriber.Do("SUBSCRIBE", "news")
	for _, other := range others {
		other.Close()
	}
	blocked.Request("BLPOP", "list", "0")
	node := testkit.NewRaw(t, must(net.Dial("unix", g.file("s"))))
	testkit.Eventually(t, "BLPOP waits", func() bool { return strings.Contains(node.Do("INFO", "clients"), "blocked_clients:1") })
	testkit.Eventually(t, "one subscriber", func() bool { return strings.Count(node.Do("CLIENT", "LIST"), " sub=1 ") == 1 })
	plain := regexp.MustCompile(`(?m)^id=\d+ .* (?:sub=1|cmd=blpop) `).FindAllString(node.Do("CLIENT", "LIST"), -1)
	if len(plain) != 2 {
		t.Fatalf("the links of the two clients: %q", plain)
	}

	g.configure(strict)
	ours, theirs, err := unixmsg.PairOfConns()
	check(err)
	next, started := g.newProxy(), make(chan error, 1)
	next.TakeOver(theirs)
	go func() { started <- next.Start() }()
	check(errors.Join(old.HandOver(ours), <-started, <-ended))
	for _, link := range plain {
		id, _, _ := strings.Cut(link, "addr")
		testkit.Eventually(t, "the end of "+link, func() bool { return !strings.Contains(node.Do("CLIENT", "LIST"), "\n"+id) })
	}
	testkit.AwaitReply(t, g.addr(proxyPort), "1", "RPUSH list item")
	blocked.Through("item")
	testkit.DialRaw(t, g.addr(proxyPort)).Do("PUBLISH", "news", "message for all")
	subscriber.Through("message for all")
}

func TestACertificateIsRenewedBeforeItExpires(t *testing.T) {
	testkit.Long(t)
	g, ca, strict := newGroup(t)
	g.configure(strict + "tls-group-lifetime = \"2s\"\n")
	g.start()
	application := &tls.Config{RootCAs: ca.Pool(), ServerName: "localhost"}
	serials := map[string]bool{}
	testkit.Eventually(t, "a second certificate", func() bool {
		conn, reply := g.ask(nodeTLSPort, application)
		if !served(reply) {
			t.Fatalf("got %q", reply)
		}
		serials[leaf(conn).SerialNumber.String()] = true
		return len(serials) == 2
	})
}
