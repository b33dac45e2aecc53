package compat

import (
	"net"
	"path/filepath"
	"testing"

	"holdfast/backend/netio/testkit"
	"holdfast/cmd/internal/e2e/harness"
)

// An operator removes a group, picks another master with REPLICAOF, and sends the same SENTINEL MONITOR
// to each sentinel, as with Redis.
func TestRearrangeARemovedGroup(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	c := harness.StartCluster(t, "--enable-debug-command yes --down-after-milliseconds 5000")
	c.AwaitHolders(2)
	old, replicas, leader := c.Master(), c.Replicas(), c.Leader().Addr
	next := replicas[0].Addr
	host, port, _ := net.SplitHostPort(next)
	harness.MustDo(t, c.Proxy(), "SET", "k", "before")
	harness.AwaitKey(t, next, "k", "before")
	testkit.AwaitReply(t, next, "REPLICAOF is not allowed", "REPLICAOF NO ONE")

	testkit.AwaitReply(t, leader, "OK", "SENTINEL REMOVE mymaster")
	harness.MustDo(t, old.Addr, "SET", "k", "removed")
	harness.AwaitKey(t, next, "k", "removed")
	testkit.AwaitReply(t, next, "OK", "REPLICAOF NO ONE")
	testkit.AwaitReply(t, old.Addr, "OK", "REPLICAOF "+host+" "+port)
	testkit.AwaitReply(t, replicas[1].Addr, "OK", "REPLICAOF "+host+" "+port)
	testkit.AwaitReply(t, next, "connected_slaves:2", "INFO replication")
	harness.MustDo(t, next, "APPEND", "k", " and rearranged")

	for _, p := range c.State().Sentinels {
		harness.MustDo(t, p.Addr, "SENTINEL", "MONITOR", "again", host, port, "2")
		testkit.AwaitReply(t, p.Addr, "Duplicate master name", "SENTINEL MONITOR again "+host+" "+port+" 2")
	}
	testkit.AwaitReply(t, leader, "holders=2", "INFO sentinel")
	testkit.AwaitReply(t, old.Addr, "REPLICAOF is not allowed", "REPLICAOF NO ONE")
	harness.AwaitKey(t, old.Addr, "k", "removed and rearranged")
}

// With the default of parallel-syncs, a second full resync waits until the first has been loaded.
func TestParallelSyncs(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	c := harness.StartCluster(t, "--enable-debug-command yes --down-after-milliseconds 5000")
	c.AwaitHolders(2)
	c.Fill(2000)
	master, replicas := c.Master(), c.Replicas()
	harness.MustDo(t, replicas[1].Addr, "CONFIG", "SET", "replica-priority", "0") // a holder might skip the queue
	testkit.AwaitReply(t, c.Leader().Addr, "slave-priority 0", "SENTINEL REPLICAS mymaster")
	harness.MustDo(t, replicas[0].Addr, "CONFIG", "SET", "key-load-delay", "100000")
	c.ForceFullResync(replicas[0])
	testkit.AwaitReply(t, replicas[0].Addr, "master_sync_in_progress:1", "INFO replication")
	log, waits := filepath.Join(master.Dir, "log"), "waits for those of other replicas"
	before := harness.CountInFile(t, log, waits)
	c.ForceFullResync(replicas[1])
	harness.AwaitLogged(t, log, waits, before+1)

	harness.MustDo(t, c.Leader().Addr, "SENTINEL", "SET", "mymaster", "parallel-syncs", "2")
	testkit.AwaitReply(t, replicas[1].Addr, "master_link_status:up", "INFO replication")
	testkit.AwaitReply(t, replicas[0].Addr, "master_link_status:down", "INFO replication")
	harness.MustDo(t, replicas[0].Addr, "CONFIG", "SET", "key-load-delay", "0")
}
