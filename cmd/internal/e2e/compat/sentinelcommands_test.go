package compat

import (
	"fmt"
	"net"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"holdfast/cmd/internal/e2e/harness"
)

// awaitReply repeats a request until its reply, or its error, contains want.
func awaitReply(t *testing.T, addr, want string, args ...string) {
	t.Helper()
	harness.Await(t, time.Minute, fmt.Sprint(args, " answers ", want), func() error {
		v, err := harness.Do(t, 10*time.Second, addr, args...)
		if got := fmt.Sprint(harness.Flatten(v), " ", err); !strings.Contains(got, want) {
			return fmt.Errorf("%s answers %s", addr, got)
		}
		return nil
	})
}

// An operator removes a group, picks another master with REPLICAOF, and sends the same SENTINEL MONITOR
// to each sentinel, as with Redis.
func TestRearrangeARemovedGroup(t *testing.T) {
	harness.Long(t)
	t.Parallel()
	c := harness.StartCluster(t, "--enable-debug-command yes --down-after-milliseconds 5000")
	c.AwaitHolders(2)
	old, replicas, leader := c.Master(), c.Replicas(), c.Leader().Addr
	next := replicas[0].Addr
	host, port, _ := net.SplitHostPort(next)
	harness.MustDo(t, c.Proxy(), "SET", "k", "before")
	harness.AwaitKey(t, next, "k", "before")
	awaitReply(t, next, "REPLICAOF is not allowed", "REPLICAOF", "NO", "ONE")

	awaitReply(t, leader, "OK", "SENTINEL", "REMOVE", "mymaster")
	harness.MustDo(t, old.Addr, "SET", "k", "removed")
	harness.AwaitKey(t, next, "k", "removed")
	awaitReply(t, next, "OK", "REPLICAOF", "NO", "ONE")
	awaitReply(t, old.Addr, "OK", "REPLICAOF", host, port)
	awaitReply(t, replicas[1].Addr, "OK", "REPLICAOF", host, port)
	awaitReply(t, next, "connected_slaves:2", "INFO", "replication")
	harness.MustDo(t, next, "APPEND", "k", " and rearranged")

	for _, p := range c.State().Sentinels {
		harness.MustDo(t, p.Addr, "SENTINEL", "MONITOR", "again", host, port, "2")
		awaitReply(t, p.Addr, "Duplicate master name", "SENTINEL", "MONITOR", "again", host, port, "2")
	}
	awaitReply(t, leader, "holders=2", "INFO", "sentinel")
	awaitReply(t, old.Addr, "REPLICAOF is not allowed", "REPLICAOF", "NO", "ONE")
	harness.AwaitKey(t, old.Addr, "k", "removed and rearranged")
}

// With the default of parallel-syncs, a second full resync waits until the first has been loaded.
func TestParallelSyncs(t *testing.T) {
	harness.Long(t)
	t.Parallel()
	c := harness.StartCluster(t, "--enable-debug-command yes --down-after-milliseconds 5000")
	c.AwaitHolders(2)
	c.Fill(2000)
	master, replicas := c.Master(), c.Replicas()
	harness.MustDo(t, replicas[1].Addr, "CONFIG", "SET", "replica-priority", "0") // a holder might skip the queue
	awaitReply(t, c.Leader().Addr, "slave-priority 0", "SENTINEL", "REPLICAS", "mymaster")
	harness.MustDo(t, replicas[0].Addr, "CONFIG", "SET", "key-load-delay", "100000")
	c.ForceFullResync(replicas[0])
	awaitReply(t, replicas[0].Addr, "master_sync_in_progress:1", "INFO", "replication")
	log, waits := filepath.Join(master.Dir, "log"), "waits for those of other replicas"
	before := harness.CountInFile(t, log, waits)
	c.ForceFullResync(replicas[1])
	harness.AwaitLogged(t, log, waits, before+1)

	harness.MustDo(t, c.Leader().Addr, "SENTINEL", "SET", "mymaster", "parallel-syncs", "2")
	awaitReply(t, replicas[1].Addr, "master_link_status:up", "INFO", "replication")
	awaitReply(t, replicas[0].Addr, "master_link_status:down", "INFO", "replication")
	harness.MustDo(t, replicas[0].Addr, "CONFIG", "SET", "key-load-delay", "0")
}
