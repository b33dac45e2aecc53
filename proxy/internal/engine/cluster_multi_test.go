package engine

import (
	"strings"
	"testing"

	"holdfast/backend/netio/clustertest"
	"holdfast/backend/netio/redistest"
	"holdfast/backend/netio/testkit"
)

// wantPipeline sends the requests of lines of the form "request => reply" in one write, and checks the
// replies. # stands for tag.
func (c *conn) wantPipeline(tag string, lines ...string) {
	c.t.Helper()
	var requests, replies []string
	for _, line := range lines {
		request, reply, _ := strings.Cut(strings.ReplaceAll(line, "#", tag), " => ")
		requests, replies = append(requests, request), append(replies, reply)
	}
	sendTagged(c, tag, requests...)
	wantInOrder(c, replies...)
}

func TestClusterTransactions(t *testing.T) {
	t.Parallel()
	nodes := clustertest.Start(t, 2, 0)
	nodes.Each("ACL", "SETUSER", "limited", "on", "nopass", "~*", "+@all", "-append")
	nodes.Each("ACL", "SETUSER", "blind", "on", "nopass", "~*", "+@all", "-exists")
	begin := func(t *testing.T, user string) (*routing, *conn, string) {
		r := newRouting(t, nodes)
		r.freezeLayout()
		c := connect(t, r.addr)
		c.want("OK", "AUTH", user, "any")
		return r, c, r.tag(t, r.a)
	}

	for _, user := range []string{"default", "limited", "blind"} {
		t.Run("one slot as "+user, func(t *testing.T) {
			r, c, a := begin(t, user)
			b := r.tag(t, r.b)
			for tag, other := range map[string]string{a: b, b: a} {
				c.wantPipeline(tag,
					"INCR #n => 1", "MULTI => OK", "PING => QUEUED", "INCR #n => QUEUED", "CLIENT SETNAME x => QUEUED", "SELECT 0 => QUEUED",
					"EXEC => [PONG 2 OK OK]", "CLIENT GETNAME => x",
					"MULTI => OK", "ECHO e => QUEUED", "EXEC => [e]",
					"MULTI => OK", "CONFIG GET cluster-enabled => QUEUED", "INCR #m => QUEUED", "EXEC => [[cluster-enabled no] 1]",
					"MULTI => OK", "INCR #n => QUEUED", "GET "+other+" => -CROSSSLOT", "MGET # "+other+" => -"+string(errCrossSlotTransaction[1:90]),
					"FLUSHALL => -ERR", "WAIT 0 0 => -ERR", "EXEC => -EXECABORT",
					"WATCH #w => OK", "WATCH "+other+" => -CROSSSLOT", "MULTI => OK", "INCR #n => QUEUED", "EXEC => nil",
					"WATCH #w => OK", "WATCH #v => OK", "GET "+other+" => nil", "BLPOP "+other+" 0.001 => nil",
					"MULTI => OK", "INCR #n => QUEUED", "CLIENT GETNAME => QUEUED", "EXEC => [3 x]",
					"WATCH #w => OK", "SET #w 1 => OK", "MULTI => OK", "INCR #n => QUEUED", "EXEC => nil",
					"WATCH #w => OK", "MULTI => OK", "EXEC => []",
					"WATCH #w => OK", "GET #n => 3", "UNWATCH => OK", "MULTI => OK", "GET "+other+" => QUEUED", "EXEC => [nil]")
			}
			r.wantNoDedicatedInUse(t)
			c.postWithDependents("MULTI,SELECT 1,EXEC")
			c.wantClosedAfter("-ERR", "SELECT in a transaction")
		})
	}

	for _, user := range []string{"default", "limited"} {
		t.Run("redirects as "+user, func(t *testing.T) {
			r, c, tag := begin(t, user)
			c.want("1", "INCR", tag+"old")
			move := r.BeginMove(r.Slot(tag), r.b)
			c.wantPipeline(tag,
				"MULTI => OK", "INCR #new => QUEUED", "EXEC => [1]",
				"WATCH #new => OK", "MULTI => OK", "INCR #new => QUEUED", "EXEC => [2]",
				"WATCH #new => OK", "INCR #new => 3", "MULTI => OK", "INCR #new => QUEUED", "EXEC => nil",
				"WATCH #new => OK", "MULTI => OK", "INCR #old => QUEUED", "EXEC => nil",
				"WATCH #old => OK", "WATCH #new => OK", "MULTI => OK", "INCR #old => QUEUED", "EXEC => nil",
				"MULTI => OK", "INCR #old => QUEUED", "INCR #new => QUEUED")
			sendTagged(c, tag, "EXEC")
			r.awaitRetries(t)
			move.Finish()
			wantInOrder(c, "[2 4]")
			c.wantPipeline(tag, "WATCH #old => OK", "MULTI => OK", "INCR #new => QUEUED", "EXEC => [5]")
			r.wantNoDedicatedInUse(t)
		})
	}

	for _, user := range []string{"default", "limited", "blind"} {
		t.Run("a watched key is created on another shard as "+user, func(t *testing.T) {
			r, c, tag := begin(t, user)
			c.wantPipeline(tag, "INCR #old => 1", "WATCH #absent => OK")
			move := r.BeginMove(r.Slot(tag), r.b)
			r.b.Do("ASKING")
			r.b.Do("SET", tag+"absent", "v")
			c.wantPipeline(tag, "MULTI => OK", "INCR #old => QUEUED", "EXEC => nil", "GET #old => 1")
			move.Finish()
		})
	}

	t.Run("reload", func(t *testing.T) {
		r := newRouting(t, nodes, "--drain-timeout", "60s")
		watcher, queuer, waiter, a, b := connect(t, r.addr), connect(t, r.addr), connect(t, r.addr), r.tag(t, r.a), r.tag(t, r.b)
		watcher.wantPipeline(a, "EVAL "+incrScript+" 1 # => 1", "WATCH #w => OK")
		pinned := connect(t, r.addr)
		pinned.wantPipeline(a, "WATCH #w => OK")
		queuer.wantPipeline(b, "MULTI => OK", "EVALSHA "+incrDigest+" 1 # => QUEUED")
		id := waiter.do("CLIENT", "ID")
		waiter.want("1", "INCR", b+"w")
		sendTagged(waiter, "", "WAIT 1 0")
		awaitBlockedAt(t, r.b, 1)
		replace(t, r.proxy, r.addr, "--cluster", nodes.Seeds())
		pinned.wantPipeline(a, "WATCH "+b+" => -CROSSSLOT")
		watcher.wantPipeline(a, "MULTI => OK", "INCR # => QUEUED", "EXEC => [2]")
		queuer.want("[1]", "EXEC")
		awaitReplyWith(queuer, "1", "CLIENT", "UNBLOCK", id)
		wantInOrder(waiter, "0")
	})

	t.Run("scripts reach every shard", func(t *testing.T) {
		r, c, tag := begin(t, "default")
		call := "EVALSHA " + incrDigest + " 1 #"
		c.wantPipeline(tag, "SCRIPT FLUSH => OK", call+" => -NOSCRIPT", "EVAL "+incrScript+" 1 "+r.tag(t, r.b)+" => 1", call+" => 1", "INCR # => 2")
		nodes.Each("SCRIPT", "FLUSH")
		c.wantPipeline(tag, call+" => 3")
		move := r.BeginMove(r.Slot(tag), r.b)
		c.wantPipeline(tag, "WATCH #new => OK", "MULTI => OK", call+"new => QUEUED", "EXEC => [1]", call+"new => 2")
		move.Finish()
		forger := c.do("SCRIPT", "LOAD", "redis.call('incr', KEYS[1]) return {err='NOSCRIPT No matching script. Please use EVAL.'}")
		c.wantPipeline(tag, "EVALSHA "+forger+" 1 # => -NOSCRIPT", "GET # => 4", "SCRIPT FLUSH => OK", call+" => -NOSCRIPT")
	})
}

// MSETEX reaches the slot's owner when the proxy's layout is out of date, also on servers that do not
// redirect it.
func TestMsetexFollowsItsSlot(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	for _, program := range redistest.Newer(t) {
		nodes := clustertest.StartProgram(t, program, 2, 0)
		if nodes.Nodes[0].Do("COMMAND", "INFO", "msetex").Elems[0].Null {
			continue
		}
		r := newRouting(t, nodes)
		r.freezeLayout()
		c, tag := connect(t, r.addr), r.tag(t, r.a)
		c.wantPipeline(tag, "SET #k old => OK", "MSETEX 1 #k v NX => 0", "MSETEX 1 #k v LATER => -ERR syntax error")
		move := r.BeginMove(r.Slot(tag), r.b)
		move.Keys(tag + "k")
		c.wantPipeline(tag, "MSETEX 1 #k moving => 1", "GET #k => moving")
		move.Finish()
		c.wantPipeline(tag, "MSETEX 2 #k moved #l 1 EX 100 => 1", "GET #k => moved",
			"MULTI => OK", "PING => QUEUED", "MSETEX 1 #k last => QUEUED", "CLIENT GETNAME => QUEUED", "EXEC => [PONG 1 nil]", "GET #k => last",
			"WATCH #l => OK", "MULTI => OK", "MSETEX 1 #k watched => QUEUED", "EXEC => [1]", "DBSIZE => 2")
	}
}

func (r *routing) wantNoDedicatedInUse(t *testing.T) {
	t.Helper()
	testkit.Eventually(t, "all dedicated connections are released", func() bool {
		return r.proxy.sumLoops(func(l *loop) (n int) {
			for pool := range l.pools {
				n += len(pool.dedicated) - len(pool.idle)
			}
			return n
		}) == 0
	})
}
