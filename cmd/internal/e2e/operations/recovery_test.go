package operations

import (
	"errors"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"holdfast/backend/netio/testkit"
	"holdfast/cmd/internal/e2e/harness"
	"holdfast/cmd/internal/testonly/docpage"
)

// begin starts the group of separate-units.md.
func (s *site) begin(program string) {
	s.t.Helper()
	s.launch(program)
	s.whole()
}

func (s *site) launch(program string) {
	s.t.Helper()
	for m := 1; m <= 3; m++ {
		s.install(m, program)
	}
	s.do(docpage.Procedure(s.t, "separate-units.md", "Set up")[3:], 1, 2, 3) // install has written the three files
}

func (s *site) whole() string {
	s.t.Helper()
	return s.shell(1, s.here(1, "holdfast status --wait 1m"))
}

// set and has go through the proxy of a machine.
func (s *site) set(machine int, key, value string) {
	s.t.Helper()
	s.shell(machine, s.here(machine, "holdfast cli set "+key+" "+value))
}

func (s *site) has(machine int, key, value string) {
	s.t.Helper()
	if got := strings.TrimSpace(s.shell(machine, s.here(machine, "holdfast cli get "+key))); got != value {
		s.t.Errorf("%s is %q, want %q", key, got, value)
	}
}

// awaitValue is has for a write that went another way: a proxy may read from a replica that lacks it.
func (s *site) awaitValue(machine int, key, value string) {
	s.t.Helper()
	harness.Await(s.t, 20*time.Second, key+" is "+strconv.Quote(value), func() error {
		if got := strings.TrimSpace(s.shell(machine, s.here(machine, "holdfast cli get "+key))); got != value {
			return errors.New("it is " + strconv.Quote(got))
		}
		return nil
	})
}

func wants(t *testing.T, said string, words ...string) {
	t.Helper()
	for _, w := range words {
		if !strings.Contains(said, w) {
			t.Errorf("nothing says %q:\n%s", w, said)
		}
	}
}

// A night with a group of separate units: the commands of recovery.md are typed in the situations that they are for.
func TestManualForTheNight(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	s := newSite(t)
	s.begin(harness.Program())
	s.set(1, "abc", "hahahahah")

	s.lose(1)
	s.set(2, "def", "second") // held until there is another master
	lastFailover := docpage.Commands("holdfast cli -p 26379 info sentinel | grep last_failover")
	wants(t, s.eventually(docpage.Blocks{lastFailover}, 2), "to="+s.network, "cause=down")
	s.shell(1, "systemctl start holdfast-node holdfast-sentinel holdfast-proxy")
	s.whole()
	wants(t, s.do(docpage.Procedure(t, "operations.md", "Check the status"), 2), "master "+s.network, "BEHIND", "0 bytes", "last_failover:", "OK 3 usable")

	s.do(docpage.Procedure(t, "backup.md", "Save a snapshot"), 1)
	s.set(1, "abc", "nonsense")
	s.set(1, "later", "x")
	wants(t, s.do(docpage.Procedure(t, "backup.md", "Load a snapshot"), 1), "Restored 2 keys")
	s.awaitValue(2, "abc", "hahahahah")
	s.awaitValue(2, "later", "")
	s.set(1, "abc", "nonsense")
	s.do(withUnits(docpage.Procedure(t, "recovery.md", "Restore a very large data set"), "holdfast-node"), 1, 2, 3)
	s.has(2, "abc", "hahahahah")

	harness.WriteFile(t, s.root(2)+"/var/lib/holdfast/node/dump.rdb", "REDIS0011 and then nothing")
	s.do(withUnits(docpage.Procedure(t, "recovery.md", "Damaged files"), "holdfast-node"), 2)
	s.has(2, "abc", "hahahahah")
	s.damageTheOnlyData(2)
	wants(t, s.do(withUnits(docpage.Procedure(t, "recovery.md", "No other node has the data"), "holdfast-node"), 2), "Successfully truncated AOF")
	s.shell(1, "systemctl start holdfast-node")
	s.shell(3, "systemctl start holdfast-node")
	s.whole()
	s.has(1, "abc", "hahahahah")

	t.Log("the group gets a new id")
	s.do(withUnits(docpage.Procedure(t, "recovery.md", "Reset the group's id"), "holdfast-proxy holdfast-sentinel holdfast-node"), 1, 2, 3)
	s.has(1, "abc", "hahahahah")
}

// damageTheOnlyData stops all nodes. One of them keeps its data, in an append-only file that it cannot read.
func (s *site) damageTheOnlyData(machine int) {
	s.t.Helper()
	s.edit(machine, "# /etc/holdfast/node.toml\nappendonly = true\n")
	s.shell(machine, "systemctl restart holdfast-node")
	s.whole()
	for m := 1; m <= 3; m++ {
		if m != machine {
			s.shell(m, "systemctl stop holdfast-node")
			s.shell(m, "rm -rf "+s.root(m)+"/var/lib/holdfast/node/{dump.rdb,appendonlydir}")
		}
	}
	s.shell(machine, "systemctl stop holdfast-node")
	s.shell(machine, "echo nonsense >>$(ls "+s.root(machine)+"/var/lib/holdfast/node/appendonlydir/*.incr.aof | tail -1)")
	s.shell(machine, "systemctl start holdfast-node")
	harness.Await(s.t, 30*time.Second, "the status names the remedy", func() error {
		if out, _ := s.try(machine, s.here(machine, "holdfast status")); !strings.Contains(out, "may have the only copy") || !strings.Contains(out, "check-aof --fix") {
			return errors.New(out)
		}
		return nil
	})
}

// servesWithOneCopy succeeds if `holdfast status` fails, although the group serves.
var servesWithOneCopy = docpage.Commands(`(holdfast status || echo failed) | tr '\n' ' ' | grep 'serving: yes.*copies-missing.*failed'`)

// Most of what can be lost is lost: two nodes, two sentinels with their disks, then two machines.
func TestManualForDisasters(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	s := newSite(t)
	s.begin(harness.Program())
	s.set(1, "abc", "hahahahah")

	t.Log("two sentinels lose their disks")
	for _, m := range []string{"2", "3"} {
		s.kill(m, "holdfast-sentinel")
		os.RemoveAll(filepath.Join(s.dir, "machine"+m, "var/lib/holdfast/sentinel"))
	}
	s.set(1, "abc", "second")
	s.do(withUnits(docpage.Procedure(t, "recovery.md", "Most sentinels are lost"), "holdfast-sentinel"), 1, 2, 3)

	t.Log("two nodes are lost, the master among them")
	awaitBothHolders(t, s.sentinel(3), s.password)
	for _, m := range []string{"1", "2"} { // both at once: neither may take part in a failover
		s.service(m, "holdfast-node").Signal(syscall.SIGSTOP)
	}
	s.kill("1", "holdfast-node")
	s.kill("2", "holdfast-node")
	harness.Await(t, 20*time.Second, "the group waits for nodes", func() error {
		if out, _, status := harness.Execute(t, time.Minute, "status", "--file", s.root(3)+"/etc/holdfast/proxy.toml"); status == 0 || !strings.Contains(out, "FORCE") {
			return errors.New(out)
		}
		return nil
	})
	s.do(docpage.Procedure(t, "recovery.md", "Most nodes are lost"), 3)
	s.has(3, "abc", "second")
	s.eventually(docpage.Blocks{servesWithOneCopy}, 3)
	s.shell(1, "systemctl start holdfast-node")
	s.shell(2, "systemctl start holdfast-node")
	s.whole()

	t.Log("two machines are lost")
	s.lose(1)
	s.lose(2)
	s.do(docpage.Procedure(t, "separate-units.md", "Only one machine is left"), 3)
	s.has(3, "abc", "second")
	s.eventually(docpage.Blocks{servesWithOneCopy, docpage.Commands("holdfast cli -p 26379 sentinel reset mymaster\nholdfast status")}, 3)
}
