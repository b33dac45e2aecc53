package backend_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"holdfast/backend"
	"holdfast/backend/netio/freeport"
	"holdfast/backend/netio/selfsigned"
	"holdfast/backend/netio/testkit"
	"holdfast/conf"
)

func mkfifo(name string) error { return syscall.Mkfifo(name, 0o600) }

func TestPortTaken(t *testing.T) {
	t.Parallel()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer ln.Close()
	taken := fmt.Sprint(ln.Addr().(*net.TCPAddr).Port)
	if err := run(t, "--dir", t.TempDir(), "--control-port", taken); err == nil || !strings.Contains(err.Error(), "control port") || !strings.Contains(err.Error(), taken) {
		t.Errorf("with the control port taken: %v", err)
	}
	if err := run(t, "--dir", t.TempDir(), "--port", taken); err == nil || !strings.Contains(err.Error(), taken) {
		t.Errorf("with the port taken: %v", err)
	}
}

func TestBadStart(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "epoch"), []byte("not json"), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := run(t, "--dir", dir); err == nil || !strings.Contains(err.Error(), "cannot read the promised epoch") {
		t.Errorf("with an unreadable promise: %v", err)
	}
	file := filepath.Join(t.TempDir(), "precious")
	if err := os.WriteFile(file, []byte("x"), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := run(t, "--dir", t.TempDir(), "--unixsocket", file); err == nil || !strings.Contains(err.Error(), "not a socket") {
		t.Errorf("with a file in the place of the Unix socket: %v", err)
	}
	if _, err := os.Stat(file); err != nil {
		t.Errorf("the file is gone: %v", err)
	}
	if err := run(t, "--dir", t.TempDir(), "--port", "0"); err == nil || !strings.Contains(err.Error(), "not listen anywhere") {
		t.Errorf("without any listener: %v", err)
	}
}

// startLog starts a node with these flags, ends it at once, and returns its log.
func startLog(t *testing.T, flags string) string {
	t.Helper()
	settings, err := conf.New[conf.NodeConfig](append(flagsFor(t, t.TempDir()), flagWords(flags)...)...)
	if err != nil {
		t.Fatal(err)
	}
	var log bytes.Buffer
	n, err := backend.New(settings, slog.New(slog.NewTextHandler(&log, nil)))
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if err := n.Run(ctx); err != nil {
		t.Fatal(err)
	}
	return log.String()
}

// flagWords splits "--name value --name value". The values may have blanks.
func flagWords(flags string) (words []string) {
	for _, flag := range strings.Split(flags, "--")[1:] {
		name, value, _ := strings.Cut(strings.TrimSpace(flag), " ")
		words = append(words, "--"+name, value)
	}
	return words
}

// A single master that keeps nothing on disk would be empty after a restart and make its replicas
// empty. It warns of that. Other nodes do not.
func TestWarningOfAnEmptyRestart(t *testing.T) {
	t.Parallel()
	for flags, want := range map[string]bool{"": true, "--appendonly yes": false, "--save 60 1": false, "--replicaof 127.0.0.1 1": false, "--managed yes": false} {
		if got := strings.Contains(startLog(t, flags), "keeps nothing on disk"); got != want {
			t.Errorf("with %q: warned %v", flags, got)
		}
	}
}

// A node that should confirm only what is on its disk warns at its start if it cannot know that.
func TestWarningOfNothingDurable(t *testing.T) {
	t.Parallel()
	for flags, want := range map[string]bool{"": false, "--write-acks-durable yes": true, "--write-acks-durable yes --appendonly yes": false,
		"--write-acks-durable yes --appendonly yes --appendfsync no": true} {
		if got := strings.Contains(startLog(t, flags), "confirms nothing"); got != want {
			t.Errorf("with %q: warned %v", flags, got)
		}
	}
}

// A node does not give a promise that it cannot store.
func TestUnwritableDirectory(t *testing.T) {
	t.Parallel()
	dir := filepath.Join(t.TempDir(), "data")
	if err := os.Mkdir(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	p := begin(t, dir, "--managed", "yes")
	if err := errors.Join(os.RemoveAll(dir), os.WriteFile(dir, nil, 0o600)); err != nil {
		t.Fatal(err)
	}
	p.group("ERR cannot store the promised epoch", "SEAL g 1")
	if got := p.fact("g 0 0 0", "promised-epoch"); got != "0" {
		t.Errorf("promised all the same: %s", got)
	}
	if _, err := ask(t, p.data, "SAVE"); err == nil {
		t.Error("SAVE into nowhere succeeded")
	}
}

func TestUnixSocket(t *testing.T) {
	t.Parallel()
	name := filepath.Join(t.TempDir(), "s")
	begin(t, t.TempDir(), "--unixsocket", name, "--unixsocketperm", "700")
	testkit.Eventually(t, "the socket is there with its permissions", func() bool { // it opens after the port
		info, err := os.Stat(name)
		return err == nil && info.Mode().Perm() == 0o700
	})
	conn, err := net.Dial("unix", name)
	if err != nil {
		t.Fatal(err)
	}
	w := &wire{testkit.NewRaw(t, conn)}
	w.command("PING")
	w.expect("+PONG\r\n")
}

// outsideAddress returns an address of this machine that is not a loopback address.
func outsideAddress(t *testing.T) (outside net.IP) {
	addrs, _ := net.InterfaceAddrs()
	for _, a := range addrs {
		if ip, ok := a.(*net.IPNet); ok && ip.IP.To4() != nil && !ip.IP.IsLoopback() {
			outside = ip.IP
		}
	}
	if outside == nil {
		testkit.Require(t, "network", errors.New("this machine has only loopback addresses"))
	}
	return outside
}

func TestControlPortDoesNotBypassTLS(t *testing.T) {
	t.Parallel()
	outside, cert := outsideAddress(t).String(), selfsigned.File(t, "node")
	p := begin(t, t.TempDir(), "--bind", "127.0.0.1 "+outside, "--protected-mode", "no",
		"--tls-port", fmt.Sprint(freeport.Port(t)), "--tls-cert-file", cert, "--tls-key-file", cert, "--tls-ca-cert-file", cert)
	_, control, _ := net.SplitHostPort(p.ctl.Addr())
	dial := func(host string) *wire { return &wire{testkit.DialRaw(t, net.JoinHostPort(host, control))} }
	serves := func(host string) {
		w := dial(host)
		w.command("PING")
		w.expect("+PONG\r\n")
	}
	serves(outside)
	p.must("CONFIG SET port 0")
	dial(outside).ended()
	serves("127.0.0.1")
}

// Without a password, both ports serve only clients on this machine.
func TestProtectedMode(t *testing.T) {
	t.Parallel()
	outside := outsideAddress(t)
	dial := func(port string) *wire {
		return &wire{testkit.DialRaw(t, net.JoinHostPort(outside.String(), port))}
	}
	p := begin(t, t.TempDir(), "--bind", "127.0.0.1 "+outside.String())
	p.must("PING")
	_, control, _ := net.SplitHostPort(p.ctl.Addr())
	w := dial(fmt.Sprint(p.port))
	w.expect("-DENIED Redis is running in protected mode")
	dial(control).ended()
	p.must("CONFIG SET protected-mode no")
	w = dial(fmt.Sprint(p.port))
	w.command("PING")
	w.expect("+PONG\r\n")
}
