package harness

import (
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"holdfast/backend/netio/testkit"
)

// Host is a network namespace whose interface eth0 is attached to a Network. All hosts share the file system.
type Host struct {
	T       *testing.T
	IP, MAC string
	Cable   string // the name of the host's port at the bridge

	network *Network // nil while the host has no cable
	ns      *os.File // keeps the namespace alive; it stays open, because a client may still dial after Remove
}

// NewLoneHost returns a host that has only a loopback interface. The host and its processes end with the test.
func NewLoneHost(t *testing.T) *Host {
	t.Helper()
	h := &Host{T: t}
	visit(func() error { return unix.Unshare(unix.CLONE_NEWNET) }, func() { h.ns = threadNamespace() })
	t.Cleanup(h.Remove)
	h.Shell("ip link set lo up")
	return h
}

// HostAt returns the network namespace of an existing file, such as that of a Docker container.
func HostAt(t *testing.T, namespace string) *Host {
	t.Helper()
	ns, err := os.Open(namespace)
	Must(t, err)
	return &Host{T: t, ns: ns}
}

// NewContainer returns a host behind h's NAT and stateful firewall.
func (h *Host) NewContainer() *Host {
	c := NewLoneHost(h.T)
	h.Shell(`ip link add inner up type veth peer name eth0 netns %s; ip addr add 198.51.100.1/24 dev inner
		echo 1 >/proc/sys/net/ipv4/ip_forward`, c.namespace())
	h.nft("nat", "add chain ip nat out { type nat hook postrouting priority 100; }; add rule ip nat out oifname eth0 masquerade random;"+
		dropRule("nat", "forward", "ct state invalid"))
	c.SetIP("198.51.100.2")
	c.Shell("ip route add default via 198.51.100.1")
	return c
}

// Remove kills the host's processes and deletes its cable, so that a new host can take its address.
func (h *Host) Remove() {
	if h.KillAll(); h.network != nil {
		Shell(h.T, "ip link delete %s; ip neigh flush dev %s", h.Cable, h.network.bridge)
		h.network = nil
	}
}

func (h *Host) namespace() string { return fmt.Sprintf("/proc/%d/fd/%d", os.Getpid(), h.ns.Fd()) }

// Command prepares a command that runs on the host.
func (h *Host) Command(ctx context.Context, words ...string) *exec.Cmd {
	return exec.CommandContext(ctx, "nsenter", append([]string{"--net=" + h.namespace()}, words...)...)
}

// Shell is like the function Shell, but runs the script on the host.
func (h *Host) Shell(format string, args ...any) string {
	h.T.Helper()
	return MustRun(h.T, "nsenter", "--net="+h.namespace(), "sh", "-ec", fmt.Sprintf(format, args...))
}

// Inside calls f on a thread whose new sockets and devices belong to the host.
func (h *Host) Inside(f func()) { visit(func() error { return enter(h.ns) }, f) }

// visit calls f on a thread that move has taken to another namespace, and then takes the thread back.
func visit(move func() error, f func()) {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	home := threadNamespace()
	defer home.Close()
	panicOn(move())
	defer func() { panicOn(enter(home)) }()
	f()
}

func enter(ns *os.File) error { return unix.Setns(int(ns.Fd()), unix.CLONE_NEWNET) }

func threadNamespace() *os.File {
	ns, err := os.Open("/proc/thread-self/ns/net")
	panicOn(err)
	return ns
}

// panicOn ends the test process, which must not continue with a thread in the wrong namespace.
func panicOn(err error) {
	if err != nil {
		panic(err)
	}
}

// SetIP replaces the host's IPv4 addresses with ip.
func (h *Host) SetIP(ip string) {
	h.T.Helper()
	h.IP = ip
	h.Shell("ip -4 addr flush dev eth0; ip addr add %s/24 dev eth0; ip link set eth0 up", ip)
}

// HasIP reports whether one of the host's interfaces has the address.
func (h *Host) HasIP(ip string) bool {
	var own []net.Addr
	var err error
	h.Inside(func() { own, err = net.InterfaceAddrs() })
	Must(h.T, err)
	return slices.ContainsFunc(own, func(a net.Addr) bool { return a.(*net.IPNet).IP.Equal(net.ParseIP(ip)) })
}

// Processes returns the IDs of the host's processes that run a subcommand, such as "node", or of all for "".
func (h *Host) Processes(subcommand string) (pids []int) {
	own, err := os.Readlink(h.namespace())
	Must(h.T, err)
	dirs, _ := filepath.Glob("/proc/[0-9]*")
	for _, dir := range dirs {
		pid, _ := strconv.Atoi(filepath.Base(dir))
		// During Inside, the test process can appear to be on the host.
		if namespace, err := os.Readlink(dir + "/ns/net"); err != nil || namespace != own || pid == os.Getpid() {
			continue
		}
		line, _ := os.ReadFile(dir + "/cmdline")
		if words := strings.Split(string(line), "\x00"); subcommand == "" || len(words) > 1 && words[1] == subcommand {
			pids = append(pids, pid)
		}
	}
	return pids
}

// Signal sends sig to Processes(subcommand), and reports whether there were any.
func (h *Host) Signal(sig syscall.Signal, subcommand string) bool {
	pids := h.Processes(subcommand)
	for _, pid := range pids {
		syscall.Kill(pid, sig) // fails only if the process has exited
	}
	return len(pids) > 0
}

// KillAll kills the host's processes. It freezes them first, so that none reacts to the end of another. The
// supervisor is the last to end, because the kernel wakes its orphans.
func (h *Host) KillAll() {
	h.Signal(syscall.SIGSTOP, "")
	for _, subcommand := range []string{"node", "sentinel", "proxy", "address-agent"} {
		h.Signal(syscall.SIGKILL, subcommand)
	}
	testkit.Eventually(h.T, "the processes of "+h.IP+" have ended", func() bool { return !h.Signal(syscall.SIGKILL, "") })
}
