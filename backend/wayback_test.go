package backend_test

import (
	"fmt"
	"strings"
	"testing"

	"holdfast/backend/netio/testkit"
	"holdfast/backend/protocol"
)

// The nodes have lost everything but the files that define the old server's user. That server has the last copy.
func TestEmptiedNodesSendTheWayBackNoSnapshot(t *testing.T) {
	t.Parallel()
	const wayBack, other = protocol.WayBackName + ":former", "other"
	start := func(managed string) *process {
		n := &savingNode{t: t, home: t.TempDir(), flags: []string{"--managed", managed}}
		n.edit("redis.conf", "user "+wayBack+" on >secret +@all\nuser "+other+" on >secret +@all\n")
		n.start()
		return n.process
	}
	check := func(what string, p *process) {
		t.Log(what)
		for user, want := range map[string]string{wayBack: "-NOMASTERLINK", other: "+FULLRESYNC"} {
			conn := p.dialLines()
			fmt.Fprintf(conn, "AUTH %s secret\r\nPSYNC %s 1\r\n", user, strings.Repeat("a", 40))
			conn.reply("+OK").reply(want).Close()
		}
	}
	check("a node that no sentinel has reached", start("auto"))

	master, replica := start("yes"), start("yes")
	master.group("", "SEAL g 1")
	master.group("", "PROMOTE g 1 "+master.fact("g 1 1 0", "run-id")+" 1 0")
	check("a master that does not serve yet", master)

	replica.group("", fmt.Sprint("FOLLOW g 1 127.0.0.1 ", master.port))
	testkit.Eventually(t, "the replica is connected", func() bool { return replica.info("master_link_status") == "up" })
	check("its replica", replica)

	testkit.Eventually(t, "the master serves", func() bool { return master.fact("g 1 1 1", "serving") == "1" })
	check("a master whose sentinels know of no server", master)
}
