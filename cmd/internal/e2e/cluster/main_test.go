// Package cluster tests the proxy in front of a real Redis Cluster, with verified loads, random sessions and
// client libraries, while slots move and masters fail.
package cluster

import (
	"slices"
	"testing"
	"time"

	"holdfast/backend/netio/clustertest"
	"holdfast/backend/netio/freeport"
	"holdfast/backend/netio/testkit"
	"holdfast/backend/resp"
	"holdfast/cmd/internal/e2e/harness"
)

func TestMain(m *testing.M) { harness.Main(m) }

// endpoint is a proxy in front of three masters, each of which has a replica.
type endpoint struct {
	*clustertest.Cluster
	t     *testing.T
	proxy *harness.Service
}

func startEndpoint(t *testing.T) *endpoint {
	e := &endpoint{Cluster: clustertest.Start(t, 3, 1, "--logfile", "log"), t: t}
	e.proxy = harness.NewService(t, "proxy", t.TempDir(), freeport.Port(t),
		"cluster "+e.Seeds(), "cluster-split yes", "event-loops 2", "hold-timeout 60s", "connect-timeout 10s")
	e.proxy.Start(t)
	harness.AwaitDo(t, 20*time.Second, e.Addr(), "DBSIZE")
	return e
}

func (e *endpoint) Addr() string { return harness.Local(e.proxy.Port) }

func (e *endpoint) reload() { harness.ReplaceProxy(e.t, e.proxy.Process.PID, e.proxy.Log) }

// masterAfter returns the next master, in a cycle through all masters.
func (e *endpoint) masterAfter(n *clustertest.Node) *clustertest.Node {
	masters := e.Masters()
	return masters[(slices.Index(masters, n)+1)%len(masters)]
}

// moveSlotOf moves the slot of a key to another master.
func (e *endpoint) moveSlotOf(key string) {
	slot := e.Slot(key)
	e.MoveSlots(slot, slot, e.masterAfter(e.Owner(slot)))
}

// awaitReplication waits until the replica has what the master has now. After a full resync, Redis may take a second
// to send the first write.
func (e *endpoint) awaitReplication(master, replica *clustertest.Node) {
	offset := func(n *clustertest.Node) int64 {
		return resp.ParseInfo(n.Do("INFO", "replication").Text).Int("master_repl_offset")
	}
	want := offset(master)
	testkit.Eventually(e.t, "the replica has caught up", func() bool { return offset(replica) >= want })
}
