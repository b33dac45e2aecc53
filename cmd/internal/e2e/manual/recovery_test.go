package manual

import (
	"regexp"
	"testing"
	"time"

	"holdfast/cmd/internal/testonly/docpage"
)

const nodeDir = "/var/lib/holdfast/data/node"

// awaitOnDisk waits until the machine's append-only file has a text. A replica writes it a moment after the master.
func (m *machine) awaitOnDisk(text string) {
	m.t.Helper()
	m.await("cat "+nodeDir+"/appendonlydir/*.incr.aof", text)
}

// backup has the arguments of `holdfast backup` that name the machine's store.
const backup = `"$(sed -n 's/^backup-url = "\(.*\)"/\1/p' /etc/holdfast/holdfast.toml)" --credentials /etc/holdfast/backup-credentials`

// writeAndAwaitBackup sets a key, and waits until the backup has it.
func (m *machine) writeAndAwaitBackup(key string) {
	m.t.Helper()
	m.expect("OK", "set "+key+" 1")
	m.await("holdfast backup restore "+backup+" --output - 2>/dev/null", key)
}

// nextSecond waits until another second has begun, and returns its beginning.
func nextSecond() time.Time {
	next := time.Now().Truncate(time.Second).Add(time.Second)
	time.Sleep(time.Until(next))
	return next
}

func TestDataComesBack(t *testing.T) {
	story(t, func(t *testing.T, s *site) {
		s.startStore()
		_, b, _ := s.deploy()
		s.members = []int{2, 1, 3} // the commands are typed at a machine that does not have the first master
		b.expect("OK", "config set backup-interval 200ms maxmemory-policy volatile-lru")
		b.expect("OK", "mset order:1 a order:2 b cart:1 c")
		b.expect("OK", "acl setuser app on '>pw' '~*' +@read")
		b.expect("lib", `function load $'#!lua name=lib\nredis.register_function("one", function() return 1 end)'`)

		b.expect("OK", "flushall")
		b.expect("OK", "set cart:1 newer")
		b.awaitOnDisk("newer")
		s.do(docpage.Procedure(t, "recovery.md", "Undo a FLUSHALL"))
		b.expect("a b newer", "mget order:1 order:2 cart:1")

		b.expect("OK", "set state restored")
		b.awaitOnDisk("restored")
		before := nextSecond()
		b.expect("2", "del order:1 cart:1")
		b.expect("OK", "set order:2 newest")
		b.awaitOnDisk("newest")
		s.do(docpage.Procedure(t, "recovery.md", "Get some keys back").With("10m ago", before.Format(time.RFC3339)))
		b.expect("a newest", "mget order:1 order:2")
		b.expect("0", "exists cart:1")

		b.expect("OK", "flushall")
		b.writeAndAwaitBackup("after-flush")
		s.do(docpage.Procedure(t, "recovery.md", "From the backup"))
		b.expect("a newest 1", "mget order:1 order:2 after-flush")

		b.writeAndAwaitBackup("last-write")
		listed := regexp.MustCompile(`(?m)^group (\w+): \d{4}-`)
		if out := s.do(docpage.Procedure(t, "backup.md", "List and verify")); !listed.MatchString(out) {
			t.Error("the list has no range")
		}

		for _, m := range s.machines {
			m.lose()
		}
		s.members = []int{1, 2, 3}
		a, _, _ := s.deploy()
		rebuild := docpage.Procedure(t, "recovery.md", "Rebuild after losing all machines")
		groups := listed.FindAllStringSubmatch(s.do(rebuild[:1]), -1)
		if len(groups) != 2 {
			t.Fatalf("the list has %d groups, want the old and the new one", len(groups))
		}
		a.refuses("holdfast backup restore "+backup, "--group "+groups[0][1])
		sameShell := docpage.Commands(rebuild[0].Type() + rebuild[1].Type())
		s.do(docpage.Blocks{sameShell}.With(" OLD ", " "+groups[0][1]+" "))
		a.expect("a newest 1", "mget order:1 order:2 last-write")
		a.expect("1", "fcall one 0")
		a.expect("OK", "auth app pw")
		a.expect("maxmemory-policy volatile-lru", "config get maxmemory-policy")
	})
}

func TestFilesAreRepairedAndLoaded(t *testing.T) {
	story(t, func(t *testing.T, s *site) {
		s.startStore()
		a, b, c := s.deploy()

		s.do(docpage.Procedure(t, "backup.md", "Save a snapshot"))
		for _, restore := range []docpage.Blocks{
			docpage.Procedure(t, "backup.md", "Load a snapshot"),
			docpage.Procedure(t, "recovery.md", "Restore a very large data set"),
		} {
			c.expect("OK", "mset abc nonsense later 1")
			s.do(restore)
			c.expect("hahahahah", "mget abc later")
		}
		a.run("grep -q nonsense before.rdb")

		b.run("systemctl stop holdfast; echo damaged >" + nodeDir + "/appendonlydir/appendonly.aof.manifest")
		b.failsToLoad("appendonly.aof.manifest: the AOF manifest, line 1")
		s.do(docpage.Procedure(t, "recovery.md", "Damaged files"))
		b.expect("hahahahah", "-p 6379 get abc")

		for _, m := range []*machine{a, c} {
			m.run("systemctl stop holdfast; rm -rf " + nodeDir + "/{dump.rdb,appendonlydir}")
		}
		b.run("systemctl stop holdfast; echo nonsense >>$(ls " + nodeDir + "/appendonlydir/*.incr.aof | tail -1)")
		b.failsToLoad("check-aof")
		wants(t, s.do(docpage.Procedure(t, "recovery.md", "No other node has the data")), "Successfully truncated AOF")
		s.each("systemctl start holdfast")
		s.whole()
		a.expect("hahahahah", "get abc")
	})
}

// failsToLoad starts the machine, and waits for its node's complaint.
func (m *machine) failsToLoad(complaint string) {
	m.t.Helper()
	m.run(`: >"$JOURNAL"; systemctl start holdfast`)
	m.await(`cat "$JOURNAL"`, complaint)
}

func TestMostSentinelsAndNodesAreLost(t *testing.T) {
	story(t, func(t *testing.T, s *site) {
		s.startStore()
		a, b, c := s.deploy()

		for _, m := range []*machine{b, c} {
			m.run("systemctl stop holdfast; rm -r /var/lib/holdfast/data/sentinel/{raft.db,snapshots}")
		}
		a.await("holdfast status", "no sentinel leads") // a leader that has not noticed would send them its log
		s.each("systemctl start holdfast")
		s.do(docpage.Procedure(t, "recovery.md", "Most sentinels are lost"))
		c.expect("hahahahah", "get abc")

		if s.master() == c {
			c.expect("OK", "-p 26379 sentinel failover mymaster")
			c.await("holdfast cli -p 6379 role", "slave")
			s.whole()
		}
		c.await("holdfast cli -p 26379 info sentinel", ",holders=2,write_acks=1,")
		master, replica := a, b
		if s.master() == b {
			master, replica = b, a
		}
		masterPID, replicaPID := master.info("6379", "process_id"), replica.info("6379", "process_id")
		replica.run("kill -STOP " + replicaPID) // a node that is killed would be restarted
		master.run("kill -STOP " + masterPID)
		c.await("holdfast status", "FORCE")
		s.members = []int{3}
		s.do(docpage.Procedure(t, "recovery.md", "Most nodes are lost"))
		c.expect("hahahahah", "get abc")
		c.await("holdfast status || echo failed", "serving: yes", "copies-missing", "failed")
	})
}

func TestGroupIsBootstrappedAgain(t *testing.T) {
	story(t, func(t *testing.T, s *site) {
		s.startStore()
		a, b, c := s.deploy()

		s.do(docpage.Procedure(t, "recovery.md", "Reset the group's id"))
		c.expect("hahahahah", "get abc")
		c.await("echo $(holdfast backup list "+backup+" | grep -c ^group) ids", "2 ids")

		a.lose()
		b.lose()
		s.do(docpage.Procedure(t, "recovery.md", "Most machines are lost"))
		force := docpage.Section(t, "recovery.md", "Most nodes are lost")[0].Text
		c.await(`status=$(holdfast status) || true; echo "$status"; [[ $status != *FORCE* ]] || `+force, "serving: yes")
		c.expect("hahahahah", "get abc")
		c.expect("OK", "set abc alone")
		c.await("holdfast cli -p 26379 sentinel reset mymaster; holdfast status && echo succeeded", "succeeded")
	})
}
