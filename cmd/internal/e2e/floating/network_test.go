// Package floating tests the floating address and its agent, on hosts that are network namespaces. It needs root.
package floating

import (
	"context"
	"flag"
	"fmt"
	"net"
	"net/netip"
	"os"
	"os/exec"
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

// Few tests run at once, because a group has fifteen processes and short time limits.
func TestMain(m *testing.M) { harness.MainWithParallelism(m, 3) }

var (
	floating4 = netip.MustParseAddr("192.0.2.100")
	floating6 = netip.MustParseAddr("2001:db8::100")
)

// Files in the sandbox's own /run, where every user can reach them.
const (
	program  = "/run/holdfast"
	hookFile = "/run/hook"
)

// network is that of the sandbox, which runs only one test.
var network *harness.Network

// onBridge runs play in a sandbox whose bridge connects the hosts.
func onBridge(t *testing.T, play func(t *testing.T)) {
	harness.Parallel(t)
	harness.Sandboxed(t, func(t *testing.T) {
		harness.Shell(t, "mount -t tmpfs none /run; touch %[1]s; mount --bind '%[2]s' %[1]s", program, harness.Program())
		network = harness.NewNetwork(t)
		play(t)
	})
}

// slack stretches a promised time for a busy machine.
func slack(d time.Duration) time.Duration { return time.Duration(float64(d) * *harness.DrillSlack) }

// host is a harness.Host whose processes share a log.
type host struct {
	*harness.Host
	name     string
	log      *harness.SafeBuffer
	relevant int // where the part of the log begins that a failed test prints
}

func newHost(t *testing.T, n int) *host {
	h := &host{Host: network.NewHost(t, n), name: fmt.Sprint("h", n), log: new(harness.SafeBuffer)}
	h.Shell("ip addr add 2001:db8::%d/64 dev eth0 nodad", n)
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("%s said:\n%s", h.name, h.log.String()[h.relevant:])
		}
	})
	return h
}

func (h *host) container() *host { return &host{Host: h.NewContainer(), name: "container", log: h.log} }

func (h *host) command(words ...string) *exec.Cmd { return h.Command(context.Background(), words...) }

func (h *host) has(addr netip.Addr) bool { return h.HasIP(addr.String()) }

func (h *host) spawn(cmd *exec.Cmd) *child.Process {
	cmd.Stdout, cmd.Stderr = h.log, h.log
	p, err := child.Start(cmd)
	harness.Must(h.T, err)
	return p
}

func (h *host) setLink(state string) { harness.Shell(h.T, "ip link set %s %s", h.Cable, state) }

func (h *host) signal(subcommand string, sig syscall.Signal) {
	if !h.Signal(sig, subcommand) && subcommand != "" {
		h.T.Fatalf("%s runs no %s", h.name, subcommand)
	}
	if sig == syscall.SIGSTOP {
		harness.AwaitStopped(h.Processes(subcommand)...)
	}
}

// dialing limits the threads, of which each dial occupies one.
var dialing = make(chan struct{}, 16)

// dial makes a connection without keepalive, which only a packet can end.
func (h *host) dial(addr netip.Addr, port uint16) (conn net.Conn, err error) {
	dialing <- struct{}{}
	defer func() { <-dialing }()
	d := net.Dialer{KeepAlive: -1, Timeout: 10 * time.Second}
	h.Inside(func() { conn, err = d.DialContext(h.T.Context(), "tcp", netip.AddrPortFrom(addr, port).String()) })
	return conn, err
}

func requireFiles(t *testing.T, n int) {
	var limit unix.Rlimit
	if harness.Must(t, unix.Getrlimit(unix.RLIMIT_NOFILE, &limit)); limit.Max < uint64(n+1000) {
		testkit.Require(t, "open-files", fmt.Errorf("the limit is %d", limit.Max))
	}
}

func writeHook(t *testing.T, script string) {
	harness.Must(t, os.WriteFile(hookFile, []byte("#!/bin/sh\n"+script+"\n"), 0o755))
}

func (h *host) awaitLogged(text string, times int) {
	h.T.Helper()
	testkit.Eventually(h.T, fmt.Sprintf("%s logs %q %d times", h.name, text, times), func() bool { return strings.Count(h.log.String(), text) >= times })
}
