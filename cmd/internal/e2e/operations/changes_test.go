package operations

import (
	"fmt"
	"os/exec"
	"strings"
	"testing"
	"time"

	"holdfast/backend/netio/testkit"
	"holdfast/cmd/internal/e2e/harness"
	"holdfast/cmd/internal/testonly/docpage"
	"holdfast/conf"
)

// A group of the previous release is upgraded, gets another password and a fourth node, and talks by TLS at the
// end, by the commands for separate units. No restart or reload of a single sentinel costs the quorum.
func TestManualForChanges(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	released := harness.PreviousRelease(t)
	s := newSite(t)
	s.files = withRequirepass
	s.launch(released)
	s.whole()
	s.set(1, "abc", "hahahahah")
	s.quorum = newQuorumCheck(s, "SECRET", "NEW")

	for m := 1; m <= 3; m++ {
		s.upgrade(m, harness.Program())
	}
	s.do(docpage.Procedure(t, "upgrade.md", "Separate units"), 1, 2, 3)
	for m := 1; m <= 3; m++ {
		wants(t, s.shell(m, s.here(m, "holdfast cli -p 6379 info server")), "holdfast_version:"+conf.Version)
	}

	s.install(4, harness.Program())
	s.do(docpage.Procedure(t, "separate-units.md", "Add a node"), 4)
	s.lists(1, 4)
	s.whole() // a node is listed before it has the data
	wants(t, s.shell(4, s.here(4, "holdfast cli -p 6379 get abc")), "hahahahah")
	removal := docpage.Procedure(t, "separate-units.md", "Remove a node")
	s.do(removal[:1], 4)
	s.eventually(removal[1:], 1)
	if said := s.whole(); strings.Contains(said, s.ip(4)) {
		t.Errorf("the node is still there:\n%s", said)
	}

	secret := docpage.Procedure(t, "security.md", "Change requirepass")
	s.do(secret[:3], 1, 2, 3)
	s.eventually(secret[3:4], 1, 2, 3)
	s.do(secret[4:], 1, 2, 3)
	s.password = "NEW"
	s.awaitClosedRaftPorts()
	s.has(2, "abc", "hahahahah")
	if out, _, status := harness.Execute(t, time.Minute, "cli", "-h", s.ip(1), "-p", strings.TrimPrefix(s.proxy(1), s.ip(1)+":"), "-a", "SECRET", "get", "abc"); status == 0 {
		t.Errorf("the old password still works: %s", out)
	}

	s.do(docpage.Procedure(t, "separate-units.md", "Add a password to a running group").With("SECRET", "NEW"), 1, 2, 3)
	s.whole()
	s.wantClosed("SECRET", "NEW")

	s.returnToRequirepass(1, 2, 3)
	s.awaitClosedRaftPorts()
	s.wantClosed("SECRET", "NEW")

	s.quorum = nil // the components restart together
	s.installCertificate()
	secure := docpage.Procedure(t, "tls.md", "Your own certificates")
	s.do(secure[:2], 1, 2, 3)
	s.eventually(secure[2:3], 1, 2, 3)
	s.do(secure[3:], 1, 2, 3)
	s.has(3, "abc", "hahahahah")
	s.awaitClosedRaftPorts()
}

// A group moves to three other machines as separate-units.md says, and nothing of it is left on the old ones.
func TestManualForMoving(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	s := newSite(t)
	s.begin(harness.Program())
	s.wantClosed("wrong", "SECRET")
	s.set(1, "abc", "hahahahah")
	s.monitorAnotherGroup()

	address := func(machine int) string { return fmt.Sprint("10.0.0.", machine) }
	for m := 4; m <= 6; m++ {
		s.install(m, harness.Program())
		s.edit(m, "# /etc/holdfast/node.toml\nreplicaof = \"10.0.0.2:6379\"\n") // as in the file of a replica
		s.do(docpage.Procedure(t, "separate-units.md", "Add a node").With("10.0.0.4", address(m)), m)
		s.shell(m, "systemctl enable --now holdfast-proxy")
	}
	s.eventually(docpage.Blocks{docpage.Commands("# on each machine\nholdfast cli -p 6379 info replication | grep master_link_status:up")}, 4, 5, 6)
	for old := 1; old <= 3; old++ {
		s.do(docpage.Procedure(t, "separate-units.md", "Replace sentinels").With(
			"10.0.0.4", address(old+3), "s4", fmt.Sprint("s", old+3), "10.0.0.2", address(old), "s1", fmt.Sprint("s", old)), old+3)
	}
	for old := 1; old <= 3; old++ {
		removal := docpage.Procedure(t, "separate-units.md", "Remove a node").With("10.0.0.4", address(old), "10.0.0.1", "10.0.0.4")
		s.do(removal[:1], old)
		s.shell(old, "systemctl disable --now holdfast-sentinel holdfast-proxy")
		s.eventually(removal[1:], 4)
	}
	said := s.shell(4, s.here(4, "holdfast status"))
	for old := 1; old <= 3; old++ {
		if strings.Contains(said, "\n"+s.ip(old)+":") {
			t.Errorf("machine %d still belongs to the group:\n%s", old, said)
		}
	}
	s.has(5, "abc", "hahahahah")
	s.set(6, "abc", "moved")
}

// lists waits until the group has the node of a machine.
func (s *site) lists(from, machine int) {
	s.t.Helper()
	harness.Await(s.t, 20*time.Second, "the group lists the node", func() error {
		return harness.CheckText(s.shell(from, s.here(from, "holdfast status --wait 1m")), s.node(machine))
	})
}

// monitorAnotherGroup has the sentinels monitor a node that is not theirs, and then forget it.
func (s *site) monitorAnotherGroup() {
	s.t.Helper()
	node := harness.StartServer(s.t, exec.Command(harness.Program(), "node", "--requirepass", "PASSWORD"))
	s.others = append(s.others, fmt.Sprint("10.0.1.1 ", s.ports), strings.Replace(node, ":", " ", 1))
	s.do(docpage.Procedure(s.t, "separate-units.md", "Monitor several groups"), 1)
	// A sentinel learns the node's run id only with the right password.
	const loggedIn = "# on each machine\nholdfast cli -p 26379 sentinel master orders | grep -A1 -x runid | grep -Ex '[0-9a-f]{40}'"
	s.eventually(docpage.Blocks{docpage.Commands(loggedIn)}, 1, 2, 3)
	s.shell(2, s.here(2, "holdfast cli -p 26379 sentinel remove orders"))
}
