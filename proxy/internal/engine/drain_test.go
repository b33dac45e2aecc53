package engine

import (
	"context"
	"net"
	"strings"
	"testing"
	"time"

	"holdfast/backend/netio/redistest"
	"holdfast/backend/netio/testkit"
)

// A proxy that is told to stop first answers the requests that it has. It closes idle clients
// and accepts no new ones.
func TestStoppingAnswersWhatIsUnderWay(t *testing.T) {
	r := redistest.Start(t)
	p, addr := startProxy(t, "--master", r.Addr, "--drain-timeout", "60s")
	idle, waiting := connect(t, addr), connect(t, addr)
	idle.want("OK", "SET", "k", "v")
	waiting.want("OK", "SET", "k", "v")
	r.Freeze(t)
	waiting.Send("SET", "k", "w")
	waiting.flush()
	testkit.Eventually(t, "under way", func() bool { return inFlight(p) == 1 })

	stop, told := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	go func() { ended <- p.serve(stop) }()
	told()
	if v, err := idle.Receive(idle.ctx); err == nil {
		t.Errorf("an idle client of a proxy that stops got %v", v)
	}
	testkit.Eventually(t, "closed to new clients", func() bool {
		nc, err := net.DialTimeout("tcp", addr, time.Second)
		if err == nil {
			nc.Close()
		}
		return err != nil
	})
	r.Thaw(t)
	if got := waiting.receive(); got != "OK" {
		t.Errorf("the request that was under way got %q", got)
	}
	if err := <-ended; err != nil {
		t.Error(err)
	}
}

// After drain-timeout a client that still waits does not keep the proxy from stopping.
func TestStoppingEndsWithDrainTimeout(t *testing.T) {
	r := redistest.Start(t)
	p, addr := startProxy(t, "--master", r.Addr, "--drain-timeout", "50ms")
	c := connect(t, addr)
	c.want("OK", "SET", "k", "v")
	r.Freeze(t)
	c.Send("SET", "k", "w")
	c.flush()
	testkit.Eventually(t, "under way", func() bool { return inFlight(p) == 1 })
	stop, told := context.WithCancel(context.Background())
	told()
	if err := p.serve(stop); err != nil {
		t.Error(err)
	}
	if v, err := c.Receive(c.ctx); err == nil {
		t.Errorf("the client got %v", v)
	}
}

// A blocked client is unblocked, and takes no element that comes later. Requests behind the
// blocking one are not executed, as at a Redis that shuts down.
func TestStoppingLetsBlockedClientsGo(t *testing.T) {
	r := redistest.Start(t)
	p, addr := startProxy(t, "--master", r.Addr, "--drain-timeout", "5m")
	direct, first, second, third := connect(t, r.Addr), connect(t, addr), connect(t, addr), connect(t, addr)
	first.Send("BLPOP", "list", "0")
	second.Send("WAIT", "1", "0")
	third.Send("BZPOPMIN", "zset", "0")
	third.Send("SET", "behind", "it")
	for _, c := range []*conn{first, second, third} {
		c.flush()
	}
	testkit.Eventually(t, "blocked", func() bool { return strings.Contains(direct.do("INFO", "clients"), "blocked_clients:3") })
	stop, told := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	go func() { ended <- p.serve(stop) }()
	told()
	for _, c := range []*conn{first, second, third} {
		if v, err := c.Receive(c.ctx); err == nil || v.Err() != nil {
			t.Errorf("a blocked client got %v", v)
		}
	}
	if err := <-ended; err != nil {
		t.Error(err)
	}
	direct.want("1", "RPUSH", "list", "x")
	direct.want("1", "LLEN", "list")
	direct.want("nil", "GET", "behind")
}

// inFlight counts the requests to masters that wait for their replies.
func inFlight(p *Proxy) (count int) {
	for _, l := range p.allLoops() {
		n := make(chan int, 1)
		l.io.Post(func() {
			sum := 0
			for s := range l.pools {
				sum += s.master.fifo.inFlight()
			}
			n <- sum
		})
		count += <-n
	}
	return count
}
