package backend_test

import (
	"fmt"
	"strconv"
	"strings"
	"testing"

	"holdfast/backend/netio/testkit"
)

// The address of a replica's master leads to a master of another group with a higher epoch, and then
// to one without a group.
func TestReplicaRefusesAnotherGroup(t *testing.T) {
	t.Parallel()
	nodes := found(t, 2, 1)
	master, replica := nodes[0], nodes[1]
	master.must("SET owner ours")
	other := begin(t, t.TempDir())
	other.must("SET owner theirs")
	other.group("", "PROMOTE other 9 "+other.group("", "SEAL other 9").Pairs()["run-id"].Text+" 1 0")

	for _, stranger := range []*process{other, begin(t, t.TempDir())} {
		replica.group("", fmt.Sprintf("FOLLOW g 1 127.0.0.1 %d", stranger.port))
		testkit.Eventually(t, "the replica names the stranger", func() bool {
			return strings.Contains(replica.must("INFO replication").Text, "other-group cannot replicate: "+stranger.addr())
		})
		if stats := stranger.must("INFO stats").Text; !strings.Contains(stats, "sync_full:0") {
			t.Errorf("the stranger was asked for its data:\n%s", stats)
		}
	}
	replica.group("", fmt.Sprintf("FOLLOW g 1 127.0.0.1 %d", master.port))
	testkit.Eventually(t, "the replica is back", func() bool { return strings.Contains(replica.must("INFO replication").Text, "master_link_status:up") })
	if got := replica.must("GET owner").Text; got != "ours" {
		t.Errorf("the replica has owner=%q", got)
	}
}

// The address of a replica's master leads to another replica of the group.
func TestReplicaInAGroupFollowsNoReplica(t *testing.T) {
	t.Parallel()
	nodes := found(t, 3, 1)
	master, neighbor, replica := nodes[0], nodes[1], nodes[2]
	linkUp := func(p *process) bool {
		return strings.Contains(p.must("INFO replication").Text, "master_link_status:up")
	}
	testkit.Eventually(t, "the neighbor could serve replicas", func() bool { return linkUp(neighbor) })

	replica.group("", fmt.Sprintf("FOLLOW g 1 127.0.0.1 %d", neighbor.port))
	testkit.Eventually(t, "the neighbor refuses the replica", func() bool {
		return strings.Contains(neighbor.must("INFO errorstats").Text, "errorstat_NOTMASTER")
	})
	if linkUp(replica) {
		t.Error("the replica follows its neighbor")
	}
	replica.group("", fmt.Sprintf("FOLLOW g 1 127.0.0.1 %d", master.port))
	testkit.Eventually(t, "the replica is back", func() bool { return linkUp(replica) })

	emptied := begin(t, t.TempDir()) // the group knows it, but it does not know the group
	neighbor.group("", "NODES g "+emptied.addr())
	neighbor.must("CONFIG RESETSTAT")
	emptied.must(fmt.Sprint("REPLICAOF 127.0.0.1 ", neighbor.port))
	testkit.Eventually(t, "the neighbor refuses an emptied node", func() bool {
		return strings.Contains(neighbor.must("INFO errorstats").Text, "errorstat_NOTMASTER")
	})

	outsider := begin(t, t.TempDir())
	outsider.must(fmt.Sprintf("REPLICAOF 127.0.0.1 %d", neighbor.port))
	testkit.Eventually(t, "a node without a group follows a replica", func() bool { return linkUp(outsider) })
}

// After a failover, the new master's address leads a replica back to the old master, which has not heard of the
// failover. The replica must not acknowledge writes that the new master will never have.
func TestSealedReplicaFollowsNoEarlierMaster(t *testing.T) {
	t.Parallel()
	nodes := found(t, 2, 1)
	old, replica := nodes[0], nodes[1]
	old.must("SET a 1")
	replica.group("", "SEAL g 2")
	attempts := func() int {
		count, _ := strconv.Atoi(old.info("total_connections_received"))
		return count
	}
	before := attempts()
	replica.group("", fmt.Sprintf("FOLLOW g 2 127.0.0.1 %d", old.port))

	writer := old.wire()
	writer.command("SET a 2")
	testkit.Eventually(t, "the replica has tried several times", func() bool { return attempts() > before+5 })
	writer.silent()
	if got := old.info("connected_slaves"); got != "0" {
		t.Errorf("the old master has %s replicas", got)
	}
}
