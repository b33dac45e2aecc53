package failover

import (
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"holdfast/backend/netio/testkit"
	"holdfast/cmd/internal/e2e/harness"
	"holdfast/election/topology"
)

func degraded(t *topology.Topology) bool { return t.Serves() && t.WriteAcks == 0 && t.Degraded }
func restored(t *topology.Topology) bool { return t.Serves() && t.WriteAcks == 1 && !t.Degraded }

// killReplicas kills every node but the master, and returns their addresses.
func killReplicas(c *harness.Cluster) (addrs []string) {
	c.T.Helper()
	master := c.Master()
	for _, n := range c.State().Nodes {
		if n.Addr != master.Addr {
			c.Kill(n)
			addrs = append(addrs, n.Addr)
		}
	}
	return addrs
}

// Without replicas, writes continue after a short pause. Once a replica returns they are
// confirmed again, so killing the master then loses nothing.
func TestWritesGoOnWithoutReplicas(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	// Both groups mostly wait for up to start something again. With t.Parallel they would queue behind all
	// other tests, and the package would end with only these two running.
	var groups sync.WaitGroup
	for _, nodes := range []int{2, 3} {
		groups.Go(func() {
			t.Run(fmt.Sprint(nodes, " nodes"), func(t *testing.T) { writesGoOnWithoutReplicas(t, nodes) })
		})
	}
	groups.Wait()
}

func writesGoOnWithoutReplicas(t *testing.T, nodes int) {
	c := harness.StartCluster(t, fmt.Sprintf("--nodes %d --down-after-milliseconds 1000 --restart-after 6s --hold-timeout 60s", nodes))
	c.AwaitHealthy()
	v := startLoad(t, c, 8)
	harness.AwaitWrites(t, v, 100)
	for round := range 2 {
		killReplicas(c)
		c.AwaitTopology("fewer confirmations", degraded)
		harness.AwaitWrites(t, v, 100)
		c.AwaitHealthy() // up has started them again
		c.AwaitTopology("confirmations again", restored)
		harness.AwaitWrites(t, v, 100)
		before := c.Master()
		c.Kill(before)
		c.AwaitTopology("the next master", func(t *topology.Topology) bool { return t.Serves() && t.Master.Addr != before.Addr })
		harness.AwaitWrites(t, v, 100)
		c.AwaitHealthy()
		c.AwaitTopology("confirmations with the old master", restored)
		t.Logf("round %d: %s after %s", round, c.Master().Addr, before.Addr)
	}
	if res := v.Stop(); res.Errors["UNAVAILABLE"] > 0 {
		t.Errorf("clients saw %v", res.Errors)
	}
	checkAudit(t, v)
}

// With write-acks-policy strict, no write is acknowledged before a replica has it. Reads continue.
func TestWritesWaitForReplicasWhenStrict(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	c := harness.StartCluster(t, "--nodes 3 --down-after-milliseconds 1000 --restart-after 6s --write-acks-policy strict "+
		"--write-acks-timeout 2m --hold-timeout 2m --consistency fresh")
	c.AwaitHealthy()
	harness.MustDo(t, c.Proxy(), "SET", "k", "before")
	killed := time.Now()
	killReplicas(c)
	for time.Since(killed) < time.Second { // several times the master's read time
		if v, err := harness.Do(t, 3*time.Second, c.Proxy(), "GET", "k"); v.Text != "before" {
			t.Fatalf("GET: %q, %v", v.Text, err)
		}
	}
	v, err := harness.Do(t, 2*time.Minute, c.Proxy(), "SET", "k", "during")
	took := time.Since(killed)
	if err != nil || v.Text != "OK" {
		t.Fatalf("SET: %q, %v", v.Text, err)
	}
	if took < 5*time.Second { // up starts replicas again after 6 s
		t.Errorf("it was answered after %v, when no replica was there", took)
	}
}

// A degraded master serves as long as sentinels grant it a lease, and no longer.
func TestALeaseEndsWithTheSentinels(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	c := harness.StartCluster(t, "--nodes 1 --restart-after 0 --hold-timeout 2m")
	harness.AwaitDo(t, 20*time.Second, c.Proxy(), "SET", "k", "1")
	node := c.State().Nodes[0].Addr
	s := &harness.Scenario{Cluster: c}
	s.Freeze(c.State().Sentinels...)
	t.Cleanup(func() { s.Thaw() })
	harness.Await(t, 20*time.Second, "the lease to run out", func() error {
		if _, err := harness.Do(t, time.Second, node, "SET", "k", "2"); err == nil || !strings.HasPrefix(err.Error(), "READONLY") {
			return errors.New("it serves")
		}
		return nil
	})
	s.Thaw()
	if _, err := harness.Do(t, 2*time.Minute, c.Proxy(), "SET", "k", "3"); err != nil {
		t.Errorf("a write that waited for the sentinels: %v", err)
	}
}

// Sentinels on the master's machine can see that its process is gone, and then do not wait for
// its lease to expire.
func TestADeadMastersLeaseIsNotWaitedFor(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	const lease = time.Minute // the longest
	c := harness.StartCluster(t, "--write-acks 0 --down-after-milliseconds 1000 --restart-after 0 --hold-timeout 3m --lease-milliseconds "+fmt.Sprint(lease.Milliseconds()))
	c.AwaitHealthy()
	harness.MustDo(t, c.Proxy(), "SET", "k", "1")
	c.Kill(c.Master())
	if _, took, err := heldWrite(t, c, "k"); err != nil || took > lease/2 {
		t.Errorf("a write after the master's death: %v, after %v; the lease is %v", err, took, lease)
	}
}
