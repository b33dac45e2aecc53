// Package floating tests the floating address and its agent, on hosts that are network namespaces. It needs root.
package floating

import (
	"errors"
	"flag"
	"fmt"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"holdfast/backend/netio/testkit"
	"holdfast/cmd/internal/child"
	"holdfast/cmd/internal/e2e/harness"
)

var all = flag.Bool("floating.all", false, "lose the holder in more roles and networks, and play the slow faults")

func TestMain(m *testing.M) { harness.Main(m) }

var (
	floating4 = netip.MustParseAddr("192.0.2.100")
	floating6 = netip.MustParseAddr("2001:db8::100")
)

// Files in the sandbox's own /run, where every user can reach them.
const (
	program  = "/run/holdfast"
	hookFile = "/run/hook"
)

// sandboxes limits the tests that run at once, because a group has fifteen processes and short time limits.
var sandboxes = make(chan struct{}, 3)

// onBridge runs play in a sandbox whose bridge connects the hosts.
func onBridge(t *testing.T, play func(t *testing.T)) {
	t.Parallel()
	sandboxes <- struct{}{}
	defer func() { <-sandboxes }()
	harness.Sandboxed(t, func(t *testing.T) {
		shell(t, `mount -t tmpfs none /run; touch %[1]s; mount --bind '%[2]s' %[1]s
			ip link add hub address 02:00:00:00:00:fe up type bridge mcast_snooping 0
			ip addr add 192.0.2.254/24 dev hub`, program, harness.Program())
		play(t)
	})
}

func shell(t *testing.T, format string, args ...any) string {
	t.Helper()
	return harness.MustRun(t, "sh", "-ec", fmt.Sprintf(format, args...))
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// slack stretches a promised time for a busy machine.
func slack(d time.Duration) time.Duration { return time.Duration(float64(d) * *harness.DrillSlack) }

// host is a network namespace. Its name is also that of its port at the bridge.
type host struct {
	t             *testing.T
	name, ip, mac string
	log           *harness.SafeBuffer
	relevant      int // where the part of the log begins that a failed test prints
}

func newNamespace(t *testing.T, name string) *host {
	h := &host{t: t, name: name, log: new(harness.SafeBuffer)}
	shell(t, "ip netns add %[1]s; ip -n %[1]s link set lo up", name)
	t.Cleanup(func() {
		if h.kill(); t.Failed() {
			t.Logf("%s said:\n%s", name, h.log.String()[h.relevant:])
		}
	})
	return h
}

func newHost(t *testing.T, n int) *host {
	h := newNamespace(t, fmt.Sprint("h", n))
	h.ip, h.mac = fmt.Sprint("192.0.2.", n), fmt.Sprintf("02:00:00:00:00:%02x", n)
	shell(t, "ip link add %[1]s up master hub type veth peer name eth0 address %[2]s netns %[1]s", h.name, h.mac)
	h.run("ip addr add %s/24 dev eth0; ip link set eth0 up; ip addr add 2001:db8::%d/64 dev eth0 nodad", h.ip, n)
	return h
}

// container returns a host behind h's NAT and stateful firewall.
func (h *host) container() *host {
	testkit.RequireProgram(h.t, "nft")
	c := newNamespace(h.t, "container")
	h.run(`ip link add inner up type veth peer name eth0 netns container; ip addr add 198.51.100.1/24 dev inner
		echo 1 >/proc/sys/net/ipv4/ip_forward
		nft 'add table ip t; add chain ip t out { type nat hook postrouting priority 100; }; add rule ip t out oifname eth0 masquerade random'
		nft 'add chain ip t through { type filter hook forward priority 0; }; add rule ip t through ct state invalid drop'`)
	c.run("ip addr add 198.51.100.2/24 dev eth0; ip link set eth0 up; ip route add default via 198.51.100.1")
	return c
}

func (h *host) command(words ...string) *exec.Cmd {
	return exec.Command("nsenter", append([]string{"--net=/run/netns/" + h.name}, words...)...)
}

func (h *host) run(format string, args ...any) string {
	h.t.Helper()
	return harness.MustRun(h.t, "nsenter", h.command("sh", "-ec", fmt.Sprintf(format, args...)).Args[1:]...)
}

func (h *host) spawn(cmd *exec.Cmd) *child.Process {
	cmd.Stdout, cmd.Stderr = h.log, h.log
	p, err := child.Start(cmd)
	must(h.t, err)
	return p
}

func (h *host) setLink(state string) { shell(h.t, "ip link set %s %s", h.name, state) }

func (h *host) has(addr netip.Addr) bool {
	var own []net.Addr
	var err error
	h.inside(func() { own, err = net.InterfaceAddrs() })
	must(h.t, err)
	return slices.ContainsFunc(own, func(a net.Addr) bool { return a.(*net.IPNet).IP.Equal(addr.AsSlice()) })
}

// pids returns the host's processes with this subcommand, or all for "".
func (h *host) pids(subcommand string) (found []int) {
	for word := range strings.FieldsSeq(harness.MustRun(h.t, "ip", "netns", "pids", h.name)) {
		line, _ := os.ReadFile("/proc/" + word + "/cmdline")
		pid, _ := strconv.Atoi(word)
		if pid > 0 && pid != os.Getpid() && (subcommand == "" || strings.HasPrefix(string(line), program+"\x00"+subcommand+"\x00")) {
			found = append(found, pid)
		}
	}
	return found
}

func (h *host) signal(subcommand string, sig syscall.Signal) {
	pids := h.pids(subcommand)
	if len(pids) == 0 && subcommand != "" {
		h.t.Fatalf("%s runs no %s", h.name, subcommand)
	}
	for _, pid := range pids {
		_ = syscall.Kill(pid, sig)
	}
	if sig == syscall.SIGSTOP {
		harness.AwaitStopped(pids...)
	}
}

// kill ends all processes, so that none sees another one end.
func (h *host) kill() {
	h.signal("", syscall.SIGSTOP)
	h.signal("", syscall.SIGKILL)
}

// inside calls f on a thread whose new sockets belong to the host.
func (h *host) inside(f func()) {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	home, errHome := os.Open("/proc/thread-self/ns/net")
	there, err := os.Open("/run/netns/" + h.name)
	enter := func(ns *os.File) {
		if err := errors.Join(errHome, err, unix.Setns(int(ns.Fd()), unix.CLONE_NEWNET), ns.Close()); err != nil {
			panic(err)
		}
	}
	enter(there)
	defer enter(home)
	f()
}

// dialing limits the threads, of which each dial occupies one.
var dialing = make(chan struct{}, 16)

// dial makes a connection without keepalive, which only a packet can end.
func (h *host) dial(addr netip.Addr, port uint16) (conn net.Conn, err error) {
	dialing <- struct{}{}
	defer func() { <-dialing }()
	d := net.Dialer{KeepAlive: -1, Timeout: 10 * time.Second}
	h.inside(func() { conn, err = d.DialContext(h.t.Context(), "tcp", netip.AddrPortFrom(addr, port).String()) })
	return conn, err
}

func requireFiles(t *testing.T, n int) {
	var limit unix.Rlimit
	if must(t, unix.Getrlimit(unix.RLIMIT_NOFILE, &limit)); limit.Max < uint64(n+1000) {
		testkit.Require(t, "open-files", fmt.Errorf("the limit is %d", limit.Max))
	}
}

func writeHook(t *testing.T, script string) {
	must(t, os.WriteFile(hookFile, []byte("#!/bin/sh\n"+script+"\n"), 0o755))
}

func (h *host) awaitLogged(text string, times int) {
	h.t.Helper()
	testkit.Eventually(h.t, fmt.Sprintf("%s logs %q %d times", h.name, text, times), func() bool { return strings.Count(h.log.String(), text) >= times })
}
