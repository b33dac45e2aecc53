package engine

import (
	"strings"
	"testing"

	"holdfast/backend/netio/redistest"
	"holdfast/backend/netio/testkit"
	"holdfast/conf"
)

func TestConfigSetThatWouldMissTheEndpoint(t *testing.T) {
	t.Parallel()
	_, addr := startProxy(t, "--master", redistest.Start(t).Addr, "--requirepass", "word")
	c := connect(t, addr)
	refused := func(want string, args ...string) {
		t.Helper()
		if got := c.do(args...); !strings.Contains(got, want) {
			t.Errorf("%v: %s", args, got)
		}
	}
	refused("NOAUTH", "CONFIG", "SET", "tls-port", "0")
	c.want("OK", "AUTH", "word")
	names := []string{"RequirePass"}
	for _, d := range conf.Directives(conf.Node) {
		if strings.HasPrefix(d.Name, "tls-") {
			names = append(names, d.Name)
		}
	}
	for _, name := range names {
		refused("not take effect at this endpoint", "CONFIG", "SET", "maxmemory", "1gb", name, "x")
		c.want("OK", "MULTI")
		refused("not take effect at this endpoint", "CONFIG", "SET", name, "x")
		refused("EXECABORT", "EXEC")
	}
	c.want("[maxmemory 0]", "CONFIG", "GET", "maxmemory")
	c.want("OK", "CONFIG", "SET", "masteruser", "port")
}

// CONFIG SET lifts the limit of subscribers, keeps the file's limit for the other class, and survives a reload.
func TestConfigSetLiftsTheOutputLimit(t *testing.T) {
	t.Parallel()
	const name = "client-output-buffer-limit"
	flags := []string{"--master", redistest.Start(t).Addr, "--" + name, "normal 9000000 0 0 pubsub 1000 0 0"}
	p, addr := startProxy(t, flags...)
	c := connect(t, addr)
	c.want("OK", "MULTI")
	c.want("QUEUED", "CONFIG", "SET", name, "pubsub 0 0 0")
	c.want("[OK]", "EXEC")
	if got := c.do("CONFIG", "SET", name, "pubsub 1 1 1", "nosuch", "1"); got[0] != '-' {
		t.Fatalf("an unknown directive: %s", got)
	}
	replace(t, p, addr, flags...)
	for _, proto := range []string{"2", "3"} {
		c.do("HELLO", proto)
		c.want("["+name+" normal 9000000 0 0 slave 268435456 67108864 60 pubsub 0 0 0]", "CONFIG", "GET", "client-output-*")
	}
	subscriber, message := connect(t, addr), strings.Repeat("x", 1<<20)
	subscriber.do("SUBSCRIBE", "c")
	for range 8 {
		c.want("1", "PUBLISH", "c", message)
	}
	for i := range 8 {
		if got := subscriber.receive(); len(got) < len(message) {
			t.Fatalf("message %d: %.80s", i, got)
		}
	}
}

func TestInfoCountsTheClientsOfTheProxy(t *testing.T) {
	t.Parallel()
	r := redistest.Start(t)
	flags := []string{"--master", r.Addr, "--maxclients", "6", "--event-loops", "2"}
	p, addr := startProxy(t, flags...)
	c := connect(t, addr)
	c.want("PONG", "PING")
	shows := func(fields string) {
		t.Helper()
		for field := range strings.FieldsSeq(fields) {
			testkit.Eventually(t, "INFO shows "+field, func() bool { return strings.Contains(c.do("INFO"), "\n"+field+"\r") })
		}
	}
	for _, at := range []string{r.Addr, addr} {
		connectMany(t, at, 2, "BLPOP jobs 0")
		connectMany(t, at, 3, "CLIENT TRACKING ON")
	}
	shows("connected_clients:6 maxclients:6 blocked_clients:2 tracking_clients:3")
	if got := len(p.allLoops()); got != 2 {
		t.Errorf("%d loops serve the clients", got)
	}
	connect(t, addr).closed()
	replace(t, p, addr, flags...)
	shows("connected_clients:6 rejected_connections:1 total_connections_received:6")
	c.want("OK", "CONFIG", "RESETSTAT")
	shows("rejected_connections:0")
	c.do("MULTI")
	c.do("INFO", "clients")
	if got := c.do("EXEC"); !strings.Contains(got, "connected_clients:6\r") {
		t.Errorf("inside a transaction: %s", got)
	}
}
