package backend_test

import (
	"crypto/sha1"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"holdfast/backend/client"
	"holdfast/backend/netio/testkit"
)

// doAll makes requests whose words may contain blanks.
func doAll(t *testing.T, c *client.Conn, requests ...[]string) {
	t.Helper()
	for _, words := range requests {
		if _, err := ask(t, c, words...); err != nil {
			t.Fatalf("%q: %v", words, err)
		}
	}
}

// setupOf returns what clients can see of a node's setup.
func setupOf(t *testing.T, p *process) string {
	t.Helper()
	var b strings.Builder
	for _, script := range []string{"return 1", "return 2", "return 3"} {
		fmt.Fprintln(&b, p.must("SCRIPT EXISTS " + fmt.Sprintf("%x", sha1.Sum([]byte(script)))).Elems[0].Int)
	}
	for _, name := range []string{"notify-keyspace-events", "maxmemory", "client-output-buffer-limit", "busy-reply-threshold"} {
		fmt.Fprintln(&b, strings.Join(p.must("CONFIG GET "+name).Strings(), " "))
	}
	fmt.Fprintln(&b, strings.Join(p.must("ACL LIST").Strings(), "\n"))
	return b.String()
}

// takesOver makes p the master of an epoch, which the others follow. Those that are no process any
// more are left out.
func takesOver(t *testing.T, p *process, epoch int, others ...*process) {
	t.Helper()
	p.group("", fmt.Sprintf("SEAL g %d", epoch))
	var members []string
	for _, r := range others {
		members = append(members, r.group("", fmt.Sprintf("SEAL g %d", epoch)).Pairs()["incarnation"].Text)
	}
	p.group("", fmt.Sprintf("PROMOTE g %d %s %d %d %s", epoch, p.fact(fmt.Sprintf("g 1 %d 0", epoch), "run-id"), epoch, min(1, len(others)), strings.Join(members, " ")))
	for _, r := range others {
		r.group("", fmt.Sprintf("FOLLOW g %d 127.0.0.1 %d", epoch, p.port))
	}
	testkit.Eventually(t, "the new master serves", func() bool { return p.fact(fmt.Sprintf("g 1 %d %d", epoch, epoch), "serving") == "1" })
}

// What clients change at the master of a group holds at every node of it, also at one that comes
// later, and at the next master.
func TestSetupOfAGroup(t *testing.T) {
	t.Parallel()
	all := found(t, 3, 2)
	m, a, b := all[0], all[1], all[2]
	own := strings.Join(a.must("CONFIG GET loglevel").Strings(), " ")
	doAll(t, m.data,
		[]string{"SCRIPT", "LOAD", "return 1"}, []string{"EVAL", "return 2", "0"},
		[]string{"CONFIG", "SET", "notify-keyspace-events", "KEx", "maxmemory", "64gb", "loglevel", "warning"},
		[]string{"CONFIG", "SET", "client-output-buffer-limit", "pubsub 64mb 16mb 90"}, []string{"CONFIG", "SET", "lua-time-limit", "1234"},
		[]string{"ACL", "SETUSER", "alice", "on", ">p", "+get", "~a*", "(+set ~b)"}, []string{"ACL", "SETUSER", "bob", "on", ">p"}, []string{"ACL", "DELUSER", "bob"})
	want := setupOf(t, m)
	for _, p := range []*process{a, b} {
		if got := setupOf(t, p); got != want { // the replies have waited until both replicas had it
			t.Errorf("a replica has\n%s\nwant\n%s", got, want)
		}
	}
	if got := strings.Join(a.must("CONFIG GET loglevel").Strings(), " "); got != own {
		t.Errorf("the log level, which is each node's own, is %s", got)
	}

	a.must("CONFIG SET maxmemory 128gb") // holds at this replica for as long as it is one
	takesOver(t, a, 2, b, m)
	if got := setupOf(t, a); got != want {
		t.Errorf("the next master has\n%s\nwant\n%s", got, want)
	}
	if _, err := ask(t, a.as("alice"), "GET", "a1"); err != nil {
		t.Error(err)
	}

	doAll(t, a.data, []string{"SCRIPT", "FLUSH"}, []string{"EVAL", "return 3", "0"}, []string{"CONFIG", "SET", "maxmemory", "0"}, []string{"ACL", "DELUSER", "alice"})
	want = setupOf(t, a)
	late := begin(t, t.TempDir(), "--managed", "yes")
	testkit.Eventually(t, "it is loaded", func() bool { return late.fact("g 0 0 0", "loading") == "0" })
	late.group("", fmt.Sprintf("FOLLOW g 2 127.0.0.1 %d", a.port))
	for _, p := range []*process{m, b, late} {
		testkit.Eventually(t, "all nodes have the same setup", func() bool { return setupOf(t, p) == want })
	}
}

// A node of a group has its setup again after a restart, from a snapshot and from each form of the
// append-only file. Nobody else takes it from these files.
func TestSetupInFiles(t *testing.T) {
	t.Parallel()
	for name, flags := range map[string][]string{
		"snapshot":              {"--save", "3600 1"},
		"append-only file":      {"--appendonly", "yes"},
		"append-only, commands": {"--appendonly", "yes", "--aof-use-rdb-preamble", "no"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			p := found(t, 2, 1, flags...)[0]
			before := setupOf(t, p)
			change := func(memory string) {
				doAll(t, p.data, []string{"SCRIPT", "LOAD", "return 1"}, []string{"CONFIG", "SET", "maxmemory", memory}, []string{"ACL", "SETUSER", "alice", "on", ">p"})
			}
			change("64gb")
			if name != "snapshot" {
				p.must("BGREWRITEAOF")
				testkit.Eventually(t, "the file is rewritten", func() bool { return strings.Contains(p.must("INFO persistence").Text, "aof_rewrite_in_progress:0") })
				change("32gb")
			}
			p.must("SET k v")
			want := setupOf(t, p)
			p.stop()
			again := begin(t, p.dir, append(flags, "--managed", "yes")...)
			testkit.Eventually(t, "it is loaded", func() bool { return again.fact("g 0 0 0", "loading") == "0" })
			if got := setupOf(t, again); got != want {
				t.Errorf("after the restart:\n%s\nwant\n%s", got, want)
			}
			again.stop()
			alone := begin(t, p.dir, append(flags, "--managed", "no")...)
			testkit.Eventually(t, "it is loaded", func() bool { _, err := ask(t, alone.data, "GET", "k"); return err == nil })
			if got := setupOf(t, alone); got != before {
				t.Errorf("without a group:\n%s\nwant\n%s", got, before)
			}
		})
	}
}

// While a replica of an earlier release is connected, the master writes nothing that it does not
// know. When it has gone, the others get everything at once.
func TestSetupWaitsForOldReplicas(t *testing.T) {
	t.Parallel()
	all := found(t, 2, 0, "--repl-ping-replica-period", "3600") // a ping would move the offset
	m, r := all[0], all[1]
	m.group("", fmt.Sprintf("PROBE g 1 1 1 %s 3600000", m.fact("g 1 1 1", "nonce"))) // a lease
	testkit.Eventually(t, "the replica follows", func() bool { return r.fact("g 1 1 1", "link") == "up" })
	old, before := newMuteAs(t, m, "old"), setupOf(t, r)
	doAll(t, m.data, []string{"SET", "k", "v"})
	testkit.Eventually(t, "both are equal", func() bool { return r.fact("g 1 1 1", "offset") == m.fact("g 1 1 1", "offset") })
	at := m.fact("g 1 1 1", "offset")
	doAll(t, m.data, []string{"CONFIG", "SET", "maxmemory", "64gb"}, []string{"EVAL", "return 1", "0"}, []string{"SCRIPT", "LOAD", "return 2"},
		[]string{"ACL", "SETUSER", "alice", "on"})
	if now := m.fact("g 1 1 1", "offset"); now != at || setupOf(t, r) != before {
		t.Errorf("something was written: the stream ends at %s, before at %s", now, at)
	}
	old.Close()
	testkit.Eventually(t, "the replica has the setup", func() bool { return setupOf(t, r) == setupOf(t, m) })
}

// A replica that comes back with files of an earlier release, which have no setup, gets it although
// it needs no full resync.
func TestSetupForAnUpgradedReplica(t *testing.T) {
	t.Parallel()
	all := found(t, 2, 0)
	m, r := all[0], all[1]
	m.group("", fmt.Sprintf("PROBE g 1 1 1 %s 3600000", m.fact("g 1 1 1", "nonce"))) // a lease
	old := newMuteAs(t, m, "old")                                                    // keeps the setup out of the stream and of the snapshot
	doAll(t, m.data, []string{"CONFIG", "SET", "maxmemory", "64gb"}, []string{"SET", "k", "v"})
	testkit.Eventually(t, "both are equal", func() bool {
		return r.info("master_link_status") == "up" && r.fact("g 1 1 1", "offset") == m.fact("g 1 1 1", "offset")
	})
	sub := newMuteAs(t, r, "sub")
	r.must("SAVE")
	r.stop()
	sub.Close()
	old.Close()
	r = begin(t, r.dir, "--managed", "yes", "--save", "")
	testkit.Eventually(t, "it is loaded", func() bool { return r.fact("g 1 1 1", "loading") == "0" })
	full := m.info("sync_full")
	r.group("", fmt.Sprintf("FOLLOW g 1 127.0.0.1 %d", m.port))
	testkit.Eventually(t, "the replica has the setup", func() bool { return setupOf(t, r) == setupOf(t, m) })
	if now := m.info("sync_full"); now != full {
		t.Errorf("%s full resyncs, before %s", now, full)
	}
}

// A replaced master has changed what its successor does not know of. It takes the successor's setup,
// and what nobody has set is as before.
func TestSetupOfAReplacedMaster(t *testing.T) {
	t.Parallel()
	all := found(t, 2, 1)
	m, b := all[0], all[1]
	doAll(t, m.data, []string{"CONFIG", "SET", "maxmemory", "64gb"}, []string{"SCRIPT", "LOAD", "return 1"}, []string{"ACL", "SETUSER", "alice", "on", ">p"})
	replace(t, m, b)
	for _, line := range []string{"CONFIG SET maxmemory 128gb", "CONFIG SET busy-reply-threshold 7", "SCRIPT FLUSH", "ACL SETUSER alice off", "ACL SETUSER bob on >p"} {
		m.wrote(line)
	}
	doAll(t, b.data, []string{"EVAL", "return 2", "0"})
	m.followed(t, b)
	if got, want := setupOf(t, m), setupOf(t, b); got != want {
		t.Errorf("the old master has\n%s\nwant\n%s", got, want)
	}
}

// The setup in a snapshot of another group changes nothing.
func TestSetupOfAnotherGroup(t *testing.T) {
	t.Parallel()
	m := found(t, 2, 1)[0]
	before := setupOf(t, m)
	doAll(t, m.data, []string{"CONFIG", "SET", "maxmemory", "64gb"}, []string{"SCRIPT", "LOAD", "return 1"}, []string{"ACL", "SETUSER", "alice", "on"},
		[]string{"SET", "k", "v"}, []string{"SAVE"})
	dir := t.TempDir()
	data, err := os.ReadFile(filepath.Join(m.dir, "dump.rdb"))
	if err == nil {
		err = os.WriteFile(filepath.Join(dir, "dump.rdb"), data, 0o600)
	}
	if err == nil {
		err = os.WriteFile(filepath.Join(dir, "epoch"), []byte(`{"group":"other","promised_epoch":1}`), 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
	p := begin(t, dir, "--managed", "yes")
	testkit.Eventually(t, "it is loaded", func() bool { return strings.Contains(p.must("INFO persistence").Text, "\r\nloading:0") })
	if got := setupOf(t, p); got != before {
		t.Errorf("it has\n%s\nwant\n%s", got, before)
	}
}

// ACL LOAD at the master gives the whole group the users of its file. SIGHUP adds them, and removes none that another
// node has read.
func TestUsersOfAFileReachTheGroup(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "users.acl")
	write := func(text string) {
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	write("user alice on >p +get ~a\nuser bob on >p +get ~b\n")
	all := found(t, 2, 1, "--aclfile", file)
	write("user bob on >p +set ~b\nuser carol on >p +get ~c\n")
	all[0].must("ACL LOAD")
	if got := strings.Join(all[1].must("ACL USERS").Strings(), " "); got != "bob carol default" {
		t.Errorf("the replica's users are %s", got)
	}
	if got, want := setupOf(t, all[1]), setupOf(t, all[0]); got != want {
		t.Errorf("the replica has\n%s\nwant\n%s", got, want)
	}
	write("user bob on >p +set ~b\nuser dave on >p +get ~d\n")
	for i, want := range []string{"bob carol dave default", "bob dave default"} {
		all[i].node.Reread()
		testkit.Eventually(t, "the other node has the users "+want, func() bool {
			return strings.Join(all[1-i].must("ACL USERS").Strings(), " ") == want
		})
	}
}

// A user that ACL LOAD or SIGHUP drops has a new generation at every node when the file brings it back.
func TestUserDroppedFromAFileCountsAsDeleted(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "users.acl")
	write := func(text string) {
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	const alice, bob = "user alice on >p +@all\n", "user bob on >p +@all\n"
	write(alice + bob)
	all := found(t, 2, 1, "--aclfile", file)
	for i, load := range []func(){func() { all[0].must("ACL LOAD") }, func() { all[0].node.Reread(); all[1].node.Reread() }} {
		for _, step := range []struct{ file, users string }{{bob, "bob default"}, {alice + bob, "alice bob default"}} {
			write(step.file)
			load()
			testkit.Eventually(t, "the replica has the users "+step.users, func() bool {
				return strings.Join(all[1].must("ACL USERS").Strings(), " ") == step.users
			})
		}
		for _, p := range all {
			for user, want := range map[string]int{"alice": i + 2, "bob": 1} {
				conn := p.dial(p.port)
				_, refused := ask(t, conn, "AUTH", user, "p")
				if got, err := ask(t, conn, "HOLDFAST", "USER"); refused != nil || err != nil || got.Int != int64(want) {
					t.Errorf("round %d: %s at %s has generation %d (%v, %v), want %d", i, user, p.addr(), got.Int, refused, err, want)
				}
				conn.Close()
			}
		}
	}
}

// The new master would not replicate the script at its next use, because it has it already.
func TestPromotedReplicaSharesItsOwnScripts(t *testing.T) {
	t.Parallel()
	all := found(t, 2, 1)
	all[0].must("SCRIPT LOAD return(1)") // sends the whole setup, which replaces the replica's scripts
	sha := all[1].must("SCRIPT LOAD return(7)").Text
	all[1].awaitCopyOf(all[0]) // a full resync would bring the script too
	takesOver(t, all[1], 2, all[0])
	testkit.Eventually(t, "the other node has the script", func() bool { return all[0].must("SCRIPT EXISTS " + sha).Elems[0].Int == 1 })
}
