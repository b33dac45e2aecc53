package failover

import (
	"strings"
	"testing"
	"time"

	"holdfast/backend/netio/testkit"
	"holdfast/cmd/internal/e2e/harness"
	"holdfast/cmd/internal/up"
	"holdfast/cmd/internal/view"
)

func groupID(c *harness.Cluster) string {
	c.T.Helper()
	t, err := view.AskTopology(c.T.Context(), harness.AddressesOf(c.State().Sentinels), up.Group)
	if err != nil || t.GroupID == "" {
		c.T.Fatalf("no id in %+v: %v", t, err)
	}
	return t.GroupID
}

// One command gives a stopped group a new id. Its data and its users stay.
func TestResetGroupID(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	dir := t.TempDir()
	c := harness.StartClusterIn(t, dir, harness.ClusterPorts(t), harness.Fast)
	c.AwaitHealthy()
	before := groupID(c)
	harness.MustDo(t, c.Proxy(), "ACL", "SETUSER", "app", "on", ">secret", "+@all")
	harness.MustDo(t, c.Proxy(), "SET", "k", "v")
	for path, want := range map[string]string{dir: "a node is running", c.State().Sentinels[0].Dir: "a sentinel is running", t.TempDir(): "no group id"} {
		if _, said, status := harness.Execute(t, time.Minute, "reset-group-id", path); status != 1 || !strings.Contains(said, want) {
			t.Errorf("%s: status %d, %q; want %q", path, status, said, want)
		}
	}
	c.Stop()
	if out, said, status := harness.Execute(t, time.Minute, "reset-group-id", dir); status != 0 || strings.Count(out, "Reset the ") != 6 {
		t.Fatalf("status %d: %s%s", status, out, said)
	}
	c = harness.StartClusterIn(t, dir, c.Ports(), harness.Fast)
	c.AwaitHealthy()
	if groupID(c) == before {
		t.Error("the id has not changed")
	}
	for _, n := range c.State().Nodes {
		harness.AwaitValue(t, n.Addr, "k", "v")
		harness.MustDo(t, n.Addr, "AUTH", "app", "secret")
	}
}
