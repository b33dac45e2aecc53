package backend_test

import (
	"fmt"
	"strings"
	"testing"

	"holdfast/backend/netio/testkit"
)

// The master evicts by when keys were last read, and so has to hear of reads at replicas, also at
// those of a replica.
func TestReadsAtReplicasCountAtTheMaster(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	master, replica, below := begin(t, t.TempDir()), begin(t, t.TempDir()), begin(t, t.TempDir())
	replica.must(fmt.Sprintf("REPLICAOF 127.0.0.1 %d", master.port))
	below.must(fmt.Sprintf("REPLICAOF 127.0.0.1 %d", replica.port))
	master.must("SET model value")
	dump := master.must("DUMP model").Text
	const old = 1_000_000 // seconds
	restore := func(keys ...string) {
		t.Helper()
		for _, key := range keys {
			if _, err := ask(t, master.data, "RESTORE", key, "0", dump, "IDLETIME", fmt.Sprint(old)); err != nil {
				t.Fatal(err)
			}
		}
		testkit.Eventually(t, "the keys are everywhere", func() bool { return below.must("EXISTS "+keys[len(keys)-1]).Int == 1 })
	}
	restore("unread", "read", "readBelow", "last")
	replica.must("GET read")
	below.must("GET readBelow")
	for _, key := range []string{"read", "readBelow"} {
		testkit.Eventually(t, "the master knows that "+key+" was read", func() bool { return master.must("OBJECT IDLETIME "+key).Int < old/2 })
	}
	if idle := master.must("OBJECT IDLETIME unread").Int; idle < old {
		t.Errorf("a key that nobody has read counts as read %d seconds ago", idle)
	}
	for _, p := range []*process{master, replica} {
		p.must("CONFIG SET maxmemory-policy allkeys-lfu")
	}
	replica.must("CONFIG SET lfu-log-factor 0") // each read counts
	master.must("SET often value")
	testkit.Eventually(t, "the replica has the key", func() bool { return replica.must("EXISTS often").Int == 1 })
	for range 100 {
		replica.must("GET often")
	}
	testkit.Eventually(t, "the master knows how often the key was read", func() bool { return master.must("OBJECT FREQ often").Int >= 100 })
}

// A replica reads keys for writes such as COPY, which the master has counted already.
func TestReplicaCountsHitsOfClientsOnly(t *testing.T) {
	t.Parallel()
	master, replica := begin(t, t.TempDir()), begin(t, t.TempDir())
	replica.must(fmt.Sprintf("REPLICAOF 127.0.0.1 %d", master.port))
	has := func(keys string) {
		t.Helper()
		testkit.Eventually(t, "the replica has keys: "+keys, func() bool { return strings.Contains(replica.must("INFO keyspace").Text, "keys="+keys+",") })
	}
	master.must("SADD a 1")
	has("1")
	master.must("SUNIONSTORE b a none")
	master.must("COPY a c")
	has("3")
	replica.must("SMEMBERS a")
	stats := replica.must("INFO stats").Text
	if got := field(stats, "keyspace_hits") + " " + field(stats, "keyspace_misses"); got != "1 0" {
		t.Errorf("hits and misses of one read: %s", got)
	}
}
