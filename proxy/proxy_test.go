package proxy

// Most tests of a whole proxy are in internal/engine, where they can examine the event loops.

import (
	"context"
	"log/slog"
	"net"
	"strings"
	"testing"
	"time"

	"holdfast/backend/client"
	"holdfast/backend/netio/freeport"
	"holdfast/backend/netio/redistest"
	"holdfast/backend/netio/testkit"
	"holdfast/conf"
	"holdfast/election/topology"
	"holdfast/proxy/internal/discovery"
	"holdfast/proxy/internal/redissentinel"
	"holdfast/proxy/internal/reload"
)

func startProxy(t *testing.T, flags ...string) (p *Proxy, addr string) {
	t.Helper()
	addr = freeport.Addr(t)
	_, port, _ := net.SplitHostPort(addr)
	given, err := conf.New[conf.ProxyConfig](append([]string{"--bind", "127.0.0.1", "--port", port}, flags...)...)
	if err == nil {
		p, err = New(given.Config(), slog.New(slog.DiscardHandler))
	}
	if err == nil {
		err = p.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { p.Close() })
	return p, addr
}

// A proxy is ready from its first contact with a master until it is told to stop, and serves old and new
// clients during shutdown-delay.
func TestReadinessAndShutdownDelay(t *testing.T) {
	r := redistest.Start(t)
	locked, _ := startProxy(t, "--master", r.Addr, "--auth-user", "nobody", "--auth-pass", "wrong")
	testkit.Eventually(t, "a wrong password is the reason", func() bool {
		err := locked.readiness.check(locked)
		return err != nil && strings.Contains(err.Error(), "WRONGPASS")
	})

	p, addr := startProxy(t, "--master", r.Addr, "--shutdown-delay", "5m")
	testkit.Eventually(t, "ready", func() bool { return p.readiness.check(p) == nil })
	r.Freeze(t)
	if err := p.readiness.check(p); err != nil {
		t.Errorf("not ready while the master is away: %v", err)
	}
	r.Thaw(t)

	connect := func() *client.Conn {
		c, err := client.Dial(t.Context(), addr, client.Options{Timeout: time.Minute})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { c.Close() })
		return c
	}
	increments := func(c *client.Conn, to int64) {
		t.Helper()
		if v, err := c.Do(t.Context(), "INCR", "n"); err != nil || v.Int != to {
			t.Errorf("INCR: %v, %v; want %d", v, err, to)
		}
	}
	old := connect()
	increments(old, 1)
	stop, told := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	go func() { ended <- p.serve(stop) }()
	told()
	testkit.Eventually(t, "not ready", func() bool { return p.readiness.check(p) != nil })
	increments(old, 2)
	increments(connect(), 3)
	p.Close()
	if err := <-ended; err != nil {
		t.Error(err)
	}
}

// While the master is down, a reload may succeed without one, but only if it keeps the group.
func TestOutageBehindRedisSentinelDoesNotExcuseAMistypedGroup(t *testing.T) {
	sentinels := []string{"s:1"}
	known := &redissentinel.State{Chosen: &redissentinel.Report{Master: topology.Node{Addr: "m:1"}}}
	for group, want := range map[string]bool{"g": true, "mistyped": false} {
		p := &Proxy{cfg: &conf.ProxyConfig{Sentinels: sentinels, Group: group}, predecessor: new(predecessor)}
		p.source = discovery.New(p.cfg, nil, slog.New(slog.DiscardHandler), &p.watch)
		p.inheritBackEnd(&reload.Welcome{Reach: new(reload.Reach), Group: discovery.State{Name: "g", Sentinels: sentinels, Redis: known}})
		if got := p.sharesOutage(); got != want {
			t.Errorf("group %s: sharesOutage is %v, want %v", group, got, want)
		}
	}
}

func TestFloatingAddressIsBoundOnce(t *testing.T) {
	for _, c := range []struct {
		bind, floating string
		listeners      int
	}{
		{"192.0.2.1", "", 1}, {"192.0.2.1", "192.0.2.100", 2}, {"0.0.0.0", "192.0.2.100", 1},
		{"::", "192.0.2.100", 2}, {"0.0.0.0", "2001:db8::100", 2}, {"::", "2001:db8::100", 1},
	} {
		if got := withFloating([]conf.BindAddr{{Host: c.bind}}, c.floating); len(got) != c.listeners {
			t.Errorf("%+v: %v", c, got)
		}
	}
}

func TestAdmitsAnyHost(t *testing.T) {
	type config = conf.ProxyConfig
	for name, c := range map[string]struct {
		change func(*config)
		want   bool
	}{
		"every address":       {func(*config) {}, true},
		"protected mode":      {func(c *config) { c.ProtectedMode = true }, false},
		"requirepass":         {func(c *config) { c.RequirePass = "secret" }, false},
		"password":            {func(c *config) { c.Passwords = []string{"secret"} }, false},
		"loopback":            {func(c *config) { c.Bind = []string{"127.0.0.2", "-::1", "localhost"} }, false},
		"floating address":    {func(c *config) { c.Bind, c.FloatingAddress = []string{"127.0.0.1"}, "192.0.2.1" }, true},
		"only a Unix socket":  {func(c *config) { c.Port = 0 }, false},
		"TLS":                 {func(c *config) { c.Port, c.TLS.Port, c.TLS.AuthClients = 0, 6381, "optional" }, true},
		"client certificates": {func(c *config) { c.Port, c.TLS.Port, c.TLS.AuthClients = 0, 6381, "yes" }, false},
	} {
		var cfg config
		cfg.Bind, cfg.Port = []string{"*"}, 6380
		if c.change(&cfg); admitsAnyHost(&cfg) != c.want {
			t.Errorf("%s: want %v", name, c.want)
		}
	}
}

func TestMissingPasswordIsOnlyANotice(t *testing.T) {
	p, _ := startProxy(t, "--master", redistest.Start(t).Addr)
	p.tasks.Go(p.monitor.WatchExposure) // the test's own port stays on loopback
	testkit.Eventually(t, "a healthy proxy has the notice", func() bool {
		cs := p.report.Conditions()
		return cs.Err() == nil && strings.Contains(cs.InfoLines(), "no-password")
	})
}
