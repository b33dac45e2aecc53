package engine

import (
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	dial "holdfast/backend/client"
	"holdfast/backend/netio"
	"holdfast/backend/netio/clustertest"
	"holdfast/backend/netio/freeport"
	"holdfast/backend/netio/redistest"
	"holdfast/backend/netio/selfsigned"
	"holdfast/backend/netio/testkit"
	"holdfast/conf"
)

// emptyLoop moves all that can move from one of two loops to the other.
func emptyLoop(p *Proxy, from int) (moved int) {
	runOnLoops(p, func(l *loop) {
		for c := range l.clients.Values {
			c.transfer.barredUntil = 0
		}
	})
	loops := p.server.Loops()
	return p.transferClients(loops[from], loops[1-from], maxTransferred, true)
}

func TestClientsChangeLoopsUnderLoad(t *testing.T) {
	t.Parallel()
	file, secure := selfsigned.File(t, "proxy"), freeport.Addr(t)
	_, port := hostPort(secure)
	p, addr := startProxy(t, "--master", redistest.Start(t).Addr, "--event-loops", "2",
		"--tls-port", port, "--tls-cert-file", file, "--tls-key-file", file, "--tls-ca-cert-file", file)
	cfg, err := netio.ClientTLS(&conf.TLS{CertFile: file, KeyFile: file, CACertFile: file})
	if err != nil {
		t.Fatal(err)
	}
	const clients, depth = 8, 20
	var stop atomic.Bool
	var load sync.WaitGroup
	defer load.Wait()
	defer stop.Store(true)
	admin := connect(t, addr)
	for i := range clients {
		c, name, user, db, proto := connect(t, addr), "app"+itoa(i), "user"+itoa(i%3), itoa(i%4), itoa(2+i%2)
		if i >= clients/2 {
			c.Close()
			if c.Conn, err = dial.Dial(c.ctx, secure, dial.Options{TLS: cfg}); err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { c.Close() })
		}
		admin.want("OK", "ACL", "SETUSER", user, "on", ">secret", "~*", "+@all")
		c.do("HELLO", proto, "AUTH", user, "secret", "SETNAME", name)
		c.want("OK", "SELECT", db)
		fields := []string{"id=" + c.do("CLIENT", "ID"), "name=" + name, "user=" + user, "db=" + db, "resp=" + proto}
		load.Go(func() {
			for n := 0; !stop.Load() && !t.Failed(); {
				for range depth {
					c.Send("INCR", name)
				}
				for range depth {
					if n++; c.receive() != itoa(n) {
						t.Errorf("%s: reply %d is wrong", name, n)
					}
				}
				c.want("OK", "MULTI")
				c.want("QUEUED", "GET", name)
				c.want("["+itoa(n)+"]", "EXEC")
				info := c.do("CLIENT", "INFO")
				for _, field := range fields {
					if !strings.Contains(info, field) {
						t.Errorf("no %s in %s", field, info)
					}
				}
			}
		})
	}
	testkit.Eventually(t, "the replaced connections are gone", func() bool { return p.clients.Load() == clients+1 })
	load.Go(func() {
		for !stop.Load() && !t.Failed() {
			list, found := admin.do("CLIENT", "LIST"), p.sumLoops(func(l *loop) int { return l.clients.Len() })
			if strings.Count(list, "name=app") != clients || found != clients+1 {
				t.Errorf("the loops have %d clients, and list:\n%s", found, list)
			}
		}
	})
	moved := 0
	testkit.Eventually(t, "the clients have moved many times", func() bool {
		moved += emptyLoop(p, 0) + emptyLoop(p, 1)
		return moved > 30*clients
	})
}

func TestClientsThatKeepTheirLoop(t *testing.T) {
	t.Parallel()
	r := redistest.Start(t)
	p, addr := startProxy(t, "--master", r.Addr, "--event-loops", "2")
	direct, outdated := connect(t, r.Addr), connect(t, addr)
	direct.want("OK", "ACL", "SETUSER", "app", "on", ">old", "~*", "+@all")
	outdated.want("OK", "AUTH", "app", "old")
	direct.want("OK", "ACL", "SETUSER", "app", "resetpass", ">new")
	for _, request := range []string{"SUBSCRIBE news", "WATCH k", "MULTI", "CLIENT TRACKING ON"} {
		connect(t, addr).do(strings.Fields(request)...)
	}
	if moved := emptyLoop(p, 0) + emptyLoop(p, 1); moved > 0 {
		t.Errorf("%d clients have moved", moved)
	}
	outdated.want("OK", "SET", "k", "v")
}

func TestClientsGatherOnTheLoopsInUse(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(8))
	p, addr := startProxy(t, "--master", redistest.Start(t).Addr)
	occupied := func() int { return p.sumLoops(func(l *loop) int { return min(l.clients.Len(), 1) }) }
	for _, loops := range []int{1, 3} {
		p.balancer.wanted.Store(int64(loops))
		for range 4 {
			connect(t, addr).want("OK", "SET", "k", "v")
		}
		if got := occupied(); got != loops {
			t.Errorf("%d loops have clients, want %d", got, loops)
		}
	}
	p.balancer.wanted.Store(1)
	testkit.Eventually(t, "one loop has all clients", func() bool {
		p.balancer.wake <- struct{}{}
		return occupied() == 1
	})
}

func TestClusterClientChangesLoops(t *testing.T) {
	t.Parallel()
	r := newRouting(t, clustertest.Start(t, 2, 0), "--event-loops", "2")
	c := connect(t, r.addr)
	for i := range 3 {
		c.want(itoa(i+1), "INCR", "a")
		c.want(itoa(i+1), "INCR", "b")
		testkit.Eventually(t, "both clients have moved", func() bool {
			emptyLoop(r.proxy, 1-i%2)
			return emptyLoop(r.proxy, i%2) == 2 // newRouting has one too
		})
		c.want("0", "WAIT", "0", "0")
	}
}
