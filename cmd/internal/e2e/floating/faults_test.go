package floating

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"strings"
	"syscall"
	"testing"
	"time"

	"holdfast/backend/client"
	"holdfast/backend/netio/testkit"
	"holdfast/cmd/internal/e2e/harness"
)

const promised = 1500 * time.Millisecond

// loss is one way to lose the holder.
type loss struct {
	replica, leader bool // its roles; otherwise it is the master, and may lead or not
	nat, tls        bool
	bound           bool // with --address
	addr            netip.Addr
	idle            int
}

func TestLossOfTheHolder(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	losses := map[string]loss{
		"master_NAT":             {nat: true},
		"replica_IPv6_TLS_bound": {replica: true, addr: floating6, tls: true, bound: true},
	}
	if *all {
		maps.Copy(losses, map[string]loss{
			"master_leader": {leader: true}, "replica_leader": {replica: true, leader: true}, "replica_NAT_bound": {replica: true, nat: true, bound: true},
			"master_TLS": {tls: true}, "master_IPv6": {addr: floating6}, "master_10000": {idle: 10_000},
		})
	}
	for name, l := range losses {
		t.Run(name, func(t *testing.T) { onBridge(t, l.play) })
	}
}

func (l loss) play(t *testing.T) {
	requireFiles(t, l.idle)
	addr := cmp.Or(l.addr, floating4)
	lines := []string{floats(addr), fmt.Sprint("proxy.maxclients = ", l.idle+100)}
	var secure *tls.Config
	if l.tls {
		harness.Shell(t, "%s ca create /run/ca.pem", program)
		lines = append(lines, `tls-group-ca = "/run/ca.pem"`)
		secure = &tls.Config{ServerName: addr.String(), RootCAs: x509.NewCertPool()}
		secure.RootCAs.AppendCertsFromPEM([]byte(harness.Shell(t, "%s ca cert /run/ca.pem", program)))
	}
	g, h := newGroup(t, addr, lines...), newHost(t, 50)
	for _, m := range g.machines {
		if l.bound {
			m.flags = []string{"--address", m.IP}
		}
	}
	if l.nat {
		h = h.container()
	}
	holder := g.start().whole()
	app := startApplication(h, addr, secure, l.idle)
	harness.Await(t, time.Minute, "the holder has its roles", func() error {
		app.works(holder)
		switch holder = g.whole(); {
		case l.replica && holder.isMaster():
			g.makeMaster(g.others(holder)[0])
		case !l.replica && !holder.isMaster():
			g.makeMaster(holder)
		case l.leader && !holder.leads():
			g.elect()
		default:
			return nil
		}
		return errors.New("not yet")
	})
	app.recovers("loss", g.others(holder)[0], promised, holder.lose)
	if g.holder() == holder {
		t.Error("the address has not moved")
	}
}

func TestPlannedStop(t *testing.T) {
	testkit.Long(t)
	onBridge(t, func(t *testing.T) {
		g := newGroup(t, floating4, floats(floating4), patient).start()
		app := startApplication(newHost(t, 50), g.addr, nil, 0)
		for range map[bool]int{false: 2, true: 10}[*all] {
			holder := g.whole()
			other := g.others(holder)[0]
			app.recovers("planned stop", other, 2*promised, func() { // the time includes the whole stop
				app.hurries.Store(true)
				defer app.hurries.Store(false)
				app.works(other)
				harness.Must(t, app.feed(other))
				harness.Must(t, holder.process.Signal(syscall.SIGTERM))
				for limit := time.Now().Add(testkit.Timeout); holder.process.Running() && time.Now().Before(limit); {
					harness.Must(t, app.feed(other))
				}
			})
			if holder.stop(); holder.has(g.addr) || len(holder.Processes("")) > 0 {
				t.Fatal("the address or a process has outlasted the stop")
			}
			if holder.start(); g.whole() == holder {
				t.Fatal("the address has moved back")
			}
		}
		for job := range app.pushed {
			testkit.Eventually(t, fmt.Sprint("the worker gets job ", job), func() bool { _, ok := app.jobs.Load(fmt.Sprint(job)); return ok })
		}
		if t.Logf("%d jobs", app.pushed); app.twice.Load() > 0 {
			t.Errorf("%d writes were applied twice", app.twice.Load())
		}
	})
}

// The write has run, and its reply waits for frozen replicas.
func TestPlannedStopAwaitsASlowWrite(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	for name, reloads := range map[string]bool{"alone": false, "during_a_reload": true} {
		t.Run(name, func(t *testing.T) { onBridge(t, func(t *testing.T) { stopWithSlowWrite(t, reloads) }) })
	}
}

func stopWithSlowWrite(t *testing.T, reloads bool) {
	g := newGroup(t, floating4, floats(floating4), "down-after-milliseconds = 60000", `hold-timeout = "2m"`, `drain-timeout = "1m"`).start()
	holder, master := g.whole(), g.theOne("master", (*machine).isMaster)
	signalReplicas := func(sig syscall.Signal) {
		for _, m := range g.others(master) {
			m.signal("node", sig)
		}
	}
	c := harness.Dial(t, g.addr.String()+":6380", client.Options{Password: password, Timeout: time.Minute})
	defer c.Close()
	signalReplicas(syscall.SIGSTOP)
	answered := make(chan error, 1)
	go func() {
		_, err := c.Do(t.Context(), "INCR", "slow")
		answered <- err
	}()
	testkit.Eventually(t, "the write has run", func() bool {
		v, _ := master.ask(6379, "INFO", "keyspace")
		return strings.Contains(v.Text, "keys=1")
	})
	wait := 4 * time.Second // a holder that cannot serve loses the address sooner
	if reloads {
		holder.signal("proxy", syscall.SIGHUP)
		holder.awaitLogged("This machine holds the floating address", 2)
		wait = time.Second
	}
	harness.Must(t, holder.process.Signal(syscall.SIGTERM))
	time.Sleep(wait)
	signalReplicas(syscall.SIGCONT)
	harness.Must(t, <-answered)
	g.theOne("next holder", func(m *machine) bool { return m != holder && m.has(g.addr) })
}

func TestOtherFaultsDisconnectNobody(t *testing.T) {
	testkit.Long(t)
	onBridge(t, func(t *testing.T) {
		g := newGroup(t, floating4, floats(floating4), patient, `hold-timeout = "20s"`).start()
		holder := g.whole()
		others := g.others(holder)
		g.makeMaster(holder)
		app := startApplication(newHost(t, 50), g.addr, nil, 0)
		app.settle(holder)
		stays := func(what string) {
			t.Helper()
			if app.undisturbed(what, holder); g.holder() != holder {
				t.Fatalf("%s has moved the address", what)
			}
		}
		holder.crash("node")
		stays("a crash of the master")
		g.elect()
		stays("an election")
		holder.reload()
		stays("a reload")
		holder.crash("address-agent")
		stays("a crash of the agent")

		holder.signal("serve", syscall.SIGSTOP)
		for _, m := range others {
			m.signal("sentinel", syscall.SIGSTOP)
		}
		time.Sleep(map[bool]time.Duration{false: 4, true: 30}[*all] * time.Second) // beyond the address's lifetime, or beyond hold-timeout
		stays("a frozen supervisor, and the loss of the sentinels' majority")
		for _, m := range g.machines {
			m.signal("", syscall.SIGCONT)
		}
		g.makeMaster(others[0])
		stays("the return of the majority")
		others[0].lose()
		stays("the loss of the master's machine")

		app.recovers("kill -9 of the proxy", others[1], promised, func() { holder.crash("proxy") })
		holder.awaitLogged("proxy: ended (signal: killed); starting it again in 0s", 1)
		if g.holder() != holder {
			t.Error("a restarted proxy has lost the address")
		}
	})
}

func TestOneHolderAfterHealing(t *testing.T) {
	testkit.Long(t)
	signal := func(subcommand string, sig syscall.Signal) func(*machine) {
		return func(m *machine) { m.signal(subcommand, sig) }
	}
	thaw := signal("", syscall.SIGCONT)
	faults := []struct {
		name        string
		cause, heal func(*machine)
	}{
		{"frozen proxy", signal("proxy", syscall.SIGSTOP), thaw},
		{"kill -9 of the supervisor", signal("serve", syscall.SIGKILL), (*machine).start},
		{"link down", func(m *machine) { m.Unplug() }, func(m *machine) { m.PlugIn() }},
		{"frozen machine", signal("", syscall.SIGSTOP), thaw},
		{"kill -9 of everything", (*machine).KillAll, (*machine).start},
		{"frozen agent", signal("address-agent", syscall.SIGSTOP), thaw},
	}
	if !*all {
		faults = faults[:2]
	}
	onBridge(t, func(t *testing.T) {
		g := newGroup(t, floating4, floats(floating4)).start()
		g.whole()
		app := startApplication(newHost(t, 50), g.addr, nil, 0)
		for _, f := range faults {
			holder, limit := g.whole(), promised
			if f.name == "frozen agent" { // its proxy keeps reporting, and must first find that out
				limit = 10 * time.Second
			}
			other := g.others(holder)[0]
			app.recovers(f.name, other, limit, func() { f.cause(holder) })
			f.heal(holder)
			healed := time.Now()
			g.holder()
			app.works(other)
			if t.Logf("one holder %v after the healing", time.Since(healed)); time.Since(healed) > slack(4*time.Second) {
				t.Errorf("%s: that is too late", f.name)
			}
		}
	})
}
