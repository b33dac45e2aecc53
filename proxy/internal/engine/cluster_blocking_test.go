package engine

import (
	"fmt"
	"strings"
	"testing"

	"holdfast/backend/netio/clustertest"
	"holdfast/backend/netio/testkit"
)

func awaitBlockedAt(t *testing.T, n *clustertest.Node, clients int) {
	t.Helper()
	testkit.Eventually(t, fmt.Sprint(clients, " clients are blocked at ", n.Addr), func() bool {
		return strings.Contains(n.Do("INFO", "clients").Text, fmt.Sprintf("\nblocked_clients:%d\r", clients))
	})
}

func TestClusterBlockingCommands(t *testing.T) {
	t.Parallel()
	nodes := clustertest.Start(t, 2, 0)

	t.Run("they follow their slot", func(t *testing.T) {
		r := newRouting(t, nodes)
		c, tag := connect(t, r.addr), r.tag(t, r.a)
		c.wantPipeline(tag, "XADD #s 1-0 f v => 1-0", "XGROUP CREATE #s g $ => OK", "BLPOP a b 0 => -CROSSSLOT", "BLPOP # x => -ERR timeout")
		blocked := map[*conn]string{}
		for request, reply := range map[string]string{
			"BLPOP #l1 #l2 0":                           "[#l2 x]",
			"BLMOVE #from #to LEFT LEFT 1000":           "y",
			"BZPOPMIN #z 0":                             "[#z m 1]",
			"XREAD BLOCK 0 STREAMS #s $":                "[[#s [[2-0 [f v]]]]]",
			"XREADGROUP GROUP g c BLOCK 0 STREAMS #s >": "[[#s [[2-0 [f v]]]]]",
		} {
			b := connect(t, r.addr)
			sendTagged(b, tag, request, "PING")
			blocked[b] = strings.ReplaceAll(reply, "#", tag)
		}
		awaitBlockedAt(t, r.a, len(blocked))
		move := r.BeginMove(r.Slot(tag), r.b)
		move.Keys(tag + "s")
		c.wantPipeline(tag, "XADD #s 2-0 f v => 2-0", "RPUSH #l2 x => 1")
		move.Finish()
		c.wantPipeline(tag, "RPUSH #from y => 1", "ZADD #z 1 m => 1")
		for b, reply := range blocked {
			wantInOrder(b, reply, "PONG")
		}
		r.wantNoDedicatedInUse(t)
	})

	t.Run("a move that does not end", func(t *testing.T) {
		r := newRouting(t, nodes)
		c, blocked, tag := connect(t, r.addr), connect(t, r.addr), r.tag(t, r.a)
		sendTagged(blocked, tag, "BLPOP # 0")
		awaitBlockedAt(t, r.a, 1)
		defer r.BeginMove(r.Slot(tag), r.b).Finish()
		c.want("1", "RPUSH", tag, "x")
		wantInOrder(blocked, "["+tag+" x]")

		sendTagged(blocked, tag, "BLPOP # 0")
		awaitBlockedAt(t, r.b, 1)
		blocked.Close()
		awaitBlockedAt(t, r.b, 0)

		c.wantPipeline(tag, "BLPOP #1 #2 0.1 => nil", "BLMOVE #1 #2 LEFT LEFT 0.001 => nil", "XREAD BLOCK 60 STREAMS #1 #2 0 0 => nil")

		nodes.Each("ACL", "SETUSER", "settled", "on", "nopass", "~*", "+@all", "-asking")
		c.wantPipeline(tag, "AUTH settled any => OK", "BLPOP # 0 => -NOPERM the key is moving", "WATCH # => -NOPERM the key is moving")
		r.wantNoDedicatedInUse(t)

		_, impatient := startProxy(t, "--cluster", nodes.Seeds(), "--hold-timeout", "200ms")
		awaitReplyWith(connect(t, impatient), "-UNAVAILABLE", "BLPOP", tag+"1", tag+"2", "0")
	})

	t.Run("their shard is removed", func(t *testing.T) {
		r := newRouting(t, nodes)
		c, tag, leaving := connect(t, r.addr), r.tag(t, r.a), r.AddMaster()
		r.BeginMove(r.Slot(tag), leaving).Finish()
		one, several, watcher := connect(t, r.addr), connect(t, r.addr), connect(t, r.addr)
		watcher.want("OK", "WATCH", tag)
		sendTagged(one, tag, "BLPOP #1 0")
		sendTagged(several, tag, "BLPOP #2 #3 1000")
		awaitBlockedAt(t, leaving, 2)
		r.BeginMove(r.Slot(tag), r.a).Finish()
		awaitBlockedAt(t, r.a, 2) // Remove kills the node, which would leave the outcome of a pop there unknown
		r.Remove(leaving)
		c.wantPipeline(tag, "RPUSH #1 x => 1", "RPUSH #3 y => 1")
		wantInOrder(one, "["+tag+"1 x]")
		wantInOrder(several, "["+tag+"3 y]")
		watcher.wantPipeline(tag, "MULTI => OK", "INCR # => QUEUED", "EXEC => nil")
		r.wantNoDedicatedInUse(t)
	})
}

func TestClusterWaitAndFailover(t *testing.T) {
	t.Parallel()
	r := newRouting(t, clustertest.Start(t, 2, 1))
	r.Each("ACL", "SETUSER", "limited", "on", "nopass", "~*", "+@all", "-function")
	a, b, replica := r.tag(t, r.a), r.tag(t, r.b), r.ReplicaOf(r.b)
	c, other, waiting, watcher, reader := connect(t, r.addr), connect(t, r.addr), connect(t, r.addr), connect(t, r.addr), connect(t, r.addr)
	c.wantPipeline(b, "WAIT x 0 => -ERR", "INCR "+a+" => 1", "EVAL "+incrScript+" 1 # => 1", "WAIT 1 0 => 1")

	replica.Freeze()
	for _, write := range [][]string{
		{"RPUSH #l x => 1", "SET " + a + " 1 => OK"},
		{"BLPOP #l 0 => [#l x]"},
		{"WATCH #w => OK", "MULTI => OK", "INCR #w => QUEUED", "EXEC => [1]"},
		{"AUTH limited any => OK", "INCR #w => 2"},
	} {
		connect(t, r.addr).wantPipeline(b, append(write, "WAIT 1 20 => 0")...)
	}
	other.wantPipeline(a, "AUTH limited any => OK", "INCR # => 2", "WAIT 1 0 => 1")
	r.Each("ACL", "SETUSER", "app", "on", "nopass", "~*", "+@read", "+@write", "+@connection", "-@scripting")
	app := connect(t, r.addr)
	app.wantPipeline(b, "AUTH app any => OK", "SET #app v => OK", "WAIT 1 20 => 0")
	r.b.Do("CONFIG", "SET", "maxmemory", "1")
	app.wantPipeline(b, "SET #app v => -OOM", "DEL #app => 1", "WAIT 1 20 => 0")
	replica.Thaw()
	app.wantPipeline(b, "WAIT 1 0 => 1", "KEYS __holdfast__* => []")
	r.b.Do("CONFIG", "SET", "maxmemory", "0")
	app.wantPipeline(b, "SET #app v => OK", "WAIT 1 0 => 1")

	c.want("OK", "SET", b+"unconfirmed", "v")
	waiting.want("OK", "SET", b+"unconfirmed", "v")
	watcher.want("OK", "WATCH", b)
	sendTagged(waiting, b, "WAIT 2 0")
	sendTagged(reader, b, "XREAD BLOCK 0 STREAMS #s $")
	awaitBlockedAt(t, r.b, 2)
	r.b.Kill()
	r.Promote(replica)
	wantInOrder(waiting, "0")
	c.want("1", "GET", b)
	c.wantPipeline(b, "EVALSHA "+incrDigest+" 1 # => 2", "XADD #s 1-0 f v => 1-0", "WAIT 1 0 => 0", "WAIT 1 0 => 0", "INCR "+a+" => 3", "WAIT 1 0 => 1")
	wantInOrder(reader, "[["+b+"s [[1-0 [f v]]]]]")
	watcher.wantPipeline(b, "MULTI => OK", "INCR # => QUEUED", "EXEC => nil")
	r.wantNoDedicatedInUse(t)
}
