package backend_test

import (
	"fmt"
	"strings"
	"testing"

	"holdfast/backend/netio/testkit"
	"holdfast/backend/protocol"
)

// Until a new master serves, no node knows whether the group has lost the data that the old server still has.
func TestOnlyTheServingMasterReplacesTheDataOfTheWayBack(t *testing.T) {
	t.Parallel()
	const wayBack, other = protocol.WayBackName + ":former", "other"
	start := func() *process {
		n := &savingNode{t: t, home: t.TempDir(), flags: []string{"--managed", "yes"}}
		n.edit("redis.conf", "user "+wayBack+" on >secret +@all\nuser "+other+" on >secret +@all\n")
		n.start()
		return n.process
	}
	expect := func(p *process, user, want string) {
		t.Helper()
		conn := p.dial(p.port)
		defer conn.Close()
		if _, err := ask(t, conn, "AUTH", user, "secret"); err != nil {
			t.Fatal(err)
		}
		reply, err := ask(t, conn, "PSYNC", strings.Repeat("a", 40), "1")
		if got := fmt.Sprint(reply.Text, err); !strings.Contains(got, want) {
			t.Errorf("%s at the %s: %s, want %s", user, p.info("role"), got, want)
		}
	}
	master, replica := start(), start()
	master.group("", "SEAL g 1")
	master.group("", "PROMOTE g 1 "+master.fact("g 1 1 0", "run-id")+" 1 0")
	replica.group("", fmt.Sprint("FOLLOW g 1 127.0.0.1 ", master.port))
	testkit.Eventually(t, "the replica is connected", func() bool { return replica.info("master_link_status") == "up" })
	for _, p := range []*process{master, replica} {
		expect(p, wayBack, "NOMASTERLINK")
		expect(p, other, "FULLRESYNC")
	}
	testkit.Eventually(t, "the master serves", func() bool { return master.fact("g 1 1 1", "serving") == "1" })
	expect(master, wayBack, "FULLRESYNC")
}
