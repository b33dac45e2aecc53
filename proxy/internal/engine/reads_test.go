package engine

import (
	"fmt"
	"math/rand/v2"
	"strconv"
	"sync"
	"testing"
	"time"

	"holdfast/backend/netio/redistest"
	"holdfast/backend/netio/testkit"
	"holdfast/election/topology"
)

// mixed has connections read and write, half and half, and checks that each sees its own last
// write.
func mixed(t *testing.T, addr string, conns, rounds int) {
	t.Helper()
	var wg sync.WaitGroup
	for i := range conns {
		c := connect(t, addr)
		wg.Add(1)
		go func() {
			defer wg.Done()
			key, last := fmt.Sprint("k", i), "nil"
			random := rand.New(rand.NewPCG(1, uint64(i)))
			for n := range rounds {
				if random.IntN(2) == 0 {
					last = strconv.Itoa(n)
					c.do("SET", key, last)
				} else if got := c.do("GET", key); got != last {
					t.Errorf("connection %d: read %q after writing %q", i, got, last)
					return
				}
			}
		}()
	}
	wg.Wait()
}

func TestReadsReachReplicasAndSeeTheirOwnWrites(t *testing.T) {
	g := startSessionGroup(t)
	g.a.set(func() { g.a.confirm = g.b })
	awaitReadAtReplica(t, g.p, connect(t, g.addr), "nil")
	before := g.p.Counts()
	mixed(t, g.addr, 8, 400)
	s := g.p.Counts()
	atReplica, atMaster := s.ToReplica-before.ToReplica, s.ReadsOfMaster-before.ReadsOfMaster
	if share := float64(atReplica) / float64(atReplica+atMaster); share < 0.6 {
		t.Errorf("%.0f %% of the reads reached a replica", 100*share)
	}
}

// Without confirmations only the replica itself can tell how far it is.
func TestReplicaThatLagsIsNotRead(t *testing.T) {
	g := startSessionGroup(t)
	c := connect(t, g.addr)
	c.want("OK", "SET", "k", "1")
	for range 20 {
		c.want("1", "GET", "k")
	}
	g.b.set(func() { g.b.data["k"] = "1" })
	keys := 0
	testkit.Eventually(t, "a session without history reads another key from the replica", func() bool {
		keys++
		connect(t, g.addr).want("nil", "GET", fmt.Sprint("key", keys)) // once the master has answered, both have a history
		return g.p.Counts().ToReplica > 0
	})
	g.b.set(func() { g.b.offset = 1000 })
	before := g.p.Counts().ToReplica
	testkit.Eventually(t, "the replica has caught up and is read", func() bool {
		c.want("1", "GET", "k")
		return g.p.Counts().ToReplica > before
	})
}

// A replica's address leads to another replica from now on. The connections that remain with the first one must not
// count as fresh because the second has confirmed a write.
func TestConnectionIsAsFreshAsItsOwnProcess(t *testing.T) {
	g := startSessionGroup(t)
	c := connect(t, g.addr)
	awaitReadAtReplica(t, g.p, c, "nil")

	g.b.set(func() { g.b.runID = "second" })
	testkit.Eventually(t, "every loop has met the second replica", func() (met bool) {
		other := connect(t, g.addr)
		other.want("OK", "SELECT", "1")
		other.want("nil", "GET", "k")
		met = true
		runOnLoops(g.p, func(l *loop) { met = met && l.nodeAt(g.b.addr).runID == "second" })
		return met
	})
	g.a.set(func() { g.a.confirm = &fakeNode{runID: "second", data: map[string]string{}} })
	for i := range 10 {
		c.want("OK", "SET", "k", strconv.Itoa(i))
		c.want(strconv.Itoa(i), "GET", "k")
	}
}

func TestReplicaOfTheOldEpochIsNotRead(t *testing.T) {
	g := startSessionGroup(t)
	g.b.set(func() { g.b.data["k"] = "old"; g.b.offset = 1 << 40 })
	g.a.set(func() { g.a.data["k"] = "new"; g.a.epoch = 2 })
	g.s.say(2, topology.Stable, g.a, g.b)
	g.awaitView(t, "epoch 2 known", epochTwo)
	c := connect(t, g.addr)
	for range 50 {
		c.want("new", "GET", "k")
	}
}

func TestReplicaThatFailsHandsItsReadsToTheMaster(t *testing.T) {
	g := startSessionGroup(t)
	g.a.set(func() { g.a.confirm = g.b })
	c := connect(t, g.addr)
	c.want("OK", "SET", "k", "1")
	testkit.Eventually(t, "replica in use", func() bool { c.want("1", "GET", "k"); return g.p.Counts().ToReplica > 0 })
	g.b.set(func() { g.b.refuse = "LOADING" })
	for range 20 {
		c.want("1", "GET", "k")
	}
	g.b.kill()
	for range 20 {
		c.want("1", "GET", "k")
	}
}

func TestPolicyReplicaWaitsForOne(t *testing.T) {
	g := startSessionGroup(t, "--read-policy", "replica", "--hold-timeout", "300")
	c := connect(t, g.addr)
	testkit.Eventually(t, "connected", func() bool { return c.do("SET", "k", "1") == "OK" })
	c.want("-UNAVAILABLE no replica was fresh enough for this read within 300ms", "GET", "k")
}

func TestPolicyReplicaServesWhoWaits(t *testing.T) {
	g := startSessionGroup(t, "--read-policy", "replica")
	c := connect(t, g.addr)
	c.want("OK", "SET", "k", "1")
	c.Send("GET", "k")
	if err := c.Flush(c.ctx); err != nil {
		t.Fatal(err)
	}
	g.b.set(func() { g.b.data["k"] = "1"; g.b.offset = 1000 })
	if got := c.receive(); got != "1" {
		t.Fatal(got)
	}
}

// A read that waits for a replica may end up at the master. Its wait must not count for the next read.
func TestEachReadHasItsOwnWaitForAReplica(t *testing.T) {
	t.Parallel()
	g := startSessionGroup(t, "--read-policy", "replica", "--event-loops", "1")
	c := connect(t, g.addr)
	c.want("OK", "SET", "k", "1")
	monitors := &g.p.allLoops()[0].engine.masterOnly.monitors
	waits := func(l *loop) bool { return len(l.waitingReads.clients) == 1 }
	c.post("GET k")
	awaitLoop(t, g, "the read waits", waits)
	monitors.Add(1)
	if got := c.receive(); got != "1" {
		t.Fatal(got)
	}
	monitors.Add(-1)
	awaitLoop(t, g, "hold-timeout has passed", func(l *loop) bool {
		if r := &nthClient(l, 1).reads; r.waitingSince != 0 {
			r.waitingSince -= uint64(g.p.cfg.HoldTimeout.Milliseconds())
		}
		return true
	})
	c.post("GET k")
	awaitLoop(t, g, "the next read is dispatched", func(l *loop) bool { return waits(l) || l.stats.Unavailable > 0 })
	g.b.set(func() { g.b.data["k"], g.b.offset = "1", 1000 })
	if got := c.receive(); got != "1" {
		t.Error(got)
	}
}

func TestPlainReplicas(t *testing.T) {
	testkit.Long(t)
	master := redistest.Start(t)
	replica := redistest.Start(t, "--replicaof", master.Host, master.Port)
	p, addr := startProxy(t, "--master", master.Addr, "--replicas", replica.Addr, "--consistency", "session", "--max-replica-lag", "1000")
	writer, reader := connect(t, addr), connect(t, addr)
	direct := connect(t, replica.Addr)
	writer.want("OK", "SET", "k", "1")
	testkit.Eventually(t, "reads reach the replica", func() bool {
		reader.do("GET", "k")
		return p.Counts().ToReplica > 0
	})
	before := p.Counts()
	testkit.Eventually(t, "a write and a read within the lag", func() bool {
		before = p.Counts()
		began := time.Now()
		writer.want("OK", "SET", "k", "2")
		writer.want("2", "GET", "k")
		if time.Since(began) >= time.Second { // a slow moment: it may read there by now
			return false
		}
		if after := p.Counts(); after.ToReplica != before.ToReplica {
			t.Error("a session that has just written read from a replica")
		}
		return true
	})
	// Past that time a plain Redis that lags behind is read from all the same.
	testkit.Eventually(t, "the replica has the write", func() bool { return direct.do("GET", "k") == "2" })
	testkit.Eventually(t, "the writer reads from the replica again", func() bool {
		writer.want("2", "GET", "k")
		return p.Counts().ToReplica > before.ToReplica
	})
	mixed(t, addr, 4, 200)
	// Another connection sees each write at once, though its own session has not written.
	for i := range 200 {
		writer.want("OK", "SET", "shared", strconv.Itoa(i))
		reader.want(strconv.Itoa(i), "GET", "shared")
	}
	writer.want("OK", "SET", "k", "2")
	// A replica cut off from its master is not read from any more.
	direct.want("OK", "REPLICAOF", "127.0.0.1", "1")
	testkit.Eventually(t, "not read from", func() bool {
		before := p.Counts().ToReplica
		time.Sleep(20 * time.Millisecond)
		reader.want("2", "GET", "k")
		return p.Counts().ToReplica == before
	})
}

// The -READONLY of a plain master that became a replica never reaches a client.
func TestPlainMasterThatBecameAReplica(t *testing.T) {
	r := redistest.Start(t)
	_, addr := startProxy(t, "--master", r.Addr)
	c, direct := connect(t, addr), connect(t, r.Addr)
	c.want("OK", "SET", "k", "1")
	direct.want("OK", "REPLICAOF", "127.0.0.1", "1")
	for i := range 10 {
		c.Send("SET", "k", strconv.Itoa(i))
		c.Send("GET", "k")
	}
	c.Send("MULTI")
	c.Send("INCR", "k")
	c.Send("EXEC")
	if err := c.Flush(c.ctx); err != nil {
		t.Fatal(err)
	}
	time.Sleep(50 * time.Millisecond) // let it be refused a few times
	direct.want("OK", "REPLICAOF", "NO", "ONE")
	for i := range 10 {
		if got := c.receive() + c.receive(); got != "OK"+strconv.Itoa(i) {
			t.Fatalf("%d: %s", i, got)
		}
	}
	if got := c.receive() + c.receive() + c.receive(); got != "OKQUEUED[10]" {
		t.Fatal(got)
	}
}

// A plain master reports no positions, so the position of its Holdfast replica proves nothing.
func TestHoldfastReplicaOfAPlainMasterIsNotReadAfterAWrite(t *testing.T) {
	master, replica := startNode(t, "a", "master"), startNode(t, "b", "replica")
	master.set(func() { master.plain = true })
	p, addr := startProxy(t, "--master", master.addr, "--replicas", replica.addr, "--consistency", "session", "--max-replica-lag", "10m")
	c := connect(t, addr)
	c.want("OK", "SET", "k", "1")
	testkit.Eventually(t, "the replica is ready for reads", func() bool {
		c.want("1", "GET", "k")
		return p.sumLoops(func(l *loop) (ready int) {
			for c := range l.clients.Values {
				if c.pinnedPool().replicas[0].takesReads(false) {
					ready++
				}
			}
			return ready
		}) > 0
	})
	c.want("1", "GET", "k")
}

// startSessionGroup is startGroup for tests of reads at replicas. Its nodes lack the commands for fresh reads.
func startSessionGroup(t testing.TB, flags ...string) *group {
	t.Helper()
	return startGroup(t, append([]string{"--consistency", "session"}, flags...)...)
}
