package engine

import (
	"testing"

	"holdfast/backend/netio/clustertest"
	"holdfast/backend/netio/testkit"
)

// A master that answers polls does not count as serving while it refuses requests with -CLUSTERDOWN.
func TestHealthWithUnassignedSlot(t *testing.T) {
	t.Parallel()
	nodes := clustertest.Start(t, 1, 0)
	nodes.Each("CONFIG", "SET", "cluster-require-full-coverage", "yes")
	nodes.Each("CLUSTER", "DELSLOTS", "0")
	p, addr := startProxy(t, "--cluster", nodes.Seeds())
	c := connect(t, addr)
	awaitInfo(c, "proxy", "no shard serves: the master "+nodes.Nodes[0].Addr+" reports that the cluster is down")

	nodes.Each("CONFIG", "SET", "cluster-require-full-coverage", "no")
	nodes.Each("CLUSTER", "DELSLOTS", "1") // the node evaluates its state again
	testkit.Eventually(t, "the proxy is healthy", func() bool { return p.report.Conditions().Err() == nil })
	awaitInfo(c, "proxy", "slots-unassigned")
}
