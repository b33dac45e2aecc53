package storage

import (
	"cmp"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"holdfast/backend/client"
	"holdfast/backend/netio"
	"holdfast/backend/netio/freeport"
	"holdfast/backend/netio/selfsigned"
	"holdfast/backend/netio/testkit"
	"holdfast/cmd/internal/e2e/harness"
	"holdfast/conf"
)

// nomads are a group of managed nodes that are started at other ports than their
// sentinels know, as containers are at other addresses.
type nomads struct {
	t                *testing.T
	dir              string
	options          client.Options
	nodes, sentinels []*harness.Service
	nodeLines        []string
}

// newNomads starts three nodes and three sentinels, and waits until a master serves and
// both replicas count toward write-acks. The lines are added to the files.
func newNomads(t *testing.T, o client.Options, nodeLines, sentinelLines []string) *nomads {
	t.Helper()
	g := &nomads{t: t, dir: t.TempDir(), options: o, nodeLines: append([]string{"managed yes"}, nodeLines...)}
	ports := freeport.Range(t, 9)
	var members []string
	for i := range 3 {
		g.nodes = append(g.nodes, g.service("node", ports+i, g.nodeLines...))
		members = append(members, fmt.Sprintf("s%d=%s", i+1, harness.Local(ports+6+i)))
	}
	for i := range 3 {
		g.sentinels = append(g.sentinels, g.service("sentinel", ports+3+i, append([]string{
			fmt.Sprintf("sentinel monitor mymaster 127.0.0.1 %d 2", ports),
			fmt.Sprintf("sentinel known-replica mymaster 127.0.0.1 %d", ports+1),
			fmt.Sprintf("sentinel known-replica mymaster 127.0.0.1 %d", ports+2),
			"sentinel down-after-milliseconds mymaster 1000", fmt.Sprintf("sentinel raft-id s%d", i+1),
			"sentinel raft-members " + strings.Join(members, " ")}, sentinelLines...)...))
	}
	for _, s := range slices.Concat(g.nodes, g.sentinels) {
		s.Start(t)
	}
	g.whole()
	for _, n := range g.nodes {
		harness.Await(t, 20*time.Second, n.Name+" knows all sentinels", func() error {
			var addrs []string
			for _, s := range g.sentinels {
				addrs = append(addrs, harness.Local(s.Port))
			}
			return harness.CheckContains(filepath.Join(n.Dir(), "sentinels"), addrs...)
		})
	}
	// On a slow disk the first master may begin to serve with fewer holders, or none.
	harness.Await(t, 20*time.Second, "both replicas are holders", func() error {
		info, err := g.do(g.sentinels[0], "INFO", "sentinel")
		return cmp.Or(err, harness.CheckText(info, "holders=2,write_acks=1,"))
	})
	return g
}

// service makes a component that listens at the port, by TLS alone where the group uses it.
func (g *nomads) service(part string, port int, lines ...string) *harness.Service {
	if g.options.TLS != nil {
		lines = append([]string{"port 0", fmt.Sprintf("tls-port %d", port)}, lines...)
	}
	return harness.NewService(g.t, part, g.dir, port, lines...)
}

// do sends a command to a component.
func (g *nomads) do(s *harness.Service, args ...string) (string, error) {
	v, err := harness.DoWith(g.t, g.options, 5*time.Second, harness.Local(s.Port), args...)
	return strings.Join(append([]string{v.Text}, v.Strings()...), " "), err
}

// whole waits until one node serves as the master and all others follow it, and every
// sentinel knows these nodes and no others. It returns the master.
func (g *nomads) whole() (master *harness.Service) {
	g.t.Helper()
	harness.Await(g.t, 40*time.Second, "one node leads and the others follow", func() error {
		master = nil
		for _, n := range g.nodes {
			info, err := g.do(n, "INFO", "replication")
			switch {
			case err != nil:
				return fmt.Errorf("%s: %w", n.Name, err)
			case strings.Contains(info, fmt.Sprintf("role:master\r\nconnected_slaves:%d\r\n", len(g.nodes)-1)) && strings.Contains(info, "holdfast_serving:1"):
				master = n
			case !strings.Contains(info, "master_link_status:up"):
				return fmt.Errorf("%s: %s", n.Name, info)
			}
		}
		if master == nil {
			return errors.New("there is no master")
		}
		return nil
	})
	for _, s := range g.sentinels {
		harness.Await(g.t, 20*time.Second, s.Name+" knows the nodes", func() error {
			at, err := g.do(s, "SENTINEL", "GET-MASTER-ADDR-BY-NAME", "mymaster")
			if err != nil || !strings.Contains(at, fmt.Sprint(master.Port)) {
				return fmt.Errorf("it names the master %s, which is %s (%v)", at, master.Name, err)
			}
			info, err := g.do(s, "INFO", "sentinel")
			return cmp.Or(err, harness.CheckText(info, fmt.Sprintf("slaves=%d,", len(g.nodes)-1)))
		})
		s.AwaitConfigLine(g.t, fmt.Sprintf("sentinel monitor mymaster 127.0.0.1 %d 2", master.Port))
	}
	return master
}

// move restarts the node in its old directory, on another port.
func (g *nomads) move(i, port int, lines ...string) {
	g.t.Helper()
	old := g.nodes[i]
	g.nodes[i] = g.service("node", port, append(append([]string{"dir " + old.Dir()}, g.nodeLines...), lines...)...)
	g.nodes[i].Start(g.t)
}

func (g *nomads) write(master *harness.Service, key, value string) {
	g.t.Helper()
	harness.Await(g.t, 20*time.Second, "a write is confirmed", func() error {
		_, err := g.do(master, "SET", key, value)
		return err
	})
}

func (g *nomads) reads(key, want string) {
	g.t.Helper()
	for _, n := range g.nodes {
		harness.Await(g.t, 20*time.Second, n.Name+" has "+key, func() error {
			v, err := g.do(n, "GET", key)
			if err == nil && strings.TrimSpace(v) != want {
				err = fmt.Errorf("it has %q", v)
			}
			return err
		})
	}
}

// All nodes restart in their old directories at new addresses. The group keeps its identity and
// data.
func TestGroupAtNewAddresses(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	file := selfsigned.File(t, "group")
	cfg, err := netio.ClientTLS(&conf.TLS{CertFile: file, KeyFile: file, CACertFile: file})
	if err != nil {
		t.Fatal(err)
	}
	secret := []string{"tls-cert-file " + file, "tls-key-file " + file, "tls-ca-cert-file " + file, "tls-replication yes"}
	for name, c := range map[string]struct {
		options         client.Options
		node, sentinel  []string
		kill, exchanged bool
	}{
		"shut down, with passwords": {
			options:  client.Options{Password: "secret"},
			node:     []string{"requirepass secret", "masterauth secret"},
			sentinel: []string{"requirepass secret", "sentinel auth-pass mymaster secret"},
		},
		"killed":                                {kill: true, node: []string{"appendonly yes"}},
		"killed, and their addresses exchanged": {kill: true, exchanged: true, node: []string{"appendonly yes"}},
		"shut down, by TLS":                     {options: client.Options{TLS: cfg}, node: secret, sentinel: secret},
	} {
		t.Run(name, func(t *testing.T) {
			harness.Parallel(t)
			g := newNomads(t, c.options, c.node, c.sentinel)
			g.write(g.whole(), "abc", "hahahahah")
			g.reads("abc", "hahahahah")
			if c.kill { // a killed node loses what it has not yet written to its file
				for _, n := range g.nodes {
					g.awaitField("aof_buffer_length", func(bytes int) bool { return bytes == 0 }, n)
				}
			}
			ports := []int{freeport.Port(t), freeport.Port(t), freeport.Port(t)}
			if c.exchanged {
				ports = []int{g.nodes[1].Port, g.nodes[2].Port, ports[2]}
			}
			for _, n := range g.nodes {
				if c.kill {
					n.Kill()
				} else {
					n.Process.Stop(t.Context(), 20*time.Second)
				}
			}
			for i, port := range ports {
				g.move(i, port)
			}
			g.write(g.whole(), "def", "second")
			g.reads("abc", "hahahahah")
			g.reads("def", "second")
		})
	}
}

// The master dies and returns at another address, a replica is removed while it is down, and a
// node is added the way the systemd unit starts it.
func TestNodesFindTheirGroup(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	g := newNomads(t, client.Options{Password: "secret"}, []string{"requirepass secret", "masterauth secret"},
		[]string{"requirepass secret", "sentinel auth-pass mymaster secret"})
	old := g.whole()
	g.write(old, "abc", "hahahahah")

	i := slices.Index(g.nodes, old)
	old.Kill()
	harness.Await(t, 20*time.Second, "another node leads", func() error {
		at, err := g.do(g.sentinels[0], "SENTINEL", "GET-MASTER-ADDR-BY-NAME", "mymaster")
		if err == nil && strings.Contains(at, fmt.Sprint(old.Port)) {
			err = errors.New(at)
		}
		return err
	})
	g.move(i, freeport.Port(t))
	now := g.whole()
	g.reads("abc", "hahahahah")

	away := (slices.Index(g.nodes, now) + 1) % 3
	g.nodes[away].Process.Stop(t.Context(), 20*time.Second)
	harness.Await(t, 20*time.Second, "the sentinels forget a node", func() error {
		if _, err := g.do(g.sentinels[0], "SENTINEL", "RESET", "mymaster"); err != nil {
			return err
		}
		info, err := g.do(g.sentinels[0], "INFO", "sentinel")
		return cmp.Or(err, harness.CheckText(info, "slaves=1,"))
	})
	g.nodes[away].Start(t)
	g.whole()

	g.nodes = append(g.nodes, harness.NewService(t, "node", g.dir, freeport.Port(t), append(g.nodeLines, fmt.Sprintf("replicaof 127.0.0.1 %d", g.nodes[away].Port))...))
	g.nodes[3].Start(t)
	g.write(g.whole(), "def", "second")
	g.reads("def", "second")
}
