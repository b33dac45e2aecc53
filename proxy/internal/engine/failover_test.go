package engine

import (
	"fmt"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"holdfast/backend/netio/testkit"
	"holdfast/election/topology"
	"holdfast/proxy/internal/link"
)

// group is a fake master, replica and sentinel with a proxy in front.
type group struct {
	a, b *fakeNode
	s    *fakeSentinel
	p    *Proxy
	addr string
}

func startGroup(t testing.TB, flags ...string) *group {
	t.Helper()
	g := &group{a: startNode(t, "run-a", "master"), b: startNode(t, "run-b", "replica"), s: startSentinel(t)}
	g.s.say(1, topology.Stable, g.a, g.b)
	g.p, g.addr = startProxy(t, append([]string{"--sentinels", g.s.addr, "--group", "g"}, flags...)...)
	return g
}

// awaitView waits until every loop of the proxy has this topology: they learn it one after the
// other.
func (g *group) awaitView(t testing.TB, what string, ok func(*topology.Topology) bool) {
	t.Helper()
	testkit.Eventually(t, what, func() bool {
		if now := g.p.watch.Current(); now == nil || !ok(now) {
			return false
		}
		for _, l := range g.p.allLoops() {
			sees := make(chan bool, 1)
			l.io.Post(func() { sees <- l.anyShard().topology != nil && ok(l.anyShard().topology) })
			if !<-sees {
				return false
			}
		}
		return true
	})
}

func noMaster(t *topology.Topology) bool { return !t.Serves() }

func epochTwo(t *topology.Topology) bool { return t.Epoch == 2 }

// promote makes b the master of epoch 2.
func (g *group) promote() {
	g.b.set(func() { g.b.role, g.b.epoch, g.b.refuse = "master", 2, "" })
	g.s.say(2, topology.Stable, g.b)
}

func TestHeldRequestsGoToTheNewMasterInOrder(t *testing.T) {
	g := startGroup(t)
	var clients []*conn
	for range 5 {
		c := connect(t, g.addr)
		c.want("OK", "SET", "before", "1")
		clients = append(clients, c)
	}
	g.a.kill()
	g.s.say(1, topology.Failover, g.a, g.b)
	g.awaitView(t, "failover known", noMaster)
	for i, c := range clients {
		for j := range 20 {
			c.Send("SET", fmt.Sprintf("k%d", i), strconv.Itoa(j))
		}
		if err := c.Flush(c.ctx); err != nil {
			t.Fatal(err)
		}
	}
	testkit.Eventually(t, "held", func() bool { return g.p.hold.commands.Load() == 100 })
	g.promote()
	for _, c := range clients {
		for range 20 {
			if got := c.receive(); got != "OK" {
				t.Fatal(got)
			}
		}
	}
	next := map[string]int{}
	for _, line := range g.b.executed() {
		words := strings.Fields(line)
		if n, _ := strconv.Atoi(words[2]); n != next[words[1]] {
			t.Fatalf("%s came when %d was next", line, next[words[1]])
		}
		next[words[1]]++
	}
	if n := g.p.hold.commands.Load(); n != 0 {
		t.Errorf("%d requests are still counted as held", n)
	}
}

// Neither an attempt to reach the old master, which may take long, nor the pause after failed ones
// holds up the first attempt to reach the next one.
func TestNewMasterIsDialledAtOnce(t *testing.T) {
	g := startGroup(t)
	connect(t, g.addr).want("OK", "SET", "k", "v")
	tried := 0
	for _, l := range g.p.allLoops() {
		done := make(chan struct{})
		l.io.Post(func() {
			defer close(done)
			for s := range l.pools {
				nq := s.master
				nq.disconnect(link.NotExecuted, "the test says so")
				nq.connectLater("connection refused")
				nq.attempts.begin(g.a.addr)
				next := *l.anyShard().topology
				next.Master.Addr = g.b.addr
				if l.anyShard().setTopology(&next); nq.attempts.state != mayDial || nq.attempts.failures != 0 {
					t.Errorf("it waits with %+v", nq.attempts)
				}
				tried++
			}
		})
		<-done
	}
	if tried == 0 {
		t.Error("no loop has a connection to the master")
	}
}

// A write in flight whose outcome nobody knows is answered -UNKNOWN. Writes that were not sent
// wait for the next master.
func TestWriteInFlightIsUnknownAndTheNextOnesWait(t *testing.T) {
	g := startGroup(t)
	c, other := connect(t, g.addr), connect(t, g.addr)
	c.want("OK", "SET", "k", "1")
	g.a.set(func() { g.a.swallow = true })
	c.Send("INCR", "k")
	if err := c.Flush(c.ctx); err != nil {
		t.Fatal(err)
	}
	testkit.Eventually(t, "executed", func() bool { return len(g.a.executed()) == 2 })
	g.s.say(1, topology.Failover, g.a, g.b)
	g.a.kill()
	g.awaitView(t, "failover known", noMaster)
	c.Send("INCR", "n")
	other.Send("INCR", "n")
	for _, x := range []*conn{c, other} {
		if err := x.Flush(x.ctx); err != nil {
			t.Fatal(err)
		}
	}
	testkit.Eventually(t, "held", func() bool { return g.p.hold.commands.Load() == 3 })
	g.promote()
	if got := c.receive(); !strings.HasPrefix(got, "-UNKNOWN outcome of INCR") {
		t.Fatal(got)
	}
	if got := c.receive() + other.receive(); got != "12" && got != "21" {
		t.Fatal(got)
	}
}

// After a refusal a native node has executed nothing from the refused request on, so that all
// of it, writes too, can be sent to another node.
func TestRefusedRequestsAreSentElsewhere(t *testing.T) {
	g := startGroup(t)
	c := connect(t, g.addr)
	c.want("1", "INCR", "n")
	g.b.set(func() { g.b.data["n"] = "1" })
	g.a.set(func() { g.a.refuse = "SEALED" })
	for range 30 {
		c.Send("INCR", "n")
		c.Send("GET", "n")
	}
	if err := c.Flush(c.ctx); err != nil {
		t.Fatal(err)
	}
	testkit.Eventually(t, "refused", func() bool { return g.p.Counts().Refusals > 0 })
	g.promote()
	for i := range 30 {
		want := strconv.Itoa(i + 2)
		if x, y := c.receive(), c.receive(); x != want || y != want {
			t.Fatalf("got %q and %q, want %s", x, y, want)
		}
	}
	if n := len(g.a.executed()); n != 1 {
		t.Errorf("the old master executed %d requests", n)
	}
}

// A node without a role answers MULTI, and refuses the first command after it. The whole
// transaction is sent again, so all of its replies come again.
func TestRefusedTransactionIsSentElsewhereWhole(t *testing.T) {
	g := startGroup(t)
	c, other := connect(t, g.addr), connect(t, g.addr)
	c.want("1", "INCR", "n")
	g.b.set(func() { g.b.data["n"] = "1" })
	g.a.set(func() { g.a.refuse = "SEALED" })
	for _, request := range []string{"MULTI", "INCR n", "INCR n", "EXEC", "GET n"} {
		c.Send(strings.Fields(request)...)
	}
	if err := c.Flush(c.ctx); err != nil {
		t.Fatal(err)
	}
	testkit.Eventually(t, "refused", func() bool { return g.p.Counts().Refusals > 0 })
	g.promote()
	for _, want := range []string{"OK", "QUEUED", "QUEUED", "[2 3]", "3"} {
		if got := c.receive(); got != want {
			t.Fatalf("got %q, want %q", got, want)
		}
	}
	other.want("4", "INCR", "n")
}

func TestPlannedSwitchoverIsSilent(t *testing.T) {
	g := startGroup(t)
	stop := make(chan struct{})
	var wg sync.WaitGroup
	counts := make([]int, 4)
	for i := range counts {
		c := connect(t, g.addr)
		wg.Add(1)
		go func() {
			defer wg.Done()
			for {
				select {
				case <-stop:
					return
				default:
				}
				counts[i]++
				if got := c.do("INCR", fmt.Sprint("n", i)); got != strconv.Itoa(counts[i]) {
					t.Errorf("writer %d: got %q, want %d", i, got, counts[i])
					return
				}
			}
		}()
	}
	testkit.Eventually(t, "writing", func() bool { return len(g.a.executed()) > 100 })
	g.s.say(1, topology.Switching, g.a, g.b)
	testkit.Eventually(t, "quiet", func() bool {
		before := len(g.a.executed())
		time.Sleep(20 * time.Millisecond)
		return len(g.a.executed()) == before && g.p.hold.commands.Load() > 0
	})
	g.a.set(func() { g.a.refuse = "DRAINING" })
	g.a.mu.Lock()
	g.b.set(func() {
		for k, v := range g.a.data {
			g.b.data[k] = v
		}
	})
	g.a.mu.Unlock()
	g.promote()
	testkit.Eventually(t, "writing again", func() bool { return len(g.b.executed()) > 100 })
	close(stop)
	wg.Wait()
}

func TestUnavailableNamesTheReason(t *testing.T) {
	g := startGroup(t, "--hold-timeout", "200")
	c := connect(t, g.addr)
	// The hold is so short that a slow machine may not have connected in time.
	testkit.Eventually(t, "connected", func() bool { return c.do("SET", "k", "1") == "OK" })
	g.a.kill()
	g.s.reason = "waiting for node 10.0.0.9:6379"
	g.s.say(1, topology.Failover, g.a, g.b)
	g.s.reason = ""
	g.awaitView(t, "failover known", noMaster)
	began := time.Now()
	for range 10 {
		c.Send("SET", "k", "2")
	}
	for range 10 {
		if got := c.receive(); !strings.HasPrefix(got, "-UNAVAILABLE ") {
			t.Fatal(got)
		}
	}
	if took := time.Since(began); took < 150*time.Millisecond || took > patience {
		t.Errorf("a pipeline of ten was answered after %s", took)
	}
	if got := c.do("SET", "k", "3"); !strings.Contains(got, "10.0.0.9") && !strings.Contains(got, g.a.addr) {
		t.Error(got)
	}
	g.promote()
	testkit.Eventually(t, "recovered", func() bool { return c.do("SET", "k", "4") == "OK" })
	for _, line := range g.b.executed() {
		if line == "SET k 2" || line == "SET k 3" {
			t.Errorf("%s was applied after -UNAVAILABLE", line)
		}
	}
}

func TestReadsComeBackAfterTheMasterDied(t *testing.T) {
	g := startGroup(t, "--read-policy", "master")
	c := connect(t, g.addr)
	c.want("OK", "SET", "k", "1")
	g.a.set(func() { g.a.swallow = true })
	c.Send("GET", "k")
	if err := c.Flush(c.ctx); err != nil {
		t.Fatal(err)
	}
	testkit.Eventually(t, "read", func() bool { return len(g.a.executed()) == 2 })
	g.b.set(func() { g.b.data["k"] = "1" })
	g.s.say(1, topology.Failover, g.a, g.b)
	g.a.kill()
	g.promote()
	if got := c.receive(); got != "1" {
		t.Fatal(got)
	}
}

// A frozen master takes requests and answers none.
func TestFrozenMasterIsLeft(t *testing.T) {
	g := startGroup(t)
	c, other := connect(t, g.addr), connect(t, g.addr)
	c.want("OK", "SET", "k", "1")
	g.a.set(func() { g.a.swallow = true })
	c.Send("SET", "k", "2")
	if err := c.Flush(c.ctx); err != nil {
		t.Fatal(err)
	}
	testkit.Eventually(t, "executed", func() bool { return len(g.a.executed()) == 2 })
	g.promote()
	if got := c.receive(); !strings.HasPrefix(got, "-UNKNOWN") {
		t.Fatal(got)
	}
	g.awaitView(t, "epoch 2 known", epochTwo)
	other.want("OK", "SET", "k", "3")
}

func TestUnsentWritesOfAClientThatLeftAreDropped(t *testing.T) {
	g := startGroup(t)
	c, stays := connect(t, g.addr), connect(t, g.addr)
	c.want("OK", "SET", "k", "1")
	g.s.say(1, topology.Switching, g.a, g.b)
	g.awaitView(t, "switching known", noMaster)
	stays.Send("SET", "k", "stays")
	c.Send("SET", "k", "left")
	for _, x := range []*conn{stays, c} {
		if err := x.Flush(x.ctx); err != nil {
			t.Fatal(err)
		}
	}
	testkit.Eventually(t, "held", func() bool { return g.p.hold.commands.Load() == 2 })
	c.Close()
	testkit.Eventually(t, "dropped", func() bool { return g.p.hold.commands.Load() == 1 })
	g.promote()
	if got := stays.receive(); got != "OK" {
		t.Fatal(got)
	}
	if log := fmt.Sprint(g.b.executed()); strings.Contains(log, "left") {
		t.Error(log)
	}
}

func TestHoldIsBounded(t *testing.T) {
	g := startGroup(t, "--hold-max-commands", "10")
	c, other := connect(t, g.addr), connect(t, g.addr)
	c.want("OK", "SET", "k", "0")
	g.s.say(1, topology.Switching, g.a, g.b)
	g.awaitView(t, "switching known", noMaster)
	for i := range 100 {
		c.Send("SET", "k", strconv.Itoa(i))
	}
	if err := c.Flush(c.ctx); err != nil {
		t.Fatal(err)
	}
	testkit.Eventually(t, "full", g.p.hold.full)
	other.Send("SET", "o", "1")
	if err := other.Flush(other.ctx); err != nil {
		t.Fatal(err)
	}
	if n := g.p.hold.commands.Load(); n > 10 {
		t.Errorf("%d requests are held", n)
	}
	g.promote()
	for range 100 {
		if got := c.receive(); got != "OK" {
			t.Fatal(got)
		}
	}
	if got := other.receive(); got != "OK" {
		t.Fatal(got)
	}
}

func TestOldTopologiesAreIgnored(t *testing.T) {
	g := startGroup(t)
	c := connect(t, g.addr)
	c.want("OK", "SET", "k", "1")
	g.promote()
	testkit.Eventually(t, "writes go to the new master", func() bool {
		c.want("OK", "SET", "k", "2")
		return len(g.b.executed()) > 0
	})
	before := len(g.a.executed())
	g.s.say(1, topology.Stable, g.a, g.b)
	c.want("OK", "SET", "k", "3")
	c.want("OK", "SET", "k", "4")
	if log := g.a.executed(); len(log) != before {
		t.Errorf("the old master executed %v", log[before:])
	}
}

func TestTransactionIsOneBlockAndLostWatchAnswersNil(t *testing.T) {
	g := startGroup(t)
	c := connect(t, g.addr)
	c.want("OK", "SET", "k", "1")
	c.want("OK", "WATCH", "k")
	g.s.say(1, topology.Failover, g.a, g.b)
	g.a.kill()
	g.promote()
	g.awaitView(t, "epoch 2 known", epochTwo)
	testkit.Eventually(t, "the loss known", func() bool {
		c.want("OK", "MULTI")
		c.want("QUEUED", "SET", "k", "2")
		return c.do("EXEC") == "nil"
	})
	if log := fmt.Sprint(g.b.executed()); strings.Contains(log, "SET k 2") {
		t.Error(log)
	}
}

// Whether a later write of the same client took effect is not known, so the read could see what
// came after it.
func TestReadIsNotSentAgainPastItsClientsOwnWrite(t *testing.T) {
	g := startGroup(t, "--read-policy", "master")
	c := connect(t, g.addr)
	c.want("OK", "SET", "k", "1")
	g.a.set(func() { g.a.swallow = true })
	for _, request := range []string{"GET k", "GET other", "SET k 2", "GET k"} {
		c.Send(strings.Fields(request)...)
	}
	if err := c.Flush(c.ctx); err != nil {
		t.Fatal(err)
	}
	testkit.Eventually(t, "executed", func() bool { return len(g.a.executed()) == 5 })
	g.b.set(func() { g.b.data["k"], g.b.data["other"] = "2", "o" })
	g.s.say(1, topology.Failover, g.a, g.b)
	g.a.kill()
	g.promote()
	for i, want := range []string{"-UNKNOWN outcome of GET", "-UNKNOWN outcome of GET", "-UNKNOWN outcome of SET", "2"} {
		if got := c.receive(); !strings.HasPrefix(got, want) {
			t.Errorf("reply %d: got %q, want %q…", i, got, want)
		}
	}
}

func TestSwitchoverDoesNotWaitForAnUnreachableMaster(t *testing.T) {
	testkit.Slow(t)
	g := startGroup(t)
	c := connect(t, g.addr)
	c.want("OK", "SET", "k", "1")
	g.a.mu.Lock() // the node answers nothing
	defer g.a.mu.Unlock()
	c.Send("SET", "k", "2")
	if err := c.Flush(c.ctx); err != nil {
		t.Fatal(err)
	}
	testkit.Eventually(t, "the outage is known", func() bool { return g.p.monitor.Unreachable(1) })
	g.s.say(1, topology.Switching, g.a, g.b)
	g.awaitView(t, "switching known", noMaster)
	began := time.Now()
	g.promote()
	if c.receive(); time.Since(began) >= plannedGrace {
		t.Errorf("the proxy has waited %v for the old master", time.Since(began))
	}
}
