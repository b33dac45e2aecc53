package engine

import (
	"strings"
	"sync"
	"testing"
	"time"

	"holdfast/backend/netio/testkit"
	"holdfast/backend/protocol"
	"holdfast/election/topology"
	"holdfast/proxy/internal/contact"
)

// sideBySide runs subtests at the same time, however few processors there are: they only wait for a proof to end.
func sideBySide(t *testing.T, tests map[string]func(*testing.T)) {
	var all sync.WaitGroup
	for name, test := range tests {
		all.Go(func() { t.Run(name, test) })
	}
	all.Wait()
}

// loseSentinel returns a group whose proxy has lost its sentinel, and a client. With cutOff the master confirms nothing.
func loseSentinel(t *testing.T, cutOff bool, flags ...string) (*group, *conn) {
	g := &group{a: startNode(t, "run-a", "master"), b: startNode(t, "run-b", "replica"), s: startSentinel(t)}
	for _, n := range []*fakeNode{g.a, g.b} {
		n.set(func() { n.capa, n.data["k"], n.unproven = protocol.CapFresh, "old", cutOff })
	}
	g.s.say(1, topology.Stable, g.a, g.b)
	g.p, g.addr = startProxy(t, append([]string{"--sentinels", g.s.addr, "--group", "g", "--event-loops", "1", "--consistency", "fresh"}, flags...)...)
	c := connect(t, g.addr)
	testkit.Eventually(t, "the proxy serves", func() bool { return c.do("GET", "k") == "old" }) // hold-timeout may be short
	g.s.stop()
	return g, c
}

func (g *group) awaitCutOff(t *testing.T) {
	testkit.Eventually(t, "the balancer's check fails", func() bool {
		c := connect(t, g.addr)
		defer c.Close()
		return strings.HasPrefix(c.do("QUIT"), "-UNAVAILABLE the proxy is cut off")
	})
}

func TestCutOffProxyAnswersNoRead(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	tests := map[string]func(*testing.T){}
	for _, policy := range []string{"master", "prefer-replica", "replica", "nearest"} {
		tests[policy] = func(t *testing.T) {
			g, idle := loseSentinel(t, true, "--read-policy", policy, "--hold-timeout", "200ms")
			g.awaitCutOff(t)
			for _, request := range []string{"HGETALL k", "GET k", "GET missing", "SCAN 0", "DBSIZE", "EVAL_RO x 0", "EVAL x 0", "SETNX k v", "BLPOP k 1"} {
				if got := idle.do(strings.Fields(request)...); !strings.HasPrefix(got, "-UNAVAILABLE ") || !strings.Contains(got, "cut off") {
					t.Errorf("%s: %s", request, got)
				}
			}
			idle.do("MULTI")
			idle.do("GET", "k")
			if got := idle.do("EXEC"); !strings.Contains(got, "cut off") {
				t.Errorf("EXEC: %s", got)
			}
			idle.want("OK", "QUIT") // an application's QUIT is no check
		}
	}
	tests["a blocked read times out"] = func(t *testing.T) {
		g, c := loseSentinel(t, true, "--hold-timeout", "200ms")
		g.a.set(func() { g.a.timeout = make(chan struct{}) })
		c.sendNow("BLPOP", "missing", "5")
		g.awaitCutOff(t)
		close(g.a.timeout)
		if got := c.receive(); !strings.HasPrefix(got, "-UNAVAILABLE ") {
			t.Errorf("BLPOP: %s", got)
		}
	}
	for _, denial := range []string{"NOAUTH", "WRONGPASS", "NOPERM"} {
		tests[denial+" is no proof"] = func(t *testing.T) {
			g, _ := loseSentinel(t, true)
			g.a.set(func() { g.a.denial = denial + " for the proxy" })
			g.awaitCutOff(t)
		}
	}
	tests["the holders return"] = func(t *testing.T) {
		g, c := loseSentinel(t, true, "--hold-timeout", "1m")
		g.awaitCutOff(t)
		c.sendNow("GET", "k")
		testkit.Eventually(t, "the read is held", func() bool { return g.p.hold.commands.Load() > 0 })
		g.a.set(func() { g.a.data["k"], g.a.unproven = "new", false })
		if got := c.receive(); got != "new" {
			t.Errorf("GET: %s", got)
		}
		connect(t, g.addr).want("OK", "QUIT")
	}
	tests["the master confirms"] = func(t *testing.T) {
		g, c := loseSentinel(t, false, "--read-policy", "master", "--hold-timeout", "1m")
		testkit.Eventually(t, "the sentinel's proof has ended", func() bool { return g.a.confirmations.Load() >= 3 })
		c.want("old", "GET", "k")
	}
	for _, request := range []string{"GET k", "SET k v", "SUBSCRIBE news", "WATCH k"} {
		tests[request+" after a pause"] = func(t *testing.T) {
			g, c := loseSentinel(t, false, "--hold-timeout", "1m")
			resumed := g.p.source.Contact.NoteRunning(time.Now().Add(time.Second)) // no earlier proof counts
			if got := c.do(strings.Fields(request)...); strings.HasPrefix(got, "-") || !time.Now().After(resumed) {
				t.Errorf("got %q, %v after the pause", got, time.Since(resumed))
			}
		}
	}
	tests["replaced during a pause"] = func(t *testing.T) {
		g, c := loseSentinel(t, true, "--read-policy", "master", "--hold-timeout", "1m")
		g.p.source.Contact.NoteRunning(time.Now().Add(contact.Limit))
		c.sendNow("GET", "k")
		g.awaitCutOff(t)
		g.a.set(func() { g.a.data["k"], g.a.unproven = "new", false })
		if got := c.receive(); got != "new" {
			t.Errorf("GET: %s", got)
		}
	}
	tests["session reads continue"] = func(t *testing.T) {
		g, c := loseSentinel(t, true, "--consistency", "session")
		for lost := time.Now(); time.Since(lost) < contact.Limit+contact.Overdue; time.Sleep(100 * time.Millisecond) {
			c.want("old", "GET", "k")
		}
		connect(t, g.addr).want("OK", "QUIT")
	}
	sideBySide(t, tests)
}
