package floating

import (
	"errors"
	"fmt"
	"net/netip"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"holdfast/backend/netio/testkit"
	"holdfast/cmd/internal/e2e/harness"
)

// isPrivileged reports whether the text of /proc/PID/status has CAP_NET_ADMIN or CAP_NET_RAW in any set that counts.
func isPrivileged(t *testing.T, status string) (is bool) {
	sets := regexp.MustCompile(`Cap(?:Inh|Prm|Eff|Amb):\t(\w+)`).FindAllStringSubmatch(status, -1)
	if len(sets) < 4 {
		t.Fatalf("no capabilities in %q", status)
	}
	for _, set := range sets {
		bits, err := strconv.ParseUint(set[1], 16, 64)
		harness.Must(t, err)
		is = is || bits&(1<<unix.CAP_NET_ADMIN|1<<unix.CAP_NET_RAW) != 0
	}
	return is
}

func TestOnlyTheAgentIsPrivileged(t *testing.T) {
	testkit.Long(t)
	onBridge(t, func(t *testing.T) {
		g := newGroup(t, floating4, patient, `floating-address = "192.0.2.100"`)
		g.machines[0].wrapper = asUserWithCapabilities
		g.machines[1].wrapper = []string{"setpriv", "--inh-caps=+net_admin,+net_raw", "--bounding-set=-setpcap"} // root in a container
		for _, m := range g.machines {
			m.flags = []string{"--address", m.IP}
		}
		holder := g.start().whole()
		for _, m := range g.machines {
			m.reload() // the proxy then has two processes
			for _, subcommand := range []string{"node", "sentinel", "proxy", "address-agent"} {
				var status string
				for _, pid := range m.Processes(subcommand) {
					status += harness.Shell(t, "cat /proc/%d/status", pid)
				}
				if isPrivileged(t, status) != (subcommand == "address-agent") {
					t.Errorf("the %s of %s has the wrong capabilities:\n%s", subcommand, m.name, status)
				}
			}
		}
		app := startApplication(newHost(t, 50), g.addr, nil, 0)
		app.settle(holder)
		holder.configure(patient, floats(""))
		harness.Must(t, holder.process.Signal(unix.SIGHUP))
		holder.awaitLogged("a reload cannot change floating-address", 1)
		holder.stop()
		holder.start()
		holder.awaitLogged("ready: ", 2)
		files := harness.Shell(t, "cat %[1]s/serve.json %[1]s/*/*.toml", holder.dir())
		if len(holder.Processes("address-agent")) > 0 || strings.Contains(files, "floating") {
			t.Errorf("without the setting, the machine runs an agent or has it in its files:\n%s", files)
		}
		app.works(holder)
	})
}

// The test plays the cloud: it routes an address outside the subnet to the machine whose hook asks for it.
func TestHookMovesTheAddress(t *testing.T) {
	testkit.Long(t)
	onBridge(t, func(t *testing.T) {
		addr, h := netip.MustParseAddr("203.0.113.100"), newHost(t, 50)
		writeHook(t, `grep ^Cap /proc/self/status; env; echo "called: $*"; test $1 = release || until rm /run/routed 2>/dev/null; do sleep 0.02; done`)
		g := newGroup(t, addr, floats(addr), patient, `floating-address-hook = "/run/hook"`).start()
		route := func(to *machine) {
			to.awaitLogged("called: take 203.0.113.100", 1)
			h.Shell("ip route replace %s via %s; touch /run/routed", addr, to.IP)
		}
		first := g.whole()
		route(first)
		app := startApplication(h, addr, nil, 0)
		var next *machine
		app.recovers("loss", g.others(first)[0], 3*time.Second+promised, func() {
			first.lose()
			next = g.theOne("next holder", func(m *machine) bool { return m != first && m.has(addr) })
			route(next)
		})
		harness.Must(t, next.process.Signal(unix.SIGTERM))
		next.awaitLogged("called: release 203.0.113.100", 1)
		if log := next.log.String(); isPrivileged(t, log) || strings.Contains(log, password) {
			t.Error("the hook has the capabilities or the password")
		}
	})
}

func TestObstaclesAreNamed(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	for name, c := range map[string]struct {
		prepare       func(i int, m *machine)
		cause, remedy string
	}{
		"subnet":     {func(_ int, m *machine) { m.configure(floats("203.0.113.100")) }, "in no subnet", "choose an unused address"},
		"different":  {func(i int, m *machine) { m.configure(floats(fmt.Sprint("192.0.2.10", i))) }, "differs between", "the same floating-address"},
		"capability": {func(_ int, m *machine) { m.wrapper = asUser }, "CAP_NET_ADMIN", "floating-address.conf"},
		"stranger": {func(i int, m *machine) {
			if i == 0 {
				newHost(m.T, 100)
			}
		}, "02:00:00:00:00:64", "remove the address there"},
	} {
		t.Run(name, func(t *testing.T) {
			onBridge(t, func(t *testing.T) {
				g := newGroup(t, floating4, floats(floating4))
				for i, m := range g.machines {
					c.prepare(i, m)
				}
				for _, m := range g.start().machines {
					m.awaitLogged(c.cause, 1)
					m.awaitLogged(c.remedy, 1)
					harness.Await(t, 20*time.Second, "status names the obstacle", func() error {
						if out, err := m.status(); err == nil || !strings.Contains(out, c.cause) || !strings.Contains(out, c.remedy) {
							return errors.New(out)
						}
						return nil
					})
					if _, err := m.ask(6380, "SET", "key", "value"); err != nil || strings.Contains(m.Shell("ip addr"), "/32") {
						t.Errorf("%s has taken the address, or does not serve: %v", m.name, err)
					}
				}
			})
		})
	}
}

func TestRefusedAtTheStart(t *testing.T) {
	testkit.Long(t)
	onBridge(t, func(t *testing.T) {
		for line, want := range map[string]string{
			"up --dir /run/up":                                   "use holdfast serve",
			"proxy --master 127.0.0.1:1":                         "only under holdfast serve",
			"serve --dir /run/a --peers 192.0.2.254,192.0.2.100": "also in peers",
			"serve --dir /run/b --peers 127.0.0.1":               "without a password",
		} {
			out, errs, status := harness.Execute(t, testkit.Timeout, strings.Fields(line+" --floating-address 192.0.2.100")...)
			if status == 0 || !strings.Contains(errs, want) {
				t.Errorf("%s: status %d, %s%s", line, status, out, errs)
			}
		}
	})
}
