package engine

import (
	"testing"

	"holdfast/backend/netio/clustertest"
	"holdfast/backend/netio/testkit"
	"holdfast/election/topology"
)

func TestClusterWithSilentMaster(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	nodes := clustertest.Start(t, 2, 0)
	nodes.Each("ACL", "SETUSER", "app", "on", ">pw", "~*", "+@all")

	for name, steps := range map[string][]string{
		"without a login": {"MULTI => OK", "INCR # => QUEUED", "EXEC => [1]"},
		"with a login":    {"AUTH app wrong => -WRONGPASS", "AUTH app pw => OK", "INCR # => 1"},
	} {
		t.Run("other shards serve a new client "+name, func(t *testing.T) {
			r := newRouting(t, nodes, "--hold-timeout", "1m")
			working, silent := r.tag(t, r.a), r.tag(t, r.b)
			r.b.Freeze() // it owns the highest slot, so it is asked first
			defer r.b.Thaw()
			c := connect(t, r.addr)
			c.wantPipeline(working, steps...)
			r.b.Thaw()
			c.wantPipeline(silent, "INCR # => 1", "PING => PONG")
		})
	}

	t.Run("other shards serve commands without keys", func(t *testing.T) {
		r := newRouting(t, nodes, "--hold-timeout", "1m")
		c, silent := connect(t, r.addr), r.tag(t, r.b)
		c.want("1", "INCR", silent)
		r.b.Freeze()
		defer r.b.Thaw()
		c.wantPipeline("", "COMMAND GETKEYS GET a => [a]", "ECHO b => b", "COMMAND GETKEYS GET c => [c]")
		c.wantPipeline("", "EVAL return(1) 0 => 1", "CONFIG GET maxmemory => [maxmemory 0]", "MULTI => OK", "PING => QUEUED", "EXEC => [PONG]")
		r.b.Thaw()
		c.want("2", "INCR", silent)
	})

	t.Run("requests in flight end if a failed master is not replaced", func(t *testing.T) {
		r := &routing{Cluster: nodes, a: nodes.Masters()[0]}
		r.proxy, r.addr = startProxy(t, "--cluster", nodes.Seeds(), "--event-loops", "1", "--hold-timeout", "1s")
		tag := r.tag(t, r.a)
		c, slot := prepared(t, r.addr, "AUTH app pw,GET "+tag), r.Slot(tag)
		blocked, watcher := connect(t, r.addr), prepared(t, r.addr, "WATCH "+tag)
		sendTagged(blocked, tag, "BLPOP #l 1000")
		awaitBlockedAt(t, r.a, 1)
		r.freezeLayout()
		r.a.Freeze()
		defer r.a.Thaw()
		sendTagged(watcher, tag, "WATCH #w")
		sendTagged(c, tag, "INCR #a", "GET #b")
		r.await(t, "both requests are sent", 2, func(r *router) int {
			if r.ring.len() == 0 {
				return 0
			}
			return r.client.queues.to(r.view.owner(slot)).master.fifo.inFlight()
		})
		r.proxy.sumLoops(func(l *loop) int {
			sh := l.cluster.owner(slot)
			failed := *sh.topology
			failed.Phase = topology.Failover
			sh.setTopology(&failed)
			return 0
		})
		wantInOrder(c, "-UNKNOWN", "-UNAVAILABLE")
		wantInOrder(blocked, "-UNKNOWN")
		wantInOrder(watcher, "-UNAVAILABLE")
	})
}

func TestClusterLoginOutlivesItsMaster(t *testing.T) {
	t.Parallel()
	nodes := clustertest.Start(t, 2, 0)
	nodes.Each("ACL", "SETUSER", "app", "on", ">pw", "~*", "+@all")
	p, addr := startProxy(t, "--cluster", nodes.Seeds(), "--event-loops", "1", "--hold-timeout", "1m")
	c := connect(t, addr)
	c.want("OK", "AUTH", "app", "pw")
	c.want("0", "DBSIZE") // opens the user's connections
	p.sumLoops(func(l *loop) int { l.cluster.standIn = nil; return 0 })
	nodes.Nodes[1].Freeze()
	sendTagged(c, "", "AUTH app pw")
	testkit.Eventually(t, "AUTH is sent", func() bool {
		return p.sumLoops(func(l *loop) (pending int) {
			for c := range l.clients.Values {
				pending += c.pending
			}
			if l.cluster.standIn != nil { // it has already moved
				pending++
			}
			return pending
		}) > 0
	})
	nodes.Nodes[1].Kill()
	c.wantFrames("OK")
}
