package days

import (
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"holdfast/backend/netio/testkit"
	"holdfast/cmd/internal/child"
	"holdfast/cmd/internal/e2e/harness"
)

// hubIP is the address of the test process, which runs the clients and the name server.
const hubIP = "192.0.2.254"

// network is a bridge in the test's sandbox, with a name server.
type network struct {
	issued int // number of addresses handed out

	mu    sync.Mutex
	names map[string]record
}

// record is what the name server knows about a name.
type record struct {
	ip, oldIP  string
	staleFor   map[string]bool // askers that get oldIP until staleUntil
	staleUntil time.Time
}

func newNetwork(t *testing.T) *network {
	testkit.RequireProgram(t, "nft")
	n := &network{names: map[string]record{}}
	// A bridge without an address of its own takes that of a port, and changes it when the port is deleted.
	shell(t, "ip link add hub address 02:00:00:00:00:fe up type bridge && ip addr add "+hubIP+"/24 dev hub")
	harness.ServeNames(t, hubIP, n.lookup)
	return n
}

func shell(t *testing.T, script string, args ...string) string {
	t.Helper()
	return harness.MustRun(t, "sh", append([]string{"-c", script}, args...)...)
}

func (n *network) newIP() string {
	n.issued++
	return fmt.Sprint("192.0.2.", 1+n.issued%250)
}

func (n *network) publish(name string, r record) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.names[name] = r
}

func (n *network) lookup(asker netip.Addr, name string) netip.Addr {
	n.mu.Lock()
	defer n.mu.Unlock()
	r := n.names[name]
	if r.staleFor[asker.String()] && time.Now().Before(r.staleUntil) {
		r.ip = r.oldIP
	}
	ip, _ := netip.ParseAddr(r.ip)
	return ip
}

// host is a network namespace with a cable to the bridge.
type host struct {
	t      *testing.T
	ip     string
	cable  string // the name of the bridge's port
	keeper int    // a process that keeps the namespace alive
}

func (n *network) newHost(t *testing.T) *host {
	cmd := exec.Command("sleep", "infinity")
	cmd.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWNET}
	keeper, err := child.Start(cmd)
	if err != nil {
		t.Fatal(err)
	}
	h := &host{t: t, cable: fmt.Sprint("cable", keeper.PID), keeper: keeper.PID}
	t.Cleanup(func() {
		h.killAll()
		shell(t, `ip link delete "$0" && ip neigh flush dev hub`, h.cable)
		keeper.Signal(syscall.SIGKILL)
		<-keeper.Done()
	})
	shell(t, `ip link add "$0" master hub up type veth peer name eth0 netns "$1"`, h.cable, strconv.Itoa(h.keeper))
	h.must("ip link set lo up && ip link set eth0 up")
	h.setIP(n.newIP())
	return h
}

// enter returns the words that make a command run on the host.
func (h *host) enter(command ...string) []string {
	return append([]string{"nsenter", "--net", "--target", strconv.Itoa(h.keeper)}, command...)
}

func (h *host) must(script string) {
	h.t.Helper()
	words := h.enter("sh", "-c", script)
	harness.MustRun(h.t, words[0], words[1:]...)
}

func (h *host) setIP(ip string) {
	h.ip = ip
	h.must("ip addr flush dev eth0 && ip addr add " + ip + "/24 dev eth0")
}

// isolate drops the packets between the host and all other hosts. Clients still reach it.
func (h *host) isolate() { h.drop("!= { " + hubIP + ", " + h.ip + ", 127.0.0.0/8 }") }

// drop discards the packets to and from the addresses that match an nft expression.
func (h *host) drop(addresses string) {
	const rule = `add chain ip cut %[1]s { type filter hook %[1]s priority 0; }; add rule ip cut %[1]s ip %[2]s %[3]s drop;`
	h.must("nft 'add table ip cut; " + fmt.Sprintf(rule, "input", "saddr", addresses) + fmt.Sprintf(rule, "output", "daddr", addresses) + "'")
}

// reconnect undoes isolate and drop.
func (h *host) reconnect() { h.admit("cut") }

// unplug takes the host off the network, for clients too.
func (h *host) unplug() { shell(h.t, `ip link set "$0" down`, h.cable) }

func (h *host) plugIn() { shell(h.t, `ip link set "$0" up`, h.cable) }

// discard drops the arriving packets that match one of the nft expressions, so their senders notice nothing. Each
// fault has its own table, and can end while another lasts.
func (h *host) discard(table string, matches ...string) {
	script := fmt.Sprintf("add table ip %[1]s; add chain ip %[1]s input { type filter hook input priority 0; };", table)
	for _, match := range matches {
		script += fmt.Sprintf("add rule ip %s input %s drop;", table, match)
	}
	h.must("nft '" + script + "'")
}

// admit removes a table of rules, if the host has it.
func (h *host) admit(table string) {
	h.must(fmt.Sprintf("nft 'add table ip %[1]s; delete table ip %[1]s'", table))
}

// throttle limits what the host receives to about 125 KB a second.
func (h *host) throttle() {
	shell(h.t, `tc qdisc replace dev "$0" root tbf rate 1mbit burst 32kb latency 50ms`, h.cable)
}

func (h *host) unthrottle() { shell(h.t, `tc qdisc delete dev "$0" root`, h.cable) }

// processes returns the IDs of the host's processes. If component is not empty, it is their subcommand.
func (h *host) processes(component string) (pids []int) {
	own, _ := os.Readlink(fmt.Sprintf("/proc/%d/ns/net", h.keeper))
	dirs, _ := filepath.Glob("/proc/[0-9]*")
	for _, dir := range dirs {
		pid, _ := strconv.Atoi(filepath.Base(dir))
		if namespace, err := os.Readlink(dir + "/ns/net"); err != nil || namespace != own || pid == h.keeper {
			continue
		}
		line, _ := os.ReadFile(dir + "/cmdline")
		if words := strings.Split(string(line), "\x00"); component == "" || len(words) > 1 && words[1] == component {
			pids = append(pids, pid)
		}
	}
	return pids
}

// signal sends sig to the processes of a component, or to all, and reports whether there were any.
func (h *host) signal(sig syscall.Signal, component string) bool {
	pids := h.processes(component)
	for _, pid := range pids {
		syscall.Kill(pid, sig) // fails only if the process has exited
	}
	return len(pids) > 0
}

// killAll freezes the processes first, so that none reacts to the end of another. The supervisor is the last to
// end, because the kernel wakes its orphans.
func (h *host) killAll() {
	h.signal(syscall.SIGSTOP, "")
	for _, component := range components {
		h.signal(syscall.SIGKILL, component)
	}
	testkit.Eventually(h.t, "the processes of "+h.ip+" have ended", func() bool { return !h.signal(syscall.SIGKILL, "") })
}
