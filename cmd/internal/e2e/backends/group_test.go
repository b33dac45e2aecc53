package backends

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"holdfast/backend/netio"
	"holdfast/backend/netio/freeport"
	"holdfast/backend/netio/selfsigned"
	"holdfast/cmd/internal/e2e/harness"
	"holdfast/cmd/internal/testonly/sessions"
	"holdfast/cmd/internal/view"
	"holdfast/conf"
	"holdfast/election/topology"
)

// group is three Holdfast nodes and a sentinel. With a single sentinel, the test decides how long the group has no
// master.
type group struct {
	e            *endpoint
	members      []*harness.Service
	sentinel     *harness.Service
	sentinelAddr string
	tlsLines     []string
	ports        []int           // that the members announce
	routes       *harness.Routes // only if the setup is spread
}

func startGroup(e *endpoint) backEnd {
	base := freeport.Range(e.t, 5)
	g := &group{e: e, sentinelAddr: harness.Local(base + 3), ports: []int{base, base + 1, base + 2}}
	if e.tls {
		g.useTLS()
	}
	if e.spread {
		g.routes = harness.StartRoutes(e.t, g.nodes(), g.sentinelAddr)
	}
	start := func(component string, port int, lines ...string) *harness.Service {
		if e.tls {
			lines = append(lines, "port 0", fmt.Sprint("tls-port ", port))
		}
		return e.startComponent(component, port, append(lines, g.tlsLines...)...)
	}
	for i := range g.ports {
		lines := []string{"managed yes", `save ""`, "write-acks-timeout 60s"}
		if e.spread {
			lines, g.ports[i] = append(lines, g.routes.NodeDirective(i)), g.routes.Announced[i].Port
		}
		g.members = append(g.members, start("node", base+i, lines...))
	}
	g.sentinel = start("sentinel", base+3, harness.MonitorDirectives(g.ports, base+4)...)
	return g
}

// useTLS makes a certificate for all components.
func (g *group) useTLS() {
	file := selfsigned.File(g.e.t, "group")
	cfg, err := netio.ClientTLS(&conf.TLS{CertFile: file, KeyFile: file, CACertFile: file})
	g.e.must(err)
	g.e.ctx = view.WithAccess(g.e.ctx, view.Access{TLS: cfg})
	g.tlsLines = []string{"tls-cert-file " + file, "tls-key-file " + file, "tls-ca-cert-file " + file, "tls-replication yes"}
}

func (g *group) directives() []string {
	route := []string{"sentinels " + g.sentinelAddr}
	if g.e.spread {
		route = append(g.routes.ProxyDirectives(len(g.e.proxies) == lateProxy), *harness.ProxiesWith)
	}
	return slices.Concat(route, []string{"group mymaster"}, g.tlsLines)
}

func (g *group) nodes() (addrs []string) {
	for _, port := range g.ports {
		addrs = append(addrs, harness.Local(port))
	}
	return addrs
}

func (g *group) masters() []string { return []string{g.nodes()[g.awaitMasterOtherThan("")]} }

func (g *group) shard() (master, replica node) {
	at := g.awaitMasterOtherThan("")
	return g.node(at), g.node((at + 1) % len(g.members))
}

func (g *group) node(i int) node {
	s := g.members[i]
	kill := func() {
		s.Kill()
		if g.e.spread {
			g.routes.Cut(i)
		}
	}
	return node{
		addr:   g.nodes()[i],
		kill:   kill,
		freeze: func() { s.Freeze(g.e.t) },
		thaw:   s.Thaw,
		restart: func() {
			kill()
			g.e.launch(s)
		},
	}
}

// secure has nothing to wait for: a group acknowledges only writes that are safe.
func (g *group) secure() {}

func (g *group) replace(old node, revive func()) {
	g.e.do(g.sentinelAddr, "SENTINEL", "SET", "mymaster", "down-after-milliseconds", "1000")
	g.awaitMasterOtherThan(old.addr)
	g.e.await("the sentinel is patient again", func() error {
		_, err := g.e.try(g.sentinelAddr, "SENTINEL", "SET", "mymaster", "down-after-milliseconds", harness.PatientDownAfter)
		return err
	})
	revive()
}

func (g *group) settle() {
	g.e.await("the group has recovered", func() error {
		return view.Whole(g.e.ctx, "mymaster", g.nodes(), []string{g.sentinelAddr}, nil)
	})
}

// awaitMasterOtherThan returns the index of the master in members.
func (g *group) awaitMasterOtherThan(old string) (at int) {
	g.e.await("the sentinel names the next master", func() error {
		topo, err := view.AskTopology(g.e.ctx, []string{g.sentinelAddr}, "mymaster")
		if err != nil {
			return err
		}
		if at = slices.Index(g.nodes(), topo.Master.Addr); at < 0 || topo.Master.Addr == old {
			return errors.New("it names " + topo.Master.Addr)
		}
		return nil
	})
	return at
}

func (g *group) events() []event {
	return append(g.e.commonEvents(),
		event{name: "switchover", traits: planned, kind: sessions.Switchover, run: g.switchOver},
		event{name: "kill", traits: crashed | down, kind: sessions.NoMaster, run: func(start, _ func()) {
			g.withoutSentinel(func(master node) {
				master.kill()
				start()
			})
		}},
		event{name: "kill-in-flight", traits: crashed | extra, kind: sessions.KillMaster, run: func(start, _ func()) {
			master, _ := g.shard()
			inFlight(start)
			g.crash(master)
		}},
		event{name: "no-master", traits: crashed | extra, kind: sessions.NoMaster, run: func(start, _ func()) {
			g.withoutSentinel(func(master node) {
				inFlight(start)
				master.kill()
				time.Sleep(300 * time.Millisecond) // the length of the event
			})
		}},
		event{name: "outage", kind: sessions.Outage, run: func(start, wait func()) {
			g.withoutSentinel(func(master node) {
				master.kill()
				time.Sleep(100 * time.Millisecond) // the proxy closes its connections to the dead master
				start()
				wait()
			})
		}},
		event{name: "kill-replica", traits: steady | extra, kind: sessions.KillReplica, run: func(start, _ func()) {
			_, replica := g.shard()
			inFlight(start)
			replica.restart()
		}},
		event{name: "restart-empty", traits: emptied | extra, kind: sessions.KillMaster, run: func(start, _ func()) {
			master, _ := g.shard()
			inFlight(start)
			master.restart()
			g.awaitMasterOtherThan(master.addr)
		}},
		event{name: "reload-alone", traits: steady | extra, kind: sessions.ReloadAlone, run: func(start, wait func()) {
			g.sentinel.Kill()
			start()
			g.e.reload()
			wait()
			g.e.launch(g.sentinel)
		}},
		event{name: "reload+kill", traits: crashed | extra, kind: sessions.ReloadKill, run: func(start, _ func()) {
			master, _ := g.shard()
			p := g.e.proxies[0]
			start()
			reloads := harness.CountInFile(g.e.t, p.Log, "took over the clients")
			harness.HangUpUntil(g.e.t, p.Process.PID, p.Log, "proxy ready")
			g.crash(master)
			harness.AwaitLogged(g.e.t, p.Log, "took over the clients", reloads+1)
		}})
}

// switchOver repeats a switchover that keeps the master, as it does if a busy candidate cannot seal in time.
func (g *group) switchOver(start, _ func()) {
	master, _ := g.shard()
	start()
	var requestedIn uint64 // the epoch of the last accepted request
	g.e.await("a switchover has changed the master", func() error {
		topo, err := view.AskTopology(g.e.ctx, []string{g.sentinelAddr}, "mymaster")
		if err != nil {
			return err
		}
		if topo.Master.Addr != master.addr && slices.Contains(g.nodes(), topo.Master.Addr) {
			return nil
		}
		if topo.Phase == topology.Stable && topo.Epoch > requestedIn {
			if _, err := g.e.try(g.sentinelAddr, "SENTINEL", "FAILOVER", "mymaster"); err != nil {
				return err
			}
			requestedIn = topo.Epoch
		}
		return errors.New("the sentinel names " + topo.Master.Addr)
	})
}

// crash kills the master, and restarts it after the failover.
func (g *group) crash(master node) {
	master.kill()
	g.awaitMasterOtherThan(master.addr)
	master.restart()
}

// withoutSentinel lets kill end the master while nobody can replace it.
func (g *group) withoutSentinel(kill func(master node)) {
	master, _ := g.shard()
	g.sentinel.Kill()
	kill(master)
	g.e.launch(g.sentinel)
	master.restart()
	g.awaitMasterOtherThan(master.addr)
}
