package backend_test

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"holdfast/backend/internal/rdb"
	"holdfast/backend/netio/redistest"
	"holdfast/backend/netio/testkit"
	"holdfast/backend/resp"
)

const (
	// valkeySnapshot holds the hash h, whose field a expires at 2^42 ms, and whose field b does not.
	valkeySnapshot = "VALKEY080\x16\x01h\x02\x01a\x011\x00\x00\x00\x00\x00\x04\x00\x00\x01b\x012\xff\xff\xff\xff\xff\xff\xff\xff" + snapshotEnd

	// foreignBase is an empty snapshot with the replication position of another server.
	foreignBase = "VALKEY080\xfa\x07repl-id\x28" + foreignID + "\xfa\x0brepl-offset\x03100" + snapshotEnd
	foreignID   = "0123456789012345678901234567890123456789"

	// jsonModule is the encoded ID of the module type ReJSON-RL.
	jsonModule = "\x81\x45\xe2\x52\x38\xdf\x91\x2c\x03"
)

func dirWithFile(t *testing.T, name, content string) string {
	t.Helper()
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, name), []byte(content), 0o644); err != nil {
		t.Fatal(err)
	}
	return dir
}

// checkOnlyAExpires checks that each hash has the expiry times of the one in valkeySnapshot.
func (p *process) checkOnlyAExpires(keys ...string) {
	p.t.Helper()
	for _, key := range keys {
		if got := p.must("HPEXPIRETIME " + key + " FIELDS 2 a b").Elems; len(got) != 2 || got[0].Int != 1<<42 || got[1].Int != -1 {
			p.t.Errorf("the fields of %s expire at %v", key, got)
		}
	}
}

// addExpiringHash adds a hash like the one in valkeySnapshot, with more fields that do not expire.
func (p *process) addExpiringHash(key string, more int) {
	words := []string{"HSET", key, "a", "1", "b", "2"}
	for i := range more {
		words = append(words, strconv.Itoa(i), "value")
	}
	doAll(p.t, p.data, words)
	p.must(fmt.Sprintf("HPEXPIREAT %s %d FIELDS 1 a", key, int64(1<<42)))
}

func TestSnapshotOfValkey9(t *testing.T) {
	t.Parallel()
	begin(t, dirWithFile(t, "dump.rdb", valkeySnapshot)).loaded().checkOnlyAExpires("h")
	begin(t, dirWithFile(t, "appendonly.aof", valkeySnapshot), "--appendonly", "yes").loaded().checkOnlyAExpires("h")

	m := newScriptedMaster(t, valkeySnapshot)
	r, offset := m.replica()
	offset += m.send("HSETEX h KEEPTTL FIELDS 1 a 2.5") // what Redis 8 sends for HINCRBYFLOAT
	m.await("the write is acknowledged", func() bool { return m.acked == offset })
	r.checkOnlyAExpires("h")
	if got := r.must("HGET h a").Text; got != "2.5" {
		t.Errorf("the field is %q", got)
	}
	m.await("the replica has asked for the format of Valkey 9", func() bool { return m.version == "9.0.0" })
}

// A replica of Valkey 9.1 uses the snapshot of its full resync as the base file, with that position. Its
// later files are not the replication stream, so a node must not add their length and ask to continue there.
func TestPositionOfAForeignLogIsIgnored(t *testing.T) {
	t.Parallel()
	incr := string(resp.AppendCommand(nil, "INCR", "n"))
	p := begin(t, dirWithFile(t, "appendonly.aof", foreignBase+incr), "--appendonly", "yes").loaded()
	if report := p.must("INFO replication").Text; strings.Contains(report, foreignID) {
		t.Errorf("the node continues the history of the file:\n%s", report)
	}
	if got := p.must("GET n").Text; got != "1" {
		t.Errorf("the counter is %q", got)
	}
}

func TestExpiringFieldsSurviveARewrite(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	for _, preamble := range []string{"yes", "no"} {
		p := begin(t, t.TempDir(), "--appendonly", "yes", "--aof-use-rdb-preamble", preamble).loaded()
		p.addExpiringHash("small", 0)
		p.addExpiringHash("large", 20_000) // written from a frozen view
		p.must("BGREWRITEAOF")
		p.rewritten()
		p.stop()
		p = begin(t, p.dir, "--appendonly", "yes").loaded()
		p.checkOnlyAExpires("small", "large")
		if got := p.must("HLEN large").Int; got != 20_002 {
			t.Errorf("preamble %s: %d fields", preamble, got)
		}
	}
}

func TestUnsupportedDataStopsTheStart(t *testing.T) {
	t.Parallel()
	command := func(words ...string) string { return string(resp.AppendCommand(nil, words...)) }
	for _, c := range []struct{ file, content, want string }{
		{"dump.rdb", "REDIS0014\x1c\x01k\x00" + snapshotEnd, `key "k" in database 0 holds an array, which cannot be loaded. Delete`},
		{"appendonly.aof", "REDIS0012\x07\x01k" + jsonModule + "\x00" + snapshotEnd, "ReJSON-RL, which cannot be loaded. Delete"},
		{"appendonly.aof", command("RESTORE", "k", "0", string(rdb.Seal([]byte("\x07"+jsonModule+"\x00")))), `key "k" holds a module's value of type ReJSON-RL`},
		{"appendonly.aof", command("RESTORE", "k", "0", "\x00\x01v\x63\x00checksum"), "payload version"},
		{"appendonly.aof", command("JSON.SET", "k", "$", "1"), `'JSON.SET' reading the append only file (first argument "k")`},
		{"appendonly.aof", command("SET", "k", "v", "LATER"), "syntax error"},
		{"appendonly.aof", foreignBase + command("SET", "k", "v", "LATER"), "syntax error"},
	} {
		err := run(t, "--dir", dirWithFile(t, c.file, c.content), "--appendonly", "yes")
		if err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("got %v, want %q", err, c.want)
		}
	}
}

// The data of each newer server arrives by a full resync and by RESTORE. A Redis 7.0 that replicates
// from the node can apply the RESTORE too.
func TestFormatsOfNewerServers(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	attach := func(s *redistest.Server) *process {
		p := &process{t: t}
		_, port, _ := net.SplitHostPort(s.Addr)
		p.port, _ = strconv.Atoi(port)
		p.data = p.dial(p.port)
		return p
	}
	for _, program := range redistest.Newer(t) {
		source := attach(redistest.StartProgram(t, program, "--repl-diskless-sync-delay", "0"))
		node, old := begin(t, t.TempDir()).loaded(), attach(redistest.Start(t))
		restore := func(key string) {
			doAll(t, node.data, []string{"RESTORE", key, "0", source.must("DUMP " + key).Text})
		}
		for _, line := range []string{"SET s v", "XADD x 1-1 f v", "XGROUP CREATE x g 0", "XREADGROUP GROUP g c STREAMS x >"} {
			source.must(line)
		}
		if !strings.Contains(source.must("INFO server").Text, "valkey_version:8.") { // Valkey 8 has the payloads of Redis 7.2
			old.must(fmt.Sprint("REPLICAOF 127.0.0.1 ", node.port))
			testkit.Eventually(t, "Redis 7.0 follows", func() bool { return old.info("master_link_status") == "up" })
			restore("s")
			restore("x")
			testkit.Eventually(t, "Redis 7.0 has the keys", func() bool { return old.must("EXISTS s x").Int == 2 })
			old.must("REPLICAOF NO ONE")
			testkit.Eventually(t, "Redis 7.0 has left", func() bool { return node.info("connected_slaves") == "0" })
		}
		disputed := strings.Repeat("v", 16378) // servers differ in how a listpack holds this size
		source.must("XADD long 1-1 f " + disputed)
		restore("long")
		node.must("XRANGE long - +")
		node.must("RPUSH list a " + disputed + " b")
		for _, p := range []*process{source, old} {
			doAll(t, p.data, []string{"RESTORE", "list", "0", node.must("DUMP list").Text})
			if got := p.must("LRANGE list 0 -1").Strings(); strings.Join(got, "") != "a"+disputed+"b" {
				t.Errorf("%s: the list has changed", program)
			}
		}

		var hashes []string
		if _, err := ask(t, source.data, "HTTL", "h", "FIELDS", "1", "a"); err == nil {
			hashes = []string{"small", "large"}
		}
		for i, key := range hashes {
			source.addExpiringHash(key, 1000*i)
			restore(key)
		}
		node.checkOnlyAExpires(hashes...)

		node.must(fmt.Sprint("REPLICAOF 127.0.0.1 ", source.port))
		node.awaitReport("master_link_status:up")
		node.checkOnlyAExpires(hashes...)
		node.must("XRANGE long - +")
		if got := node.must("XPENDING x g").Elems[0].Int; got != 1 {
			t.Errorf("%s: %d pending entries", program, got)
		}
	}
}
