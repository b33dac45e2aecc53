package engine

import (
	"log/slog"
	"net"
	"net/http/httptest"
	"os"
	"slices"
	"strings"
	"testing"

	"holdfast/backend/netio/freeport"
	"holdfast/backend/netio/redistest"
	"holdfast/backend/netio/testkit"
	"holdfast/backend/netio/unixmsg"
	"holdfast/conf"
	"holdfast/election/topology"
)

// failToReplace starts a successor of p that must fail, and returns its error.
func failToReplace(t *testing.T, p *Proxy, flags string) string {
	t.Helper()
	settings, err := conf.New[conf.ProxyConfig](strings.Fields("--bind 127.0.0.1 --hold-timeout 1s --port " + itoa(p.cfg.Port) + " " + flags)...)
	if err != nil {
		t.Fatal(err)
	}
	next, err := NewProcess(settings.Config(), slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	defer next.Close()
	ours, theirs, err := unixmsg.PairOfConns()
	if err != nil {
		t.Fatal(err)
	}
	handed := make(chan error, 1)
	go func() { handed <- p.HandOver(ours) }()
	next.TakeOver(theirs)
	next.OnReady(func() { next.Close() })
	if err = next.Run(t.Context()); err == nil {
		t.Fatal("the successor has started")
	}
	theirs.Close()
	if <-handed == nil {
		t.Error("the handover has succeeded")
	}
	return err.Error()
}

func TestSuccessorThatCannotServeTakesNothing(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	r, nobody, replica := redistest.Start(t, "--requirepass", "secret"), freeport.Addr(t), redistest.Start(t)
	host, port := hostPort(nobody)
	connect(t, replica.Addr).want("OK", "REPLICAOF", host, port)
	good := "--auth-pass secret --master " + r.Addr
	concurrently(t, map[string]string{
		"connection refused": "--master " + nobody,
		"is not a master":    "--master " + replica.Addr,
		"no sentinel":        "--group g --sentinels " + nobody,
		"WRONGPASS":          "--auth-pass wrong --master " + r.Addr,
		"NOAUTH":             "--master " + r.Addr,
		"cannot serve admin": good + " --admin " + r.Addr,
	}, func(t *testing.T, reason, flags string) {
		socket := t.TempDir() + "/s"
		p, addr := startProxy(t, strings.Fields(good+" --unixsocket "+socket)...)
		c := connect(t, addr)
		c.want("OK", "AUTH", "secret")
		if got := failToReplace(t, p, flags+" --unixsocket "+socket); !strings.Contains(got, reason) {
			t.Errorf("the reason is %q", got)
		}
		c.want("OK", "SET", "k", "v")
		connect(t, addr).want("OK", "AUTH", "secret")
		if !listens("unix", socket) {
			t.Error("the unix socket is gone")
		}
	})
}

// concurrently runs subtests that mostly wait, without the limit of -test.parallel.
func concurrently(t *testing.T, table map[string]string, test func(t *testing.T, name, value string)) {
	done := make(chan bool)
	for name, value := range table {
		go func() { done <- t.Run(name, func(t *testing.T) { test(t, name, value) }) }()
	}
	for range table {
		<-done
	}
}

func listens(network, addr string) bool {
	c, err := net.Dial(network, addr)
	return err == nil && c.Close() == nil
}

// The test runs alone. A process that another test starts keeps a closed listener open until its exec, and the connections
// that this listener takes are then reset.
func TestReloadTakesEveryFormOfAddress(t *testing.T) {
	dir, admin, master := t.TempDir(), freeport.Addr(t), startNode(t, "a", "master").addr
	_, port := hostPort(admin)
	p, addr := startProxy(t, "--master", master)
	c := connect(t, addr)
	for _, form := range []struct{ bind, admin, socket string }{
		{"127.0.0.1", "127.0.0.1", "/s"},
		{"localhost", "localhost", "//s"},
		{"*", "0.0.0.0", "/./s"},
		{"0.0.0.0 -::*", "", "/other"},
		{"127.0.0.1 -::1", "127.0.0.1", "/s"},
	} {
		for _, perm := range []os.FileMode{0o700, 0o770} { // a changed address, then the same
			p = replace(t, p, addr, "--master", master, "--bind", form.bind, "--admin", form.admin+":"+port,
				"--unixsocket", dir+form.socket, "--unixsocketperm", map[os.FileMode]string{0o700: "700", 0o770: "770"}[perm])
			c.want("OK", "SET", "k", "v")
			connect(t, addr).want("v", "GET", "k")
			info, err := os.Stat(dir + form.socket)
			if err != nil || info.Mode().Perm() != perm || !listens("tcp", admin) || !listens("unix", dir+form.socket) {
				t.Fatalf("%v: a listener is missing, or the socket is not %v: %v", form, perm, err)
			}
		}
	}
	replace(t, p, freeport.Addr(t), "--master", master)
	c.want("v", "GET", "k")
	testkit.Eventually(t, "closed what is no longer configured", func() bool {
		return !listens("tcp", addr) && !listens("tcp", admin) && !listens("unix", dir+"/s")
	})
}

// A successor serves by the inherited topology while no sentinel answers, and follows the sentinels that
// its predecessor has learned.
func TestReloadKeepsTopologyAndSentinels(t *testing.T) {
	t.Parallel()
	a, b := startNode(t, "a", "master"), startNode(t, "b", "master")
	gone, learned := startSentinel(t), startSentinel(t)
	flags := []string{"--group", "g", "--sentinels", gone.addr}
	last := &topology.Topology{Group: "g", Epoch: 1, Phase: topology.Stable, Master: topology.Node{Addr: a.addr, Up: true}, Replicas: []topology.Node{{Addr: b.addr}}}
	last.Sentinels = []string{learned.addr}
	gone.mu.Lock()
	gone.current = last
	gone.mu.Unlock()
	p, addr := startProxy(t, flags...)
	testkit.Eventually(t, "the proxy learns the second sentinel", func() bool { return slices.Contains(p.source.State().Sentinels, learned.addr) })
	gone.stop()
	testkit.Eventually(t, "no sentinel answers", func() bool { return len(p.source.Connected()) == 0 })
	c := connect(t, addr)
	replace(t, replace(t, p, addr, flags...), addr, flags...)
	c.want("OK", "SET", "k", "at a")
	b.set(func() { b.data["k"] = "at b" })
	learned.say(2, topology.Stable, b)
	testkit.Eventually(t, "at the new master", func() bool { return c.do("GET", "k") == "at b" })
}

func TestPageWithoutSentinels(t *testing.T) {
	p, _ := startProxy(t, "--group", "g", "--sentinels", freeport.Addr(t))
	page := httptest.NewRecorder()
	p.report.Page().Routes()["/live.json"](page, httptest.NewRequest("GET", "/live.json", nil))
	if got := page.Body.String(); !strings.Contains(got, `"nodes":[]`) || !strings.Contains(got, `"trouble":"no sentinel`) {
		t.Errorf("the page gets %s", got)
	}
}
