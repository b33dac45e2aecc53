package backend_test

import (
	"crypto/rand"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"

	"holdfast/backend/check"
	"holdfast/backend/netio/redistest"
	"holdfast/backend/netio/testkit"
	"holdfast/backend/protocol"
)

// nameNodes tells the nodes of a group their addresses, as the sentinels do, and returns those.
func nameNodes(all []*process) (addrs []string) {
	for _, p := range all {
		addrs = append(addrs, p.addr())
	}
	for _, p := range all {
		p.group("", "NODES g "+strings.Join(addrs, " "))
	}
	return addrs
}

// copyServer makes a group begin to copy a single server.
func copyServer(all []*process, source *process) {
	nameNodes(all)
	all[0].putSite(protocol.Site{State: protocol.SiteCopying, Peer: protocol.SitePeer{Addrs: []string{source.addr()}}})
}

// standbyOfServer returns a group of two nodes that follows a single server.
func standbyOfServer(t *testing.T, source *process, flags ...string) (master, replica *process) {
	all := found(t, 2, 1, flags...)
	copyServer(all, source)
	all[0].caughtUpWith(source)
	return all[0], all[1]
}

func (p *process) reportWhen(what string, holds func(protocol.SiteReport) bool) (r protocol.SiteReport) {
	p.t.Helper()
	testkit.Within(p.t, testkit.Timeout, what, func() error {
		r = protocol.SiteReport{}
		text := p.must(`HOLDFAST SITE {"action":"get"}`).Text
		if json.Unmarshal([]byte(text), &r) != nil || !holds(r) {
			return fmt.Errorf("the report is %s", text)
		}
		return nil
	})
	return r
}

func (p *process) caughtUpWith(source *process) protocol.SiteReport {
	p.t.Helper()
	end := uint64(source.offset())
	return p.reportWhen("the standby has caught up", func(r protocol.SiteReport) bool {
		return r.State == protocol.SiteFollowing && r.Contact.Connected && r.Followed.Offset >= end && r.Followed.ID == source.info("master_replid")
	})
}

func (p *process) stuckFor(reason string) protocol.SiteReport {
	p.t.Helper()
	return p.reportWhen("the standby is stuck", func(r protocol.SiteReport) bool {
		return r.State == protocol.SiteStuck && strings.Contains(r.Reason, reason)
	})
}

func (p *process) mustAll(lines ...string) {
	p.t.Helper()
	for _, line := range lines {
		p.must(line)
	}
}

// sameReplies waits until all servers answer each request alike.
func sameReplies(t *testing.T, all []*process, lines ...string) {
	t.Helper()
	for _, line := range lines {
		for _, p := range all[1:] {
			testkit.Within(t, testkit.Timeout, line, func() error {
				if got, want := fmt.Sprint(p.must(line)), fmt.Sprint(all[0].must(line)); got != want {
					return fmt.Errorf("got %.300s, want %.300s", got, want)
				}
				return nil
			})
		}
	}
}

func TestStandbyCopiesEveryType(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	for name, start := range map[string]func(*testing.T) *process{
		"Redis":           func(t *testing.T) *process { return redis(t) },
		"Redis with disk": func(t *testing.T) *process { return redis(t, "--repl-diskless-sync", "no") },
		"a single node":   func(t *testing.T) *process { return begin(t, t.TempDir()) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			source := start(t)
			source.fill()
			m, r := standbyOfServer(t, source, "--appendonly", "yes")
			churn(source, 0)
			source.mustAll("SELECT 7", "INCR n")
			m.caughtUpWith(source)
			source.must("INCR n")
			takesOver(t, r, 2, m)
			source.mustAll("INCR n", "SELECT 0")
			churn(source, 1)
			sameReplies(t, []*process{source, m, r}, "DEBUG DIGEST", "FUNCTION LIST WITHCODE", "XPENDING stream100 group", "PEXPIRETIME string5", "PEXPIRETIME string6")
			m.stop()
			equal(t, source, begin(t, m.dir, "--appendonly", "yes", "--managed", "no").loaded())
			if got := source.info("sync_full"); got != "1" {
				t.Errorf("%s copies", got)
			}
		})
	}
}

// The standby gets keys and fields that have expired by its clock, and then the writes that prolonged them in time.
func TestStandbyLeavesExpiryToItsSource(t *testing.T) {
	t.Parallel()
	check := func(t *testing.T, source *process) {
		all := found(t, 2, 1)
		source.mustAll("DEBUG SET-ACTIVE-EXPIRE 0", "SET expired v PX 1", "HSET fields expired v", "HPEXPIRE fields 1 FIELDS 1 expired")
		source.fill()
		copyServer(all, source)
		all[0].caughtUpWith(source)
		churn(source, 0)
		all[0].must("CLIENT PAUSE 600000 WRITE")
		source.mustAll("MULTI", "SET a v PX 100", "SET b v", "PEXPIRE b 100", "HSETEX h PX 100 FIELDS 1 f v", "HSET h g v", "HPEXPIRE h 100 FIELDS 1 g",
			"PERSIST a", "EXPIRE b 1000", "HPERSIST h FIELDS 1 f", "HEXPIRE h 1000 FIELDS 1 g", "SET timer v PX 100", "EXEC")
		testkit.Eventually(t, "the first times have passed", func() bool { return source.must("EXISTS timer").Int == 0 })
		all[0].must("CLIENT UNPAUSE")
		all[0].caughtUpWith(source)
		sameReplies(t, append([]*process{source}, all...), "DBSIZE", "MGET a b", "PEXPIRETIME b", "HPEXPIRETIME h FIELDS 2 f g", "XPENDING stream100 group")
		source.mustAll("DEL expired fields h")
		sameReplies(t, append([]*process{source}, all...), "DEBUG DIGEST")
	}
	t.Run("a single node", func(t *testing.T) { check(t, begin(t, t.TempDir())) })
	t.Run("newer servers", func(t *testing.T) {
		for _, path := range redistest.Newer(t) {
			t.Run(filepath.Base(path), func(t *testing.T) {
				t.Parallel()
				source := processOf(t, redistest.StartProgram(t, path, "--enable-debug-command", "yes", "--repl-diskless-sync-delay", "0"))
				if _, err := ask(t, source.data, "HSETEX", "h", "FIELDS", "1", "f", "v"); err != nil {
					t.Skip("the server has no HSETEX")
				}
				check(t, source)
			})
		}
	})
}

func TestClientsOfAStandbySeeTheSourcesWrites(t *testing.T) {
	t.Parallel()
	source := redis(t)
	m, r := standbyOfServer(t, source)
	for _, p := range []*process{m, r} {
		source.must("FLUSHALL")
		m.caughtUpWith(source)
		subscriber, reader, watcher, tracker := p.wire(), p.wire(), p.wire(), p.wire()
		subscriber.Do("SUBSCRIBE", "news")
		reader.command("XREAD BLOCK 0 STREAMS s 0")
		testkit.Eventually(t, "the reader waits", func() bool { return p.info("blocked_clients") == "1" })
		watcher.Do("WATCH", "k")
		tracker.Pipeline([][]string{{"HELLO", "3"}, {"CLIENT", "TRACKING", "ON"}, {"GET", "k"}})
		source.mustAll("SET k v", "XADD s 1-1 f entry", "PUBLISH news first", "PUBLISH news second")
		subscriber.Through("first\r\n")
		subscriber.expect("*3\r\n$7\r\nmessage\r\n$4\r\nnews\r\n$6\r\nsecond\r\n")
		reader.Through("entry")
		tracker.Through("invalidate")
		watcher.command("MULTI", "GET k", "EXEC")
		watcher.expect("+OK\r\n+QUEUED\r\n*-1\r\n")
	}
}

// Heartbeats push the last write out of the source's backlog, and the next master still continues.
func TestIdleStandbyWritesAlmostNothing(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	source := redis(t, "--repl-backlog-size", "16384")
	m, r := standbyOfServer(t, source)
	before := m.offset()
	for range 100 {
		source.must("PUBLISH __sentinel__:hello " + strings.Repeat("x", 1000))
		m.caughtUpWith(source)
	}
	if grown := m.offset() - before; grown > 4000 {
		t.Errorf("heartbeats have added %d bytes to the standby's stream", grown)
	}
	takesOver(t, r, 2, m)
	r.caughtUpWith(source)
}

// The standby has a heartbeat of the old master that the new one lacks. Its link is cut meanwhile, so that the heartbeat
// arrives in one batch with the last write.
func TestStandbyContinuesAfterAFailoverOfRedis(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	file := filepath.Join(t.TempDir(), "sentinel.conf")
	if err := os.WriteFile(file, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	old, next, sentinel, all := redis(t), redis(t), processOf(t, redistest.Start(t, file, "--sentinel")), found(t, 2, 1)
	old.must("ACL SETUSER next on nopass +@all")
	next.must("CONFIG SET masteruser next masterauth any")
	next.follows(old)
	sentinel.must(fmt.Sprintf("SENTINEL MONITOR m 127.0.0.1 %d 2", old.port))
	nameNodes(all)
	all[0].putSite(protocol.Site{State: protocol.SiteCopying, Peer: protocol.SitePeer{Addrs: []string{sentinel.addr()}, MasterName: "m"}})
	all[0].caughtUpWith(old)
	old.mustAll("ACL SETUSER default -psync", "CLIENT KILL TYPE replica USER default", "INCR n")
	equal(t, old, next)
	sentinel.mustAll("SENTINEL REMOVE m")
	next.mustAll("REPLICAOF NO ONE", "INCR n")
	old.mustAll("PUBLISH __sentinel__:hello unseen", "ACL SETUSER default +psync")
	all[0].caughtUpWith(old)
	sentinel.must(fmt.Sprintf("SENTINEL MONITOR m 127.0.0.1 %d 2", next.port))
	old.wire().command("SHUTDOWN NOSAVE NOW")
	all[0].caughtUpWith(next)
	sameReplies(t, append([]*process{next}, all...), "GET n")
}

func processOf(t *testing.T, s *redistest.Server) *process {
	p := &process{t: t}
	p.port, _ = strconv.Atoi(s.Port)
	p.data = p.dial(p.port)
	return p
}

func TestStandbyAcknowledgesOnlyWhatIsConfirmed(t *testing.T) {
	t.Parallel()
	source := redis(t)
	m, r := standbyOfServer(t, source)
	if source.must("SET k 1"); source.must("WAIT 1 0").Int != 1 {
		t.Error("a confirmed write is not acknowledged")
	}
	r.stop()
	before := m.offset()
	source.must("SET k " + strings.Repeat("x", 1000))
	testkit.Eventually(t, "the master has the write", func() bool { return m.offset() > before+1000 })
	if source.must("WAIT 1 300").Int != 0 {
		t.Error("a write that only the master has is acknowledged")
	}
}

func TestStuckStandbyKeepsItsData(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	for name, c := range map[string]struct {
		lines  []string
		reason string
		value  string // of the counter, which was 1
		torn   bool
	}{
		"another history":         {[]string{"DEBUG CHANGE-REPL-ID", "CLIENT KILL TYPE replica", "FLUSHALL"}, "cannot continue", "1", false},
		"unknown command":         {[]string{"INCR n", "DEBUG REPLICATE NOSUCH k", "INCR n"}, "NOSUCH", "2", false},
		"failing command":         {[]string{"INCR n", "DEBUG REPLICATE LPUSH n x", "INCR n"}, "WRONGTYPE", "2", false},
		"database in transaction": {[]string{"MULTI", "INCR n", "SELECT 20", "SET k v", "EXEC"}, "database 20", "1", false},
		"failure in transaction":  {[]string{"MULTI", "INCR n", "LPUSH differs x", "INCR n", "EXEC"}, "only a new copy", "2", true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			source := redis(t, "--databases", "32")
			m, r := standbyOfServer(t, source)
			source.mustAll("INCR n", "DEBUG REPLICATE SET differs v")
			m.caughtUpWith(source)
			source.wire().command(c.lines...)
			if at := m.stuckFor(c.reason).Followed; (at.ID == "") != c.torn {
				t.Errorf("the position is %+v", at)
			}
			takesOver(t, r, 2, m)
			if r.stuckFor(c.reason); !c.torn { // another attempt must repeat no write
				r.node.ChangeSite(func(s *protocol.Site) { s.State = protocol.SiteFollowing })
				r.stuckFor(c.reason)
			}
			if got := r.must("GET n").Text; got != c.value {
				t.Errorf("the counter is %q, want %s", got, c.value)
			}
		})
	}
}

func TestCopyThatDoesNotFitReplacesNothing(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	for reason, lines := range map[string][]string{
		"database 20":     {"SELECT 20", "SET k v"},
		"raise maxmemory": {"SETRANGE k 3000000 v"},
	} {
		t.Run(reason, func(t *testing.T) {
			t.Parallel()
			source, all := redis(t, "--databases", "32"), found(t, 2, 1)
			m := all[0]
			m.mustAll("SET own v", "CONFIG SET maxmemory 2mb")
			source.mustAll(lines...)
			copyServer(all, source)
			m.reportWhen("the copy fails", func(r protocol.SiteReport) bool { return strings.Contains(r.Contact.Error, reason) })
			if m.must("EXISTS own").Int != 1 {
				t.Error("the group's data is gone")
			}
			source.mustAll("SELECT 0", "FLUSHALL", "SET k v")
			if c := m.caughtUpWith(source); c.Contact.Error != "" || c.Contact.Copy.Restored != 1 || !strings.Contains(c.Kept, "1 key") {
				t.Errorf("after the next attempt: %+v", c)
			}
			equal(t, source, all[1])
		})
	}
}

// While the copy of large keys is held up, the source writes much more than the sockets hold.
func TestWritesDuringACopyAreSpooled(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	source, all := redis(t, "--repl-diskless-sync-delay", "600"), found(t, 2, 1)
	m := all[0]
	source.mustAll("SETRANGE long 2000000 v", "EXPIRE long 10000", "RPUSH large a "+strings.Repeat("x", 2<<20))
	copyServer(all, source)
	testkit.Eventually(t, "the copy begins", func() bool { return source.info("sync_full") == "1" })
	m.must("CLIENT PAUSE 600000 WRITE")
	source.must("CONFIG SET repl-diskless-sync-delay 0")
	m.reportWhen("the snapshot has arrived", func(r protocol.SiteReport) bool { return r.Contact.Copy.Keys == 2 })
	for range 40 {
		source.mustAll("INCR n", "SET k "+strings.Repeat("x", 1<<20))
	}
	testkit.Eventually(t, "the source has sent everything", func() bool {
		client := source.must("CLIENT LIST TYPE replica").Text
		return strings.Contains(source.must("INFO replication").Text, "state=online") && (strings.Contains(client, " oll=0 ") || strings.Contains(client, " oll=1 "))
	})
	m.must("CLIENT UNPAUSE")
	m.caughtUpWith(source)
	source.must("INCR n")
	sameReplies(t, append([]*process{source}, all...), "GET n", "PEXPIRETIME long", "DEBUG DIGEST")
	if full, partial := source.info("sync_full"), source.info("sync_partial_ok"); full != "1" || partial != "0" {
		t.Errorf("%s full and %s partial resyncs", full, partial)
	}
}

func TestStandbyOfAGroup(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	a, b := found(t, 2, 1), found(t, 2, 1, "--user", "nodes on >p ~* +@all", "--masteruser", "nodes", "--masterauth", "p")
	a[0].fill()
	b[0].mustAll("ACL SETUSER gone on", "ACL SETUSER local on")
	a[0].mustAll("ACL SETUSER early on >p +get ~*", "ACL SETUSER gone on", "ACL DELUSER gone", "CONFIG SET maxmemory 64gb")
	early := a[0].must("SCRIPT LOAD return(1)").Text
	a[0].putSite(protocol.Site{Pair: "p", Peer: protocol.SitePeer{Group: "g", Nodes: nameNodes(b)}})
	b[0].putSite(protocol.Site{Pair: "p", Peer: protocol.SitePeer{Group: "g", Nodes: nameNodes(a)}, State: protocol.SiteCopying})
	b[0].caughtUpWith(a[0])

	churn(a[0], 0)
	a[0].mustAll("ACL SETUSER late on >p +get ~*", "ACL SETUSER nodes off", "CONFIG SET maxmemory 32gb", "CLIENT PAUSE 600000 WRITE")
	late := a[0].must("SCRIPT LOAD return(2)").Text
	b[0].caughtUpWith(a[0])
	a[0].must("CLIENT UNPAUSE")
	takesOver(t, a[1], 2, a[0])
	b[0].caughtUpWith(a[1])
	takesOver(t, b[1], 2, b[0])
	churn(a[1], 1)
	b[1].caughtUpWith(a[1])
	sameReplies(t, slices.Concat(a, b), "DEBUG DIGEST", "ACL GETUSER early", "ACL GETUSER late", "SCRIPT EXISTS "+early+" "+late)
	if got := fmt.Sprint(b[1].must("ACL USERS").Strings(), b[1].must("CONFIG GET maxmemory").Strings()); got != "[default early late local nodes] [maxmemory 0]" {
		t.Errorf("the standby has %s", got)
	}

	b[1].node.ChangeSite(func(s *protocol.Site) { s.Pending = 1 })
	b[1].reportWhen("the standby has taken over", func(r protocol.SiteReport) bool { return r.State == protocol.SitePrimary })
	churn(b[1], 2)
	a[1].caughtUpWith(b[1])
	sameReplies(t, slices.Concat(b, a), "DEBUG DIGEST")
}

// A copy waits for its holder. The master that takes over a part of it copies again.
func TestCopyIsPacedAndSurvivesAFailover(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	const keys = 200
	source, all := redis(t, "--repl-diskless-sync-delay", "600"), found(t, 2, 1)
	m, r := all[0], all[1]
	value := make([]byte, 64<<10)
	rand.Read(value)
	for i := range keys {
		doAll(t, source.data, []string{"SET", strconv.Itoa(i), string(value)})
	}
	copyServer(all, source)
	testkit.Eventually(t, "the copy begins", func() bool { return source.info("sync_full") == "1" })
	r.node.Mu.Lock()
	release := sync.OnceFunc(r.node.Mu.Unlock)
	defer release()
	source.must("CONFIG SET repl-diskless-sync-delay 0")
	testkit.Eventually(t, "the master has a part", func() bool { return m.offset() > 8<<20 })
	if m.wire().silent(); m.offset() > 9<<20 {
		t.Error("the copy does not wait for the holder")
	}
	m.group("", "SEAL g 2")
	release()
	takesOver(t, r, 2, m)
	if c := r.caughtUpWith(source); c.Contact.Copy.Restored != keys || c.Kept != "" {
		t.Errorf("the second copy reports %+v", c)
	}
	sameReplies(t, []*process{source, m, r}, "DEBUG DIGEST")
}

// Before 7.0, Redis replicates relative times and scripts. All nodes of the standby must get the same result.
func TestStandbyReplicatesEffectsOfOlderForms(t *testing.T) {
	t.Parallel()
	source := redis(t)
	m, r := standbyOfServer(t, source)
	for _, line := range []string{"SET a v EX 1000", "SETEX b 1000 v", "SET c v", "EXPIRE c 1000", "EVAL redis.call('SET','d',redis.call('TIME')[2]) 0"} {
		source.must("DEBUG REPLICATE " + line)
	}
	if m.caughtUpWith(source); m.must("DBSIZE").Int != 4 {
		t.Error("keys are missing")
	}
	sameReplies(t, []*process{m, r}, "PEXPIRETIME a", "PEXPIRETIME b", "PEXPIRETIME c", "GET d")
}

// The results of these commands depend on a node's encodings or processor, but Redis replicates the requests.
func TestStandbyReplicatesResultsThatDependOnTheNode(t *testing.T) {
	t.Parallel()
	source := redis(t)
	m, r := standbyOfServer(t, source)
	r.mustAll("CONFIG SET zset-max-listpack-entries 0 set-max-listpack-entries 0")
	source.mustAll("SADD s a b c d e f g h", "SORT s BY none* ALPHA STORE sorted", "ZADD z 1 h 2 a 3 f 4 c 5 g 6 b 7 e",
		"ZRANGESTORE part z [b [f BYLEX", "ZREMRANGEBYLEX z [b [f", "GEOADD g 1 1 a 2 2 b", "GEORADIUS g 1 1 900 km STOREDIST d1",
		"GEORADIUSBYMEMBER g a 900 km STOREDIST d2", "GEOSEARCHSTORE d3 g FROMMEMBER a BYRADIUS 900 km STOREDIST")
	m.caughtUpWith(source)
	equal(t, m, r)
	for _, name := range []string{"sort", "zremrangebylex", "georadius", "geosearch"} {
		if strings.Contains(r.must("INFO commandstats").Text, "cmdstat_"+name) {
			t.Errorf("the replica has computed %s itself", name)
		}
	}
}

// A write that arrives together with a flush still precedes it in the standby's history.
func TestStandbyCanRestoreTheStateBeforeAFlush(t *testing.T) {
	t.Parallel()
	source := redis(t)
	m, _ := standbyOfServer(t, source, "--appendonly", "yes", "--appendfsync", "always")
	for _, flush := range []string{"FLUSHALL", "flushdb"} {
		source.wire().Pipeline([][]string{{"SET", "before-" + flush, "v"}, {flush}})
		m.caughtUpWith(source)
		groups, _, err := check.OpenBackup(t.Context(), m.dir, "")
		if err != nil {
			t.Fatal(err)
		}
		point, err := groups[0].Resolve(t.Context(), check.Target{LastFlush: true})
		if err != nil {
			t.Fatal(err)
		}
		in, err := groups[0].Read(t.Context(), point, io.Discard)
		if err != nil {
			t.Fatal(err)
		}
		defer in.Close()
		if text, err := io.ReadAll(in); !strings.Contains(string(text), "before-"+flush) {
			t.Errorf("the last write before %s is missing (%v)", flush, err)
		}
	}
}

func TestStandbyThatCannotTakeWritesIsNotReadyForASwitch(t *testing.T) {
	t.Parallel()
	m, _ := standbyOfServer(t, redis(t))
	m.must("CONFIG SET min-replicas-to-write 2")
	m.reportWhen("there is an obstacle", func(r protocol.SiteReport) bool { return strings.Contains(r.Obstacle, "NOREPLICAS") })
	m.must("CONFIG SET min-replicas-to-write 0")
	m.reportWhen("there is none", func(r protocol.SiteReport) bool { return r.Obstacle == "" })
}
