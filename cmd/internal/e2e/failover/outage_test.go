package failover

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"holdfast/backend/netio/testkit"
	"holdfast/cmd/internal/e2e/harness"
	"holdfast/cmd/internal/load"
)

// Without sentinels the group cannot fail over, but its master keeps serving.
func TestWritesGoOnWithoutSentinels(t *testing.T) {
	testkit.Long(t)
	c := harness.StartCluster(t, "--down-after-milliseconds 1000 --restart-after 0")
	c.AwaitHealthy()
	v := startLoad(t, c, 8)
	harness.AwaitWrites(t, v, 100)
	for _, s := range c.State().Sentinels {
		c.Kill(s)
	}
	// Longer than down-after, to expose any component that waits for a sentinel.
	time.Sleep(3 * time.Second)
	harness.AwaitWrites(t, v, 100)
	res := v.Stop()
	if len(res.Errors) != 0 {
		t.Errorf("clients saw %v", res.Errors)
	}
	if limit := time.Duration(300**harness.DrillSlack) * time.Millisecond; res.WritePause > limit {
		t.Errorf("the pause was %v; at most %v passes", res.WritePause, limit)
	}
	checkAudit(t, v)
}

// With the master dead and no quorum to choose another, requests wait for
// hold-timeout and then say why; when the sentinels return the group recovers
// by itself.
func TestAnOutageIsNamedAndHeals(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	c := harness.StartCluster(t, "--down-after-milliseconds 1000 --restart-after 0 --hold-timeout 2s")
	c.AwaitHealthy()
	harness.MustDo(t, c.Proxy(), "SET", "before", "1")
	s, master := &harness.Scenario{Cluster: c}, c.Master()
	t.Cleanup(func() { s.Thaw() })
	s.Freeze(c.State().Sentinels[:2]...)
	c.Kill(master)
	_, took, err := heldWrite(t, c, "during")
	if err == nil || !strings.HasPrefix(err.Error(), "UNAVAILABLE ") || len(err.Error()) < len("UNAVAILABLE no master")-1 {
		t.Fatalf("a write without a master: %v, want UNAVAILABLE with a reason", err)
	}
	t.Logf("after %v: %v", took.Round(time.Millisecond), err)
	if took < 1500*time.Millisecond || took > 14*time.Second {
		t.Errorf("it was held for %v; hold-timeout is 2 s", took)
	}
	s.Thaw()
	harness.AwaitDo(t, 30*time.Second, c.Proxy(), "SET", "after", "1")
	harness.AwaitValue(t, c.Proxy(), "before", "1")
	if got := harness.MustDo(t, c.Proxy(), "EXISTS", "during"); got != "0" {
		t.Error("the write that was answered -UNAVAILABLE took effect")
	}
}

// With one replica frozen and the other dead, nobody can confirm a write with
// write-acks-policy strict; it must not be acknowledged.
func TestWithoutReplicasNothingIsAcknowledged(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	c := harness.StartCluster(t, "--nodes 2 --down-after-milliseconds 1000 --restart-after 0 --hold-timeout 2s "+
		"--write-acks-policy strict --write-acks-timeout 2s")
	c.AwaitHealthy()
	harness.MustDo(t, c.Proxy(), "SET", "k", "before")
	master := c.Master()
	for _, n := range c.State().Nodes {
		if n.Addr != master.Addr {
			c.Kill(n)
		}
	}
	v, err := harness.Do(t, time.Minute, c.Proxy(), "SET", "k", "during")
	if err == nil {
		t.Fatalf("a write that no replica has was answered %q", v.Text)
	}
	t.Log(err)
	for _, code := range []string{"NOACKS ", "UNKNOWN ", "UNAVAILABLE "} {
		if strings.HasPrefix(err.Error(), code) {
			return
		}
	}
	t.Errorf("the error names no known reason: %v", err)
}

// A group recovers automatically after all its components restart, whether they were stopped
// cleanly or killed.
func TestAWholeGroupComesBack(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	ports := harness.ClusterPorts(t)
	dir := t.TempDir()
	c := harness.StartClusterIn(t, dir, ports, harness.Fast)
	c.AwaitHealthy()
	first := epoch(t, c)
	harness.MustDo(t, c.Proxy(), "SET", "k", "v")
	c.Stop()

	again := harness.StartClusterIn(t, dir, ports, harness.Fast)
	again.AwaitHealthy()
	harness.AwaitValue(t, again.Proxy(), "k", "v")
	harness.MustDo(t, again.Proxy(), "SET", "k", "v2")
	harness.AwaitValue(t, again.Proxy(), "k", "v2")
	second := epoch(t, again)
	if second <= first {
		t.Errorf("epoch %d after epoch %d: epochs must rise", second, first)
	}
	again.KillEverything()

	last := harness.StartClusterIn(t, dir, ports, harness.Fast)
	last.AwaitHealthy()
	harness.MustDo(t, last.Proxy(), "SET", "k", "v3")
	if third := epoch(t, last); third <= second {
		t.Errorf("epoch %d after epoch %d: epochs must rise", third, second)
	}
}

// All nodes die at once and are started again one by one, while clients wait.
func TestAllNodesDieAndReturn(t *testing.T) {
	harness.Parallel(t)
	c := harness.StartCluster(t, harness.Fast)
	c.AwaitHealthy()
	for _, n := range c.State().Nodes {
		c.Kill(n)
	}
	if _, took, err := heldWrite(t, c, "k"); err != nil {
		t.Errorf("a write held through the restart of all nodes, for %v: %v", took, err)
	}
	c.AwaitHealthy()
}

// heldWrite sets the key while there is no master, and returns how long the reply took. A write
// that was already sent to the dead master fails with -UNKNOWN; the next one cannot.
func heldWrite(t *testing.T, c *harness.Cluster, key string) (reply string, took time.Duration, err error) {
	t.Helper()
	for range 3 {
		start := time.Now()
		v, err := harness.Do(t, 3*time.Minute, c.Proxy(), "SET", key, "1")
		if err == nil || !strings.HasPrefix(err.Error(), "UNKNOWN ") {
			return v.Text, time.Since(start), err
		}
	}
	t.Fatal("three writes in a row were sent to a master that was dead")
	return "", 0, nil
}

func epoch(t *testing.T, c *harness.Cluster) int64 {
	t.Helper()
	v, err := harness.Do(t, 10*time.Second, c.Master().Addr, "HOLDFAST", "EPOCH")
	if err != nil || len(v.Elems) != 2 {
		t.Fatalf("HOLDFAST EPOCH: %v, %v", v, err)
	}
	return v.Elems[0].Int
}

func startLoad(t *testing.T, c *harness.Cluster, clients int) *load.Verified {
	t.Helper()
	return startLoadOf(t, c, clients, 0.2, harness.LoadInterval())
}

// startLoadOf starts a verified load in which that share of the requests reads.
func startLoadOf(t *testing.T, c *harness.Cluster, clients int, reads float64, interval time.Duration) *load.Verified {
	t.Helper()
	return harness.StartLoad(t, load.VerifiedOptions{Addrs: []string{c.Proxy()}, Clients: clients, Reads: reads, Interval: interval})
}

func checkAudit(t *testing.T, v *load.Verified) {
	t.Helper()
	a, err := v.Audit(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if !a.Clean() || a.Acknowledged == 0 {
		t.Errorf("audit: %v", a)
	}
}

// An operator restores a snapshot into the empty directory of one node of a new group. The group
// adopts that data, and the other nodes replicate it.
func TestSnapshotRestoredIntoANewGroup(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	c := harness.StartCluster(t, harness.Fast)
	c.AwaitHealthy()
	harness.MustDo(t, c.Proxy(), "SET", "k", "v")
	harness.MustDo(t, c.Master().Addr, "SAVE")
	snapshot := filepath.Join(c.Master().Dir, "dump.rdb")
	c.Stop()

	dir := t.TempDir()
	home := filepath.Join(dir, "n1")
	err := os.Mkdir(home, 0o755)
	if err == nil {
		err = os.Rename(snapshot, filepath.Join(home, "dump.rdb"))
	}
	if err != nil {
		t.Fatal(err)
	}
	again := harness.StartClusterIn(t, dir, harness.ClusterPorts(t), harness.Fast)
	again.AwaitHealthy()
	harness.AwaitValue(t, again.Proxy(), "k", "v")
	harness.MustDo(t, again.Proxy(), "SET", "k", "v2")
	for _, n := range again.State().Nodes {
		harness.AwaitValue(t, n.Addr, "k", "v2")
	}
}
