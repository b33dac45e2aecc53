package engine

import (
	"strings"
	"sync"
	"testing"

	"holdfast/backend/command"
	"holdfast/backend/netio/testkit"
	"holdfast/backend/protocol"
	"holdfast/election/topology"
	"holdfast/proxy/internal/freshness"
	"holdfast/proxy/internal/route"
)

func TestHiddenReplicaGetsNoReads(t *testing.T) {
	t.Parallel()
	for _, flags := range []string{"--read-policy prefer-replica", "--read-policy replica", "--consistency eventual"} {
		t.Run(flags, func(t *testing.T) {
			t.Parallel()
			g, c := readingGroup(t, append(strings.Fields(flags), "--event-loops", "1")...)
			announce := func(flag string) {
				g.b.set(func() { g.b.info = replicationInfo("slave", "up", 100) + "replica_announced:" + flag + "\r\n" })
			}
			announce("0")
			awaitLoop(t, g, "the proxy knows", func(l *loop) bool { return l.nodeAt(g.b.addr).hidden })
			for range 20 {
				c.want("master", "GET", "who")
			}
			announce("1")
			c.awaitReader("replica")
		})
	}
}

// awaitLoop waits until the condition holds in the proxy's first event loop.
func awaitLoop(t *testing.T, g *group, what string, holds func(*loop) bool) {
	t.Helper()
	l, result := g.p.allLoops()[0], make(chan bool, 1)
	testkit.Eventually(t, what, func() bool {
		l.io.Post(func() { result <- holds(l) })
		return <-result
	})
}

// reached reports whether the node has got the request.
func reached(n *fakeNode, request string) (got bool) {
	n.set(func() { _, got = n.placed[request] })
	return got
}

// While one holder executes a long read, the other gets ordinary reads, but no slow ones. The master answers
// those, except for a repetition of the long read, which waits beyond hold-timeout.
func TestSlowReadsAvoidTheLastFreeHolder(t *testing.T) {
	t.Parallel()
	g, reader := readingGroup(t, "--event-loops", "1", "--hold-timeout", "5m")
	last := startNode(t, "run-c", "replica")
	for _, n := range []*fakeNode{g.b, last} {
		n.set(func() {
			n.data["who"], n.capa, n.info = "replica", protocol.CapShared, replicationInfo("slave", "up", 100)+"slave_priority:100\r\n"
		})
	}
	both := *g.p.watch.Current()
	both.Version, both.WriteAcks = both.Version+1, 1
	both.Replicas = []topology.Node{both.Replicas[0], {Addr: last.addr, RunID: last.runID, Up: true}}
	g.p.watch.Offer(&both)
	awaitLoop(t, g, "the last holder is reserved", func(l *loop) bool { return l.nodeAt(last.addr).reserved })
	testkit.Eventually(t, "the other holder gets slow reads", func() bool {
		reader.do("LRANGE", "small", "0", "-1")
		return reached(g.b, "LRANGE small 0 -1")
	})

	// The fake node has no control port, so the test reports the long read, in the step that sends it.
	g.b.mu.Lock()
	resume := sync.OnceFunc(g.b.mu.Unlock)
	defer resume()
	awaitLoop(t, g, "the long read is sent", func(l *loop) bool {
		nq := nthClient(l, 1).pinnedPool().replicas[0]
		reportNextAsLong(nq)
		nthClient(l, 1).send(nq, specOf(command.Lookup([]byte("lrange"))), route.Read, freshness.NoKeys, []byte("LRANGE huge 0 -1\r\n"))
		nq.node.executesLong = true
		return true
	})
	awaitLoop(t, g, "the long read is known", func(l *loop) bool {
		l.noteExecutesLong(g.b.addr, true)
		return l.nodeAt(g.b.addr).longRead.cmd != nil && l.nodeAt(g.b.addr).health == freshness.Silent
	})
	repeater, other := connect(t, g.addr), connect(t, g.addr)
	repeater.post("LRANGE huge 0 -1")
	testkit.Eventually(t, "the free holder gets ordinary reads", func() bool { return other.do("GET", "who") == "replica" })
	other.do("LRANGE", "huge", "0", "0")
	awaitLoop(t, g, "the repetition waits", func(l *loop) bool { return len(l.waitingReads.clients) == 1 })
	awaitLoop(t, g, "hold-timeout has passed", func(l *loop) bool {
		for _, c := range l.waitingReads.clients {
			c.reads.waitingSince -= uint64(g.p.cfg.HoldTimeout.Milliseconds())
		}
		l.waitingReads.retry()
		return true
	})
	awaitLoop(t, g, "the repetition still waits", func(l *loop) bool { return len(l.waitingReads.clients) == 1 })
	if !reached(g.a, "LRANGE huge 0 0") || reached(g.a, "LRANGE huge 0 -1") || reached(last, "LRANGE huge 0 0") || reached(last, "LRANGE huge 0 -1") {
		t.Error("a slow read went to the last free holder, or the long one to the master")
	}
	resume()
	reader.receive()
	repeater.receive()
}
