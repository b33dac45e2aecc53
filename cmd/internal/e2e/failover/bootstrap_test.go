package failover

import (
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"holdfast/backend/netio/freeport"
	"holdfast/backend/netio/testkit"
	"holdfast/cmd/internal/e2e/harness"
	"holdfast/cmd/internal/up"
	"holdfast/cmd/internal/view"
	"holdfast/election/topology"
)

// secondSentinels starts a separate group of three sentinels that monitors the same nodes, as
// happens with a copied file or a new bootstrap. It returns their addresses.
func secondSentinels(c *harness.Cluster) (addrs []string) {
	c.T.Helper()
	base := freeport.Range(c.T, 6)
	var members []string
	for i := range 3 {
		members = append(members, fmt.Sprintf("x%d=%s", i, harness.Local(base+3+i)))
	}
	for i := range 3 {
		nodes := harness.AddressesOf(c.State().Nodes)
		dir := c.T.TempDir()
		file := filepath.Join(dir, "sentinel.toml")
		text := fmt.Sprintf("[raft]\nid = \"x%d\"\nmembers = [\"%s\"]\n[[monitor]]\nname = %q\nmaster = %q\nreplicas = [%q, %q]\ndown-after-milliseconds = 1000\n",
			i, strings.Join(members, `", "`), up.Group, nodes[0], nodes[1], nodes[2])
		harness.WriteFile(c.T, file, text)
		cmd := exec.Command(harness.Program(), "sentinel", file, "--port", fmt.Sprint(base+i), "--dir", dir)
		harness.Spawn(c.T, cmd)
		addrs = append(addrs, harness.Local(base+i))
	}
	return addrs
}

func obeysOthers(t *topology.Topology) bool {
	return strings.Contains(t.Reason, "obeys other sentinels of this group")
}

// A second group of sentinels cannot take over nodes that already have sentinels, and reports
// why. An operator can transfer the nodes; the first group then reports that.
func TestSecondGroupOfSentinels(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	c := harness.StartCluster(t, harness.Fast)
	epoch := c.Epoch()
	second := secondSentinels(c)
	c.AwaitTopologyAt(second, "the second sentinels say whom the nodes obey", obeysOthers)
	if harness.MustDo(t, c.Proxy(), "SET", "k", "v"); c.Epoch() != epoch {
		t.Errorf("epoch %d, it was %d: the second sentinels have taken something over", c.Epoch(), epoch)
	}
	harness.AwaitDo(t, 20*time.Second, second[0], "SENTINEL", "FAILOVER", up.Group, "FORCE")
	c.AwaitTopologyAt(second, "the second sentinels have a master", (*topology.Topology).Serves)
	c.AwaitTopologyAt(harness.AddressesOf(c.State().Sentinels), "the first ones say whom the nodes obey", obeysOthers)
}

// Sentinels that are bootstrapped again after the raft log was lost take over automatically once
// the old ones are silent, and keep every acknowledged write.
func TestSentinelsFoundedAnew(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	c := harness.StartCluster(t, harness.Fast+"--restart-after 0s")
	harness.MustDo(t, c.Proxy(), "SET", "k", "v")
	for _, p := range c.State().Sentinels {
		c.Kill(p)
	}
	second := secondSentinels(c)
	c.AwaitTopologyAt(second, "the new sentinels have a master", (*topology.Topology).Serves)
	top, err := view.AskTopology(t.Context(), second, up.Group)
	if err != nil {
		t.Fatal(err)
	}
	if got := harness.MustDo(t, top.Master.Addr, "GET", "k"); got != "v" || top.Epoch < 2 {
		t.Errorf("in epoch %d k is %q", top.Epoch, got)
	}
	harness.Await(t, 10*time.Second, "the master takes writes", func() error {
		if v, err := harness.Do(t, 5*time.Second, top.Master.Addr, "SET", "k", "w"); err != nil || v.Text != "OK" {
			return errors.Join(err, fmt.Errorf("it says %q", v.Text))
		}
		return nil
	})
}
