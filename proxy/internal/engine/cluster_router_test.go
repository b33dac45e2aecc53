package engine

import (
	"fmt"
	"strconv"
	"strings"
	"testing"
	"unsafe"

	"holdfast/backend/netio/clustertest"
	"holdfast/backend/netio/testkit"
)

// routing is a proxy in front of a real cluster whose masters are a and b.
type routing struct {
	*clustertest.Cluster
	a, b  *clustertest.Node
	proxy *Proxy
	addr  string
}

func newRouting(t *testing.T, nodes *clustertest.Cluster, flags ...string) *routing {
	masters := nodes.Masters()
	r := &routing{Cluster: nodes, a: masters[0], b: masters[1]}
	r.proxy, r.addr = startProxy(t, append([]string{"--cluster", nodes.Seeds(), "--event-loops", "1"}, flags...)...)
	c := connect(t, r.addr)
	for _, m := range masters {
		c.want("nil", "GET", r.Key(m, "absent"))
	}
	return r
}

// tag returns a hash tag that belongs to the master m, and is different for each test.
func (r *routing) tag(t *testing.T, m *clustertest.Node) string {
	return "{" + r.Key(m, t.Name()) + "}"
}

// freezeLayout makes the event loop ignore new layouts, so that it learns of a move only by redirects.
func (r *routing) freezeLayout() {
	r.proxy.sumLoops(func(l *loop) int {
		frozen := *l.cluster.layout
		frozen.Version += 1 << 32
		l.cluster.install(&frozen)
		return 0
	})
}

// await waits until the routers of all clients add up to at least n by the given measure.
func (r *routing) await(t *testing.T, what string, n int, measure func(*router) int) {
	t.Helper()
	testkit.Eventually(t, what, func() bool {
		return n <= r.proxy.sumLoops(func(l *loop) (sum int) {
			for c := range l.clients.Values {
				sum += measure(c.router)
			}
			return sum
		})
	})
}

func (r *routing) awaitRetries(t *testing.T) {
	t.Helper()
	r.await(t, "a request is refused repeatedly", 1, func(r *router) int {
		for p := range r.ring.all {
			if p.refused != nil && p.refused.backoff == lastPause {
				return 1
			}
		}
		return 0
	})
}

// sendTagged sends requests in one write. Their arguments are separated by spaces, and # stands for tag.
func sendTagged(c *conn, tag string, requests ...string) {
	c.t.Helper()
	for _, request := range requests {
		c.Send(strings.Fields(strings.ReplaceAll(request, "#", tag))...)
	}
	if err := c.Flush(c.ctx); err != nil {
		c.t.Fatal(err)
	}
}

// wantInOrder checks the next replies. Of an error, only the beginning is compared.
func wantInOrder(c *conn, replies ...string) {
	c.t.Helper()
	for i, want := range replies {
		if got := c.receive(); got != want && !(want[0] == '-' && strings.HasPrefix(got, want)) {
			c.t.Fatalf("reply %d: got %.300q, want %.300q", i+1, got, want)
		}
	}
}

func TestFIFOEntryStaysSmall(t *testing.T) {
	if size := unsafe.Sizeof(entry{}); size > 64 {
		t.Errorf("an entry takes %d bytes, and every request copies one", size)
	}
}

func TestClusterRouting(t *testing.T) {
	t.Parallel()
	nodes := clustertest.Start(t, 2, 0)

	t.Run("replies keep the order of the requests", func(t *testing.T) {
		r := newRouting(t, nodes)
		c := connect(t, r.addr)
		var want []string
		for i := range 1500 {
			key, value := fmt.Sprint("order", i), strconv.Itoa(i)
			if i%100 == 0 {
				value += strings.Repeat("x", i*200)
			}
			c.Send("SET", key, value)
			c.Send("ECHO", key)
			c.Send("GET", key)
			c.Tell("CLIENT", "REPLY", "SKIP")
			c.Tell("DEL", key)
			want = append(want, "OK", key, value)
		}
		c.Send("RENAME", "a", "b")
		c.Send("GET")
		c.Send("GET", "order1499")
		wantInOrder(c, append(want, "-CROSSSLOT Keys in request don't hash to the same slot: give all keys of RENAME the same hash tag", "-ERR wrong number", "nil")...)
	})

	t.Run("early replies count toward the output limit", func(t *testing.T) {
		r := newRouting(t, nodes, "--client-output-buffer-limit", "normal 100kb 0 0")
		c, slow, fast := connect(t, r.addr), r.tag(t, r.a), r.tag(t, r.b)
		c.want("OK", "SET", fast, strings.Repeat("x", 40<<10))
		r.a.Freeze()
		defer r.a.Thaw()
		sendTagged(c, fast, "GET "+slow, "GET #", "GET #", "GET #")
		testkit.Eventually(t, "the client is closed", func() bool { return r.proxy.counters.outputLimit.Load() == 1 })
	})

	t.Run("ASK and MOVED are followed in order", func(t *testing.T) {
		r := newRouting(t, nodes)
		r.freezeLayout()
		c, tag := connect(t, r.addr), r.tag(t, r.a)
		c.want("1", "INCR", tag+"old")
		move := r.BeginMove(r.Slot(tag), r.b)
		const script = "EVAL return(redis.call('incr',KEYS[1])) 1 #new"
		large := strings.Repeat("x", 3*readSize)
		sendTagged(c, tag, "INCR #new", "INCR #old", script, script, "PING", "GET #new", "SET #large "+large, "GET #large")
		wantInOrder(c, "1", "2", "2", "3", "PONG", "3", "OK", large)
		move.Finish()
		sendTagged(c, tag, "INCR #new", script, "INCR #old")
		wantInOrder(c, "4", "5", "3")
	})

	t.Run("a refused write does not overwrite a later one", func(t *testing.T) {
		r := newRouting(t, nodes)
		r.freezeLayout()
		c, tag := connect(t, r.addr), r.tag(t, r.a)
		c.want("OK", "SET", tag+"b", "0")
		move := r.BeginMove(r.Slot(tag), r.b)
		sendTagged(c, tag, "MSET #a 1 #b 1", "SET #b 2")
		wantInOrder(c, "-NOTAPPLIED MSET", "OK")
		move.Finish()
		c.want("[nil 2]", "MGET", tag+"a", tag+"b")
	})

	t.Run("requests behind a refused write see it", func(t *testing.T) {
		r := newRouting(t, nodes)
		r.freezeLayout()
		c, tag := connect(t, r.addr), r.tag(t, r.a)
		c.want("OK", "SET", tag+"b", "0")
		move := r.BeginMove(r.Slot(tag), r.b)
		sendTagged(c, tag, "MSET #a 1 #b 1", "GET #b", "EVAL return(redis.call('incr',KEYS[1])) 2 #a #b")
		r.awaitRetries(t)
		move.Finish()
		wantInOrder(c, "OK", "1", "2")
	})

	t.Run("nothing overtakes in a slot that is known to move", func(t *testing.T) {
		tag := "{" + nodes.Key(nodes.Nodes[0], t.Name()) + "}"
		nodes.Nodes[0].Do("SET", tag+"b", "0")
		move := nodes.BeginMove(nodes.Slot(tag), nodes.Nodes[1])
		r, slot := newRouting(t, nodes), nodes.Slot(tag)
		r.await(t, "the move is known", 1, func(router *router) int {
			if router.view.isMoving(slot) {
				return 1
			}
			return 0
		})
		c := connect(t, r.addr)
		sendTagged(c, tag, "MSET #a 1 #b 1", "SET #b 2", "MGET #a #b")
		r.awaitRetries(t)
		move.Finish()
		wantInOrder(c, "OK", "OK", "[1 2]")
	})

	t.Run("a stuck migration ends in hold-timeout for a whole pipeline", func(t *testing.T) {
		tag := "{" + nodes.Key(nodes.Nodes[0], t.Name()) + "}"
		nodes.Nodes[0].Do("SET", tag+"b", "0")
		defer nodes.BeginMove(nodes.Slot(tag), nodes.Nodes[1]).Finish()
		_, addr := startProxy(t, "--cluster", nodes.Seeds(), "--hold-timeout", "500ms")
		c := connect(t, addr)
		testkit.Eventually(t, "the proxy serves", func() bool { return c.do("GET", tag+"b") == "0" })
		const requests = 400 // if each were held in its turn, the connection's deadline would pass
		for range requests {
			c.Send("RENAME", tag+"b", tag+"a")
		}
		for range requests {
			wantInOrder(c, "-UNAVAILABLE")
		}
	})

	t.Run("a script's own error is not a redirect", func(t *testing.T) {
		r := newRouting(t, nodes)
		c, key := connect(t, r.addr), r.tag(t, r.a)
		target := fmt.Sprint(r.Slot(key), " ", r.b.Addr)
		for i, text := range []string{"MOVED " + target, "ASK " + target, "MOVED 0 " + r.b.Addr, "TRYAGAIN x", "CLUSTERDOWN x", "LOADING x", "READONLY x"} {
			c.Send("EVAL", "redis.call('incr', KEYS[1]) return {err=ARGV[1]}", "1", key, text)
			c.Send("INCR", key)
			wantInOrder(c, "-"+text, strconv.Itoa(2*i+2))
		}
	})

	t.Run("a user without ASKING is told so", func(t *testing.T) {
		r := newRouting(t, nodes)
		r.Each("ACL", "SETUSER", "app", "on", ">pw", "~*", "+@read", "+@write")
		c, key := connect(t, r.addr), r.tag(t, r.a)
		c.want("OK", "AUTH", "app", "pw")
		defer r.BeginMove(r.Slot(key), r.b).Finish()
		if got := c.do("SET", key, "1"); !strings.Contains(got, "+asking") {
			t.Errorf("got %q", got)
		}
	})
}

func TestClusterHoldsRequestsPerShard(t *testing.T) {
	t.Parallel()
	r := newRouting(t, clustertest.Start(t, 2, 1), "--hold-max-commands", "100", "--hold-timeout", "1m")
	c, lost, other, successor := connect(t, r.addr), r.tag(t, r.a), r.tag(t, r.b), r.ReplicaOf(r.a)
	c.want("nil", "GET", lost)

	r.a.Freeze()
	sendTagged(c, lost, "INCR #sent", "INCR "+other, "GET #absent")
	r.await(t, "the other shard has answered", 1, (*router).unsent)
	r.a.Kill()
	wantInOrder(c, "-UNKNOWN outcome of INCR", "1")

	leaver := connect(t, r.addr)
	sendTagged(leaver, lost, "INCR #dropped")
	r.await(t, "both clients' requests are held", 2, func(r *router) int { return r.queued })
	leaver.Close()
	testkit.Eventually(t, "the request is dropped", func() bool { return r.proxy.hold.commands.Load() == 1 })

	want := []string{"nil"}
	for i := range 300 {
		sendTagged(c, lost, "INCR #held")
		want = append(want, strconv.Itoa(i+1))
	}
	r.await(t, "the shard's share is used up", 1, func(r *router) int { return int(r.client.overflowSince) })
	if held := r.proxy.hold.commands.Load(); held != 50 {
		t.Errorf("one shard holds %d of 100 requests", held)
	}
	connect(t, r.addr).want("2", "INCR", other)

	r.Promote(successor)
	wantInOrder(c, want...)
	c.want("0", "EXISTS", lost+"sent", lost+"dropped")
}
