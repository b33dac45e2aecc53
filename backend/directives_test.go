package backend_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"holdfast/backend/internal/format/aof/disktest"
	"holdfast/backend/netio/testkit"
)

// lastReply runs commands that are separated by semicolons, and returns the last reply as text.
func (p *process) lastReply(commands string) (text string) {
	p.t.Helper()
	for command := range strings.SplitSeq(commands, ";") {
		text = flat(p.attempt(command))
	}
	return text
}

// The same commands get another reply after CONFIG SET.
func TestDirectivesChangeReplies(t *testing.T) {
	t.Parallel()
	p := begin(t, t.TempDir())
	const twoEntries, twoNodes = "XADD k 1 f v; XADD k 2 f v; XTRIM k MAXLEN ~ 1", "1 false"
	for _, c := range []struct{ name, value, commands, want string }{
		{"hash-max-listpack-entries", "1", "HSET k a 1 b 2; OBJECT ENCODING k", "hashtable"},
		{"hash-max-listpack-value", "1", "HSET k a long; OBJECT ENCODING k", "hashtable"},
		{"list-max-listpack-size", "1", "RPUSH k a b; OBJECT ENCODING k", "quicklist"},
		{"set-max-intset-entries", "1", "SADD k 1 2; OBJECT ENCODING k", "listpack"},
		{"set-max-listpack-entries", "1", "SADD k a b; OBJECT ENCODING k", "hashtable"},
		{"set-max-listpack-value", "1", "SADD k long; OBJECT ENCODING k", "hashtable"},
		{"zset-max-listpack-entries", "1", "ZADD k 1 a 2 b; OBJECT ENCODING k", "skiplist"},
		{"zset-max-listpack-value", "1", "ZADD k 1 long; OBJECT ENCODING k", "skiplist"},
		{"hll-sparse-max-bytes", "1", "PFADD k a; PFDEBUG ENCODING k", "dense"},
		{"stream-node-max-entries", "1", twoEntries, twoNodes},
		{"stream-node-max-bytes", "1", twoEntries, twoNodes},
		{"proto-max-bulk-len", "1mb", "SETRANGE k 1048576 x", "exceeds maximum allowed size"},
		{"acl-pubsub-default", "allchannels", "ACL DELUSER u; ACL SETUSER u +@all; ACL DRYRUN u PUBLISH c m", "OK"},
		{"acllog-max-len", "0", "ACL LOG RESET; AUTH nobody x; ACL LOG", "^0 false"},
		{"latency-tracking-info-percentiles", "42", "INFO latencystats", "p42="},
	} {
		original := p.must("CONFIG GET " + c.name).Elems[1].Text
		for _, value := range []string{c.value, original} {
			doAll(t, p.data, []string{"FLUSHALL"}, []string{"CONFIG", "SET", c.name, value})
			if got := p.lastReply(c.commands); strings.Contains("^"+got, c.want) != (value == c.value) {
				t.Errorf("%s %s: %s replies %.200q", c.name, value, c.commands, got)
			}
		}
	}
}

func TestLazyFreeDirectivesReplicateUnlink(t *testing.T) {
	t.Parallel()
	p := begin(t, t.TempDir(), "--maxmemory-policy", "allkeys-random")
	replica := p.wire()
	replica.command("SYNC")
	replica.Through("REDIS")
	for name, commands := range map[string]string{
		"lazyfree-lazy-expire":     "SET k v; PEXPIREAT k 1",
		"lazyfree-lazy-server-del": "SADD k a; SPOP k 2",
		"lazyfree-lazy-eviction":   "SET k v; CONFIG SET maxmemory 1; GET k; CONFIG SET maxmemory 0",
	} {
		for _, value := range []string{"yes", "no"} {
			p.lastReply("CONFIG SET " + name + " " + value + ";" + commands + "; PUBLISH c end-of-case")
			if got := replica.Through("end-of-case"); strings.Contains(strings.ToUpper(got), "UNLINK") != (value == "yes") {
				t.Errorf("%s %s: the replica gets %q", name, value, got)
			}
		}
	}
}

func TestDirectivesOfFiles(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	p := begin(t, t.TempDir(), flagWords("--appendonly yes --appenddirname journal --appendfilename log --enable-protected-configs yes")...).loaded()
	p.rewritten()
	content := func(pattern string) (all string) {
		names, _ := filepath.Glob(filepath.Join(p.dir, pattern))
		for _, name := range names {
			text, _ := os.ReadFile(name) // a rewrite may have removed it
			all += string(text)
		}
		return all
	}
	awaitContent := func(pattern, want string) {
		t.Helper()
		testkit.Eventually(t, pattern+" contains "+want, func() bool { return strings.Contains(content(pattern), want) })
	}
	value := strings.Repeat("x", 1000)
	p.lastReply("CONFIG SET aof-timestamp-enabled yes auto-aof-rewrite-percentage 1; SET k " + value)
	awaitContent("journal/log.*.incr.aof", "#TS:")

	doAll(t, p.data, []string{"CONFIG", "SET", "dbfilename", "other.rdb", "rdbcompression", "no", "save", "1 1"})
	p.must("CONFIG SET auto-aof-rewrite-min-size 1 aof-use-rdb-preamble no")
	awaitContent("other.rdb", value)
	awaitContent("journal/log.*.base.aof", value)
	p.rewritten()
	p.must("SET small growth") // far less than the default percentage
	awaitContent("journal/log.*.base.aof", "growth")
}

func TestWritesMayContinueAfterAFailedSave(t *testing.T) {
	t.Parallel()
	p := begin(t, t.TempDir(), "--save", "3600 1000", "--shutdown-on-sigterm", "nosave").loaded()
	if err := os.Mkdir(filepath.Join(p.dir, "dump.rdb"), 0o700); err != nil {
		t.Fatal(err)
	}
	p.must("BGSAVE")
	testkit.Eventually(t, "writes are refused", func() bool { return strings.HasPrefix(p.lastReply("SET k v"), "MISCONF") })
	p.must("CONFIG SET stop-writes-on-bgsave-error no")
	p.must("SET k v")
}

func TestNoSyncsDuringASnapshot(t *testing.T) {
	t.Parallel()
	disk := disktest.New()
	p := beginOn(t, disk, t.TempDir(), "--appendonly", "yes", "--appendfsync", "always").loaded()
	p.rewritten()
	p.lastReply("DEBUG POPULATE 5000; CONFIG SET rdb-key-save-delay 20000; BGSAVE")
	for _, value := range []string{"yes", "no"} {
		p.must("CONFIG SET no-appendfsync-on-rewrite " + value)
		testkit.Eventually(t, "it applies", func() bool {
			before := disk.Syncs()
			p.must("SET k v")
			return (disk.Syncs() == before) == (value == "yes")
		})
	}
}

func TestDirectivesOfShutdown(t *testing.T) {
	t.Parallel()
	for name, signal := range map[string]os.Signal{"shutdown-on-sigint": os.Interrupt, "shutdown-on-sigterm": syscall.SIGTERM} {
		p := begin(t, t.TempDir(), "--shutdown-timeout", "3600").loaded()
		newMute(t, p) // a replica that never catches up
		p.lastReply("SET k v; CONFIG SET shutdown-timeout 0 " + name + " save")
		p.node.Signal(signal)
		p.left()
		if _, err := os.Stat(filepath.Join(p.dir, "dump.rdb")); err != nil {
			t.Errorf("%s save: %v", name, err)
		}
	}
}

func TestDirectivesOfReplication(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	m, r := begin(t, t.TempDir()), begin(t, t.TempDir())
	m.must("CONFIG SET repl-diskless-sync-delay 3600 repl-diskless-sync-max-replicas 2 repl-ping-replica-period 3600")
	r.must("CONFIG SET bind-source-addr 127.0.0.2 replica-priority 7 replica-announced no")
	r.must(fmt.Sprint("REPLICAOF 127.0.0.1 ", m.port))
	testkit.Eventually(t, "the first replica connects", func() bool { return strings.Contains(m.must("INFO replication").Text, "ip=127.0.0.2") })
	m.wire().silent()
	if got := r.info("master_link_status"); got != "down" {
		t.Errorf("the link is %s before the second replica has connected", got)
	}
	newMute(t, m)
	r.inSync()
	if got := r.fact("g 0 0 0", "priority") + " " + r.info("replica_announced"); got != "7 0" {
		t.Errorf("sentinels are told %s", got)
	}

	offset := m.offset()
	m.must("CONFIG SET repl-ping-replica-period 1 repl-timeout 3600")
	testkit.Eventually(t, "the master pings", func() bool { return m.offset() > offset })
	m.must("CONFIG SET repl-timeout 1")
	testkit.Eventually(t, "the silent replica is dropped", func() bool { return !strings.Contains(m.must("INFO replication").Text, "port=1,") })
}

func TestEventLoops(t *testing.T) {
	t.Parallel()
	p := begin(t, t.TempDir(), "--event-loops", "3")
	for range 6 {
		doAll(t, p.dial(p.port), []string{"PING"})
	}
	if got := p.node.LoopCount(); got != 3 {
		t.Errorf("%d loops serve the clients", got)
	}
}

// Both defaults are longer than the waits here, so an attempt on a slow machine is repeated.
func TestDirectivesShortenWaits(t *testing.T) {
	t.Parallel()
	p := begin(t, t.TempDir(), "--busy-reply-threshold", "1", "--write-acks", "1", "--write-acks-timeout", "1")
	testkit.Eventually(t, "a script makes the node busy before the default threshold", func() bool {
		began := time.Now()
		script := p.answer("EVAL", endless, "0")
		p.busy()
		p.must("SCRIPT KILL")
		p.soon(killed, script)
		return time.Since(began) < 4*time.Second
	})
	testkit.Eventually(t, "a write fails before the default timeout", func() bool {
		began := time.Now()
		return strings.HasPrefix(reply(t, p.data, "SET", "k", "v"), "NOACKS") && time.Since(began) < 4*time.Second
	})
}
