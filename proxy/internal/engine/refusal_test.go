package engine

import (
	"strings"
	"testing"
	"time"

	"holdfast/backend/netio/redistest"
	"holdfast/backend/netio/testkit"
	"holdfast/election/topology"
)

// A plain node that became a replica refuses writes one by one, and goes on answering reads. A
// request after a refused write must not overtake it, nor leave its reply to a later one.
func TestTransactionBehindARefusedWrite(t *testing.T) {
	r := redistest.Start(t)
	p, addr := startProxy(t, "--master", r.Addr)
	direct, c, other := connect(t, r.Addr), connect(t, addr), connect(t, addr)
	c.want("OK", "MSET", "a", "1", "b", "2")
	direct.want("OK", "REPLICAOF", "127.0.0.1", "1")
	for _, request := range []string{"SET k 1", "MULTI", "GET a", "GET b", "EXEC", "GET a", "GET k"} {
		c.Send(strings.Fields(request)...)
	}
	other.Send("GET", "b")
	for _, x := range []*conn{c, other} {
		if err := x.Flush(x.ctx); err != nil {
			t.Fatal(err)
		}
	}
	testkit.Eventually(t, "refused", func() bool { return p.Counts().Refusals > 0 })
	direct.want("OK", "REPLICAOF", "NO", "ONE")
	for _, want := range []string{"OK", "OK", "QUEUED", "QUEUED", "[1 2]", "1", "1"} {
		if got := c.receive(); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
	if got := other.receive(); got != "2" {
		t.Errorf("another client got %q", got)
	}
}

// When a master is made a replica, its blocked clients go on waiting at the next master.
func TestBlockedClientOutlivesItsMastersRole(t *testing.T) {
	r := redistest.Start(t)
	p, addr := startProxy(t, "--master", r.Addr)
	direct, c := connect(t, r.Addr), connect(t, addr)
	c.Send("BLPOP", "queue", "20")
	if err := c.Flush(c.ctx); err != nil {
		t.Fatal(err)
	}
	testkit.Eventually(t, "blocked", func() bool { return strings.Contains(direct.do("INFO", "clients"), "blocked_clients:1") })
	direct.want("OK", "REPLICAOF", "127.0.0.1", "1")
	testkit.Eventually(t, "refused", func() bool { return p.Counts().Refusals > 0 })
	direct.want("OK", "REPLICAOF", "NO", "ONE")
	direct.want("1", "RPUSH", "queue", "x")
	if got := c.receive(); got != "[queue x]" {
		t.Errorf("the blocked client got %q", got)
	}
}

// demotion is a proxy in front of a plain master that becomes a replica for a while.
type demotion struct {
	reloadScene
}

func startDemotion(t *testing.T) *demotion {
	t.Parallel()
	r := redistest.Start(t)
	p, addr := startProxy(t, "--master", r.Addr, "--hold-timeout", "60s")
	return &demotion{reloadScene{t, p, addr, connect(t, r.Addr)}}
}

// refuse sends a pipeline while the server is a replica. It calls meanwhile after the first refusal.
func (d *demotion) refuse(c *conn, requests []string, meanwhile func()) {
	d.direct.want("OK", "REPLICAOF", "127.0.0.1", "1")
	c.post(requests...)
	testkit.Eventually(d.t, "refused", func() bool { return d.p.Counts().Refusals > 0 })
	meanwhile()
	d.direct.want("OK", "REPLICAOF", "NO", "ONE")
}

// No request that a replica executes answers before the refused write ahead of it, or misses that write.
func TestRequestsBehindARefusedWrite(t *testing.T) {
	t.Parallel()
	for requests, replies := range map[string]string{
		"INCR n|SUBSCRIBE a b|UNSUBSCRIBE":                   "1|[subscribe a 1]|[subscribe b 2]|[unsubscribe a 1]|[unsubscribe b 0]",
		"INCR n|PSUBSCRIBE a|PING":                           "1|[psubscribe a 1]|[pong ]",
		"INCR n|SSUBSCRIBE a":                                "1|[ssubscribe a 1]",
		"INCR n|UNSUBSCRIBE|INCR n":                          "1|[unsubscribe nil 0]|2",
		"INCR n|PUNSUBSCRIBE a|SUNSUBSCRIBE a|GET n":         "1|[punsubscribe a 0]|[sunsubscribe a 0]|1",
		"XADD s 2-0 f v|XREAD BLOCK 0 STREAMS s 1-0":         "2-0|[[s [[2-0 [f v]]]]]",
		"XADD s 2-0 f v|XREAD COUNT 2 BLOCK 0 STREAMS s 0-0": "2-0|[[s [[1-0 [f v]] [2-0 [f v]]]]]",
	} {
		t.Run(requests, func(t *testing.T) {
			d := startDemotion(t)
			c := d.client("XADD s 1-0 f v", "CLIENT TRACKING ON") // all requests use the client's own connection
			d.refuse(c, strings.Split(requests, "|"), func() {})
			d.expect(c, strings.Split(replies, "|")...)
		})
	}
}

// A demoted master that is slow to refuse a write does not cost the write its outcome.
func TestLateRefusalOfADemotedMaster(t *testing.T) {
	d, next := startDemotion(t), redistest.Start(t)
	c, old := d.client("SET k v"), d.p.watch.Current().Master
	d.direct.want("OK", "CLIENT", "PAUSE", "60000", "WRITE")
	c.post("INCR n")
	testkit.Eventually(t, "paused", func() bool { return strings.Contains(d.direct.do("INFO", "clients"), "blocked_clients:1") })
	d.direct.want("OK", "REPLICAOF", "127.0.0.1", "1")
	d.p.watch.Replace(&topology.Topology{Phase: topology.Stable, Version: 2, Master: topology.Node{Addr: next.Addr, Up: true}, Replicas: []topology.Node{old}})
	time.Sleep(3 * switchGrace) // the delay under test
	d.direct.want("OK", "CLIENT", "UNPAUSE")
	d.expect(c, "1")
	connect(t, next.Addr).want("1", "GET", "n")
}

// A transaction whose script a demoted master has stopped runs again. One that only imitates this does not.
func TestScriptInATransactionAtADemotedMaster(t *testing.T) {
	d := startDemotion(t)
	c := d.client("SET n 0")
	c.want("OK", "MULTI")
	c.want("QUEUED", "EVAL", `redis.call('incr','n') return {err="READONLY You can't write against a read only replica."}`, "0")
	c.want("[-READONLY You can't write against a read only replica.]", "EXEC")
	before := d.p.Counts().Refusals
	d.direct.want("OK", "REPLICAOF", "127.0.0.1", "1")
	c.post("MULTI", "PUBLISH c m", "EVAL return(redis.call('incr','n')) 0", "EXEC") // sent again, it would publish twice
	c.expectPrefixes("OK", "QUEUED", "QUEUED", "[0 -READONLY ")
	c.post("MULTI", "EVAL return(redis.call('incr','n')) 0", "GET n", "EXEC")
	testkit.Eventually(t, "refused", func() bool { return d.p.Counts().Refusals > before })
	d.p.watch.Replace(&topology.Topology{Phase: topology.Stable, Version: 2, Master: topology.Node{Addr: redistest.Start(t).Addr, Up: true}})
	d.expect(c, "OK", "QUEUED", "QUEUED", "[1 1]")
	d.direct.want("1", "GET", "n")
}
