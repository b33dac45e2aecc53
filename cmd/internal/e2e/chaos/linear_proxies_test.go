package chaos

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"

	"holdfast/backend/client"
	"holdfast/backend/netio/freeport"
	"holdfast/backend/netio/testkit"
	"holdfast/backend/resp"
	"holdfast/cmd/internal/e2e/harness"
	"holdfast/cmd/internal/view"
)

// TestReadsThroughThreeProxiesAreLinearizable checks "consistency fresh". Each pipeline goes to a random proxy, while
// the replicas lag and one proxy is late. It fails with -proxies.with "consistency session".
//
// No master that is replaced stays alive unless it has been drained: a late proxy could still read from it, which is
// the one case that "fresh" does not cover.
func TestReadsThroughThreeProxiesAreLinearizable(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	g := startLaggingGroup(t)
	random := rand.New(rand.NewPCG(*chaosSeed, 0))
	for run := 0; run < *harness.ChaosRuns && !t.Failed(); run++ {
		h := g.startHistory(fmt.Sprint("proxies:", run))
		g.awaitReadsAtReplicas()
		faults := []func(){
			g.switchOver,
			func() { g.withFrozenProxy(random.IntN(len(g.proxies)), func() { g.switchOver(); h.awaitMore(50) }) },
			func() { g.withFrozenProxy(random.IntN(len(g.proxies)), func() { g.crash(); h.awaitMore(50) }) },
			func() { g.stall(g.master()) },
			func() { g.stall((g.master() + 1 + random.IntN(2)) % len(g.nodes)) },
		}
		for _, i := range random.Perm(len(faults)) {
			faults[i]()
			g.awaitWhole()
			h.awaitMore(200)
		}
		g.awaitReadsAtReplicas()
		h.check()
	}
}

// laggingGroup is three nodes, a sentinel and three proxies, of which the last is late.
type laggingGroup struct {
	t              *testing.T
	routes         *harness.Routes
	nodes, proxies []*harness.Service
	sentinel       string
	frozen         atomic.Pointer[harness.Service] // the frozen proxy, if any
}

func startLaggingGroup(t *testing.T) *laggingGroup {
	base, dir := freeport.Range(t, 8), t.TempDir()
	g := &laggingGroup{t: t, sentinel: harness.Local(base + 3)}
	g.routes = harness.StartRoutes(t, []string{harness.Local(base), harness.Local(base + 1), harness.Local(base + 2)}, g.sentinel)
	start := func(component string, port int, lines ...string) *harness.Service {
		s := harness.NewService(t, component, dir, port, lines...)
		s.Start(t)
		return s
	}
	var announced []int
	for i, relay := range g.routes.Announced {
		g.nodes = append(g.nodes, start("node", base+i, "managed yes", `save ""`, "write-acks-timeout 60s", g.routes.NodeDirective(i)))
		announced = append(announced, relay.Port)
	}
	start("sentinel", base+3, harness.MonitorDirectives(announced, base+4)...)
	g.awaitWhole()
	common := []string{"group mymaster", "hold-timeout 60s", "connect-timeout 10s", "event-loops 1", *harness.ProxiesWith}
	for i := range 3 {
		g.proxies = append(g.proxies, start("proxy", base+5+i, append(g.routes.ProxyDirectives(i == 2), common...)...))
	}
	for _, p := range g.proxies {
		harness.Await(t, 20*time.Second, p.Name+" serves", func() error {
			_, err := harness.Do(t, time.Minute, harness.Local(p.Port), "DEL", "ready")
			return err
		})
	}
	// The acknowledgements are late too, so a replica shows writes that the master does not yet know to be confirmed.
	g.routes.Announced.SetDelay(harness.Delay{Requests: 15 * time.Millisecond, Replies: 25 * time.Millisecond, Uneven: true})
	// The answer to a position query is outdated when it arrives, and a replica is often further behind than that.
	g.routes.Late.SetDelay(harness.Delay{Replies: 10 * time.Millisecond})
	return g
}

func (g *laggingGroup) awaitWhole() {
	harness.Await(g.t, 20*time.Second, "the group is whole", func() error {
		return view.Whole(g.t.Context(), "mymaster", g.routes.Announced.Addrs(), []string{g.sentinel}, nil)
	})
}

func (g *laggingGroup) master() int { return g.awaitMasterOtherThan(-1) }

func (g *laggingGroup) awaitMasterOtherThan(old int) (at int) {
	harness.Await(g.t, 20*time.Second, "the sentinel names the next master", func() error {
		topo, err := view.AskTopology(g.t.Context(), []string{g.sentinel}, "mymaster")
		if err != nil {
			return err
		}
		if at = slices.Index(g.routes.Announced.Addrs(), topo.Master.Addr); at < 0 || at == old {
			return errors.New("it names " + topo.Master.Addr)
		}
		return nil
	})
	return at
}

// switchOver asks for switchovers until another node is the master. On a busy machine the old one may be chosen again.
func (g *laggingGroup) switchOver() {
	old := g.master()
	harness.Await(g.t, 20*time.Second, "another node is the master", func() error {
		if g.master() != old {
			return nil
		}
		_, err := harness.Do(g.t, time.Minute, g.sentinel, "SENTINEL", "FAILOVER", "mymaster")
		return fmt.Errorf("the master is the same; the sentinel's error: %v", err)
	})
}

func (g *laggingGroup) crash() {
	old := g.master()
	g.nodes[old].Kill()
	g.routes.Cut(old)
	g.awaitMasterOtherThan(old)
	g.nodes[old].Start(g.t)
}

// stall freezes a node for too short a time to have it replaced, but for longer than a read waits at a replica.
func (g *laggingGroup) stall(node int) {
	g.nodes[node].Freeze(g.t)
	defer g.nodes[node].Thaw()
	harness.Sleep(100)
}

func (g *laggingGroup) withFrozenProxy(proxy int, fault func()) {
	p := g.proxies[proxy]
	g.frozen.Store(p)
	defer g.frozen.Store(nil)
	harness.Sleep(30) // the clients that avoid the proxy get their last replies from it
	p.Freeze(g.t)
	defer p.Thaw()
	fault()
}

// awaitReadsAtReplicas waits until the replicas have served at least half of a sample of collection reads. Without
// it, proxies that send everything to the master would pass.
func (g *laggingGroup) awaitReadsAtReplicas() {
	const sample = 800
	master := g.master()
	count := func() (atReplicas, all int) {
		for i, addr := range g.routes.Announced.Servers() {
			calls := 0
			stats := resp.ParseInfo(harness.MustDo(g.t, addr, "INFO", "commandstats"))
			_, _ = fmt.Sscanf(stats["cmdstat_hgetall"], "calls=%d", &calls) // absent before the first call
			if all += calls; i != master {
				atReplicas += calls
			}
		}
		return atReplicas, all
	}
	atReplicasBefore, allBefore := count()
	harness.Await(g.t, 20*time.Second, "the replicas serve collection reads", func() error {
		atReplicas, all := count()
		served, of := atReplicas-atReplicasBefore, all-allBefore
		if served >= max(sample, of)/2 {
			return nil
		}
		if of >= sample { // on a busy machine, proxies avoid slow replicas for a while
			atReplicasBefore, allBefore = atReplicas, all
		}
		return fmt.Errorf("they have served %d of %d", served, of)
	})
}

// startHistory starts clients that have a connection to every proxy. A register is a hash with one field, so that it
// has a read of the category @slow and one of @fast.
func (g *laggingGroup) startHistory(prefix string) *history {
	const clients, keys = 24, 8
	h := &history{t: g.t, began: time.Now()}
	g.t.Cleanup(h.stop)
	for i := range clients {
		random, serial, key := rand.New(rand.NewPCG(*chaosSeed, uint64(i+1))), 0, i%keys
		var conns []*client.Conn
		for _, p := range g.proxies {
			conns = append(conns, harness.Dial(g.t, harness.Local(p.Port), client.Options{Timeout: time.Minute}))
		}
		witness := h.newWitness(harness.Local(g.nodes[i%len(g.nodes)].Port))
		h.clients.Go(func() {
			for !h.stopped.Load() {
				at := random.IntN(len(conns))
				if g.frozen.Load() == g.proxies[at] && i%3 != 0 { // two thirds of the clients carry on without it
					continue
				}
				if i%2 == 0 {
					witness(fmt.Sprint(prefix, ":", key))
				}
				// A position query waits behind its proxy's unconfirmed writes, which can hide a wrong answer. So for most of
				// the time, the proxies take turns at using the master.
				turn := int(time.Since(h.began)/(150*time.Millisecond)) % (len(conns) + 1)
				usesMaster := turn == at || turn == len(conns)
				ops, requests := make([]operation, 1+random.IntN(2)*random.IntN(3)), [][]string(nil)
				for j := range ops {
					serial++
					if random.IntN(8) == 0 { // otherwise it asks at once for what it has just written or seen elsewhere
						key = random.IntN(keys)
					}
					o := operation{key: key, write: usesMaster && random.IntN(2) == 0, value: serial*clients + i}
					request := hashRequest(fmt.Sprint(prefix, ":", o.key), o, !usesMaster || random.IntN(2) == 0)
					o.via = fmt.Sprint(request[0], " at proxy ", at)
					ops[j], requests = o, append(requests, request)
				}
				if err := h.pipeline(i, conns[at], ops, requests); err != nil {
					g.t.Errorf("%v at proxy %d: %v", requests, at, err)
					return
				}
			}
		})
	}
	return h
}

func hashRequest(key string, o operation, slow bool) []string {
	switch {
	case o.write:
		return []string{"HSET", key, "f", strconv.Itoa(o.value)}
	case slow:
		return []string{"HGETALL", key}
	}
	return []string{"HGET", key, "f"}
}

// newWitness returns a function that reads a register directly at a node. The value may be old, but the write of it
// has taken effect by then.
func (h *history) newWitness(node string) func(key string) {
	var conn *client.Conn
	return func(key string) {
		if conn == nil || conn.Broken() != nil {
			conn, _ = client.Dial(h.t.Context(), node, client.Options{Timeout: time.Minute}) // fails while the node is down
		} else if v, err := conn.Do(h.t.Context(), "HGET", key, "f"); err == nil {
			value, _ := strconv.Atoi(v.Text)
			h.shownAt.LoadOrStore(value, h.now())
		}
	}
}

// pipeline sends the requests for ops together, and records the replies. No failover excuses an error.
func (h *history) pipeline(id int, conn *client.Conn, ops []operation, requests [][]string) error {
	call := h.now()
	for _, request := range requests {
		conn.Send(request...)
	}
	for _, o := range ops {
		v, err := conn.Receive(h.t.Context())
		if err != nil {
			return err
		}
		if len(v.Elems) == 2 {
			v = v.Elems[1]
		}
		value, _ := strconv.Atoi(v.Text) // 0 before the first write
		h.add(porcupine.Operation{ClientId: id, Input: o, Output: value, Call: call, Return: h.now()})
	}
	return nil
}
