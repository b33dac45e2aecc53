package engine

import (
	"fmt"
	"testing"

	"holdfast/backend/netio/redistest"
	"holdfast/backend/netio/testkit"
)

func TestSteadyLoadKeepsItsLinks(t *testing.T) {
	t.Parallel()
	r := redistest.Start(t)
	p, addr := startProxy(t, "--master", r.Addr, "--event-loops", "1")
	direct, visitor := connect(t, r.Addr), connect(t, addr)
	var workers []*conn
	for i := range 50 {
		workers = append(workers, connect(t, addr))
		direct.want("OK", "ACL", "SETUSER", itoa(i), "on", ">p", "~*", "+@all")
	}
	seen := map[*queueConn]bool{}
	for round := range 3 {
		for _, request := range [][]string{{"WATCH", "k"}, {"UNWATCH"}} {
			for _, c := range workers {
				c.want("OK", request...)
			}
		}
		for i := range 2 * len(workers) {
			visitor.want("OK", "AUTH", itoa(i/2), "p")
			visitor.want("OK", "SELECT", itoa(i%2))
		}
		opened := p.sumLoops(func(l *loop) (n int) {
			for pool := range l.pools {
				for _, nq := range pool.queues() {
					if !seen[nq.conn] {
						seen[nq.conn], n = true, n+1
					}
				}
			}
			return n
		})
		if round == 0 && opened < 150 || round == 2 && opened > 0 {
			t.Errorf("round %d has left %d new links", round, opened)
		}
	}
}

func TestIdleLinksMakeRoom(t *testing.T) {
	t.Parallel()
	for _, limit := range []struct{ dedicatedMax, maxClients string }{{"20", "100"}, {"0", "20"}} {
		r := redistest.Start(t)
		p, addr := startProxy(t, "--master", r.Addr, "--event-loops", "1", "--dedicated-max", limit.dedicatedMax)
		direct, other := connect(t, r.Addr), connect(t, addr)
		other.want("OK", "SELECT", "1")
		connectMany(t, addr, 20, "BLPOP jobs 0")
		testkit.Eventually(t, "all workers have links", func() bool { return p.links.dedicated.Load() == 20 })
		direct.do(append([]string{"RPUSH", "jobs"}, make([]string, 20)...)...)
		testkit.Eventually(t, "the links are idle", func() bool { return p.links.idle.Load() == 20 })
		direct.want("OK", "CONFIG", "SET", "maxclients", limit.maxClients)
		other.want("OK", "WATCH", "k")
	}
}

// Redis cannot close an idle link when another proxy needs its place.
func TestRushLeavesFewIdleLinksAtRedis(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	const workers = 2 * maxForeignIdle
	r := redistest.Start(t)
	p, addr := startProxy(t, "--master", r.Addr)
	connectMany(t, addr, workers, "BLPOP jobs 0")
	testkit.Eventually(t, "all workers have links", func() bool { return p.links.dedicated.Load() == workers })
	connect(t, r.Addr).do(append([]string{"RPUSH", "jobs"}, make([]string, workers)...)...)
	testkit.Within(t, 6*closeIdleEvery, "the surplus is closed", func() error {
		if n := p.links.dedicated.Load(); n > maxForeignIdle {
			return fmt.Errorf("%d links are open", n)
		}
		return nil
	})
}
