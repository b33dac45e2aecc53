package standby

import (
	"fmt"
	"net"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"holdfast/backend/netio/freeport"
	"holdfast/backend/netio/redistest"
	"holdfast/backend/netio/testkit"
	"holdfast/backend/protocol"
	"holdfast/backend/resp"
	"holdfast/cmd/internal/e2e/harness"
)

func TestPairSwitchesAfterFailovers(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	a, b := startBarePair(t, 2, 2)
	for _, want := range []string{"1x", "1xx"} {
		if _, err := a.do("APPEND", "k", "x"); err != nil {
			t.Fatal(err)
		}
		a.switchMaster()
		b.switchMaster()
		b.takeOverFrom(a)
		a.awaitReply("READONLY", "SET", "k", "lost")
		b.awaitReply("OK", "SET", "after", want)
		a.awaitReply(want, "GET", "after")
		for _, g := range []*bareGroup{a, b} {
			if got, err := g.do("GET", "k"); got != want {
				t.Fatalf("k is %q, %v; want %q", got, err, want)
			}
		}
		a, b = b, a
	}
	a.act(protocol.SiteLeave)
	b.awaitError("no longer has")
	if r := b.act(protocol.SiteLeave); r.Contact != (protocol.SiteContact{}) {
		t.Errorf("a group without a peer still watches it: %+v", r)
	}
}

func TestPairFenceEndsWaitingWriters(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	a, b := startBarePair(t, 1, 1)
	proxy := harness.NewService(t, "proxy", t.TempDir(), freeport.Port(t), "sentinels "+harness.Local(a.sentinel.Port), "group mymaster")
	proxy.Start(t)
	harness.AwaitKey(t, harness.Local(proxy.Port), "k", "1")
	if _, err := harness.Do(t, time.Minute, harness.Local(proxy.Port), siteCommand(protocol.SiteRequest{Action: protocol.SiteGet})...); err == nil {
		t.Error("the proxy passes HOLDFAST SITE on")
	}
	a.awaitReply("OK", "XGROUP", "CREATE", "s", "g", "$", "MKSTREAM")
	var blocked, queued []*testkit.Raw
	for _, addr := range []string{a.addrs[0], harness.Local(proxy.Port)} {
		list, stream, multi := testkit.DialRaw(t, addr), testkit.DialRaw(t, addr), testkit.DialRaw(t, addr)
		list.Inline("BLPOP l 0")
		stream.Inline("XREADGROUP GROUP g c BLOCK 0 STREAMS s >")
		multi.Inline("MULTI", "SET k lost")
		multi.Expect("+OK\r\n+QUEUED\r\n")
		blocked, queued = append(blocked, list, stream), append(queued, multi)
	}
	a.awaitReply("blocked_clients:4", "INFO", "clients")
	b.takeOverFrom(a)
	for _, c := range queued {
		c.Inline("EXEC")
	}
	for i, c := range slices.Concat(blocked, queued) {
		if got := c.Reply(); !strings.Contains(got, "READONLY") {
			t.Errorf("client %d got %q", i, got)
		}
	}
	a.awaitReply("1", "GET", "k")
}

func TestPairTellsOnlyWhatIsConfirmed(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	a, b := startBarePair(t, 1, 2)
	master, replica := b.roles()
	replica.Freeze(t)
	force := testkit.DialRaw(t, harness.Local(master.Port))
	force.Request(siteCommand(protocol.SiteRequest{Action: protocol.SiteForce})...)
	master.AwaitLog(t, "The group is now primary")
	force.Expect("-TRYAGAIN") // after more than a poll in each direction
	if r := a.act(protocol.SiteGet); r.State != protocol.SitePrimary {
		t.Errorf("an unconfirmed promotion has made the source %v", r.State)
	}
	replica.Thaw()
	a.await("the fence", func(r protocol.SiteReport) bool { return r.State == protocol.SiteFenced })
}

func TestPairOutlastsASilentSource(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	a, b := startBarePair(t, 1, 2)
	before := time.Now().Truncate(time.Second)
	a.awaitReply("OK", "SET", "k", "last")
	b.awaitReply("last", "GET", "k")
	a.sentinel.Freeze(t)
	a.nodes[0].Freeze(t)
	turn := b.act(protocol.SiteAsk).Pending
	silent := b.await("the end of the switch", func(r protocol.SiteReport) bool { return r.Refused == turn })
	b.switchMaster()
	b.awaitError("found no master")
	if c := b.act(protocol.SiteGet).Contact; c.Connected || c.Lag < 10*time.Second || c.Last.Before(before) || c.Last.After(silent.Contact.Last.Add(time.Second)) {
		t.Errorf("the new master reports %+v, after %+v", c, silent.Contact)
	}
	b.awaitReply("not connected", siteCommand(protocol.SiteRequest{Action: protocol.SiteAsk})...)
	a.nodes[0].Thaw() // it now reads the request for the canceled turn
	a.sentinel.Thaw()
	b.awaitReady(protocol.SiteFollowing)
	a.awaitReply("OK", "SET", "k", "later")
	b.awaitReply("later", "GET", "k")
}

func TestPairRestartsAroundAForcedPromotion(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	began := time.Now().Truncate(time.Second)
	a, b := startBarePair(t, 1, 1)
	for _, g := range []*bareGroup{a, b} {
		g.reload("appendonly yes")
		g.awaitReply("aof_enabled:1\r\naof_rewrite_in_progress:0\r\naof_rewrite_scheduled:0", "INFO", "persistence")
		g.nodes[0].Kill()
	}
	stopped := time.Now()
	b.nodes[0].Start(t)
	if last := b.act(protocol.SiteForce).Promotion.LastContact; last.Before(began) || last.After(stopped) {
		t.Errorf("the last contact is %v, want one between %v and %v", last, began, stopped)
	}

	b.nodes[0].Freeze(t) // it answers late, as over a long distance
	a.nodes[0].Start(t)
	a.act(protocol.SiteGet)
	serving, writer := time.Now(), testkit.DialRaw(t, a.addrs[0])
	writer.Inline("SET k lost")
	writer.ExpectSilence()
	b.nodes[0].Thaw()
	if got := writer.Reply(); !strings.Contains(got, "fenced") && time.Since(serving) < 2*time.Second { // the pause has a limit
		t.Errorf("the old primary answers %q", got)
	}
}

func TestPairRefusesASwitchBeyondMaxMemory(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	a, b := startBarePair(t, 1, 1)
	const size = 20 << 20
	a.awaitReply(strconv.Itoa(size), "SETRANGE", "k", strconv.Itoa(size-1), "x")
	b.awaitReply(strconv.Itoa(size), "STRLEN", "k")
	for _, c := range []struct {
		policy  string
		percent int64 // of maxmemory that is used
		want    string
	}{
		{"noeviction", 95, "following"}, {"noeviction", 105, "exceeds maxmemory"},
		{"volatile-lru", 95, "following"}, {"volatile-lru", 105, "exceeds maxmemory"},
		{"allkeys-lru", 105, "following"}, {"allkeys-lru", 120, "exceeds maxmemory"},
	} {
		memory := resp.ParseInfo(harness.MustDo(t, b.addrs[0], "INFO", "memory"))
		used := memory.Int("used_memory") - memory.Int("mem_not_counted_for_evict")
		b.awaitReply("OK", "CONFIG", "SET", "maxmemory", fmt.Sprint(used*100/c.percent), "maxmemory-policy", c.policy)
		b.awaitReply(c.want, siteCommand(protocol.SiteRequest{Action: protocol.SiteAsk, DryRun: true})...)
	}
}

func TestPairHoldsWritesAfterARestartWhilePollsFail(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	a, b := startBarePair(t, 1, 1)
	a.reload("appendonly yes")
	a.awaitReply("aof_enabled:1\r\naof_rewrite_in_progress:0\r\naof_rewrite_scheduled:0", "INFO", "persistence")
	a.nodes[0].Kill()
	b.nodes[0].Kill()
	began := time.Now()
	a.nodes[0].Start(t)
	a.awaitReply("OK", "SET", "k", "v")
	if held := time.Since(began); held < 3*time.Second {
		t.Errorf("the primary took a write %v after its start, without an answer from its standby", held)
	}
}

func TestPairIgnoresCopiesOfItsGroups(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	a, b := startBarePair(t, 1, 1)
	b.takeOverFrom(a) // now each master has reached the other
	for real, cloned := range map[*bareGroup]*bareGroup{a: b, b: a} {
		was := real.act(protocol.SiteGet)
		for kind, differ := range map[string]func(*protocol.SiteReport){
			"at another address":  func(r *protocol.SiteReport) { r.Master = freeport.Addr(t); r.Nodes = []string{r.Master} },
			"at the same address": func(r *protocol.SiteReport) { r.End.ID = strings.Repeat("c", 40) },
			"with another ID":     func(r *protocol.SiteReport) { r.Group = "restored" },
		} {
			asking := cloned.act(protocol.SiteGet)
			differ(&asking)
			forced := asking
			asking.Pending, forced.State, forced.Turn = 9, protocol.SitePrimary, 9
			for _, from := range []protocol.SiteReport{asking, forced} {
				r := real.send(protocol.SiteRequest{Action: protocol.SiteMeet, From: from})
				if r.State != was.State || r.Turn != was.Turn || !slices.Equal(r.Peer.Nodes, was.Peer.Nodes) {
					t.Fatalf("a clone %s has changed %+v to %+v", kind, was.Site, r.Site)
				}
			}
		}

		cloned.awaitReply("OK", "SAVE")
		restored := newBareGroup(t, 1)
		harness.MustRun(t, "install", "-D", "-t", restored.nodes[0].Dir(), filepath.Join(cloned.nodes[0].Dir(), "dump.rdb"))
		if r := restored.start().act(protocol.SiteGet); r.Peer.Exists() || r.State != protocol.SitePrimary {
			t.Errorf("a group that began with a snapshot is %+v", r.Site)
		}
		if got, err := restored.do("GET", "k"); got != "1" {
			t.Errorf("the restored key is %q, %v", got, err)
		}
	}
}

func TestPairRefusesBadRequests(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	g := newBareGroup(t, 1).start()
	follow := func(addrs ...string) string {
		return siteCommand(protocol.SiteRequest{Action: protocol.SiteFollow, Peer: protocol.SitePeer{Addrs: addrs}})[2]
	}
	addr := freeport.Addr(t)
	for _, request := range []string{
		"", "{", "null", "[]", "{}", `{"action":1}`, `{"action":"x\r\n+OK"}`, `{"action":"cancel","turn":-1}`, `{"action":"get"} x`,
		`{"action":"admit"}`, `{"action":"admit","from":{"group":"g","nodes":[""]}}`, `{"action":"take"}`, `{"action":"resume"}`,
		`{"action":"follow","peer":{"group":"g","addrs":["` + addr + `"]}}`, `{"action":"follow","peer":{"master_name":"a\n","addrs":["` + addr + `"]}}`,
		follow(), follow("127.0.0.1"), follow("127.0.0.1:0"), follow("127.0.0.1:65536"), follow(addr + "\r\n"), follow(slices.Repeat([]string{addr}, 200)...),
		strings.Repeat("[", 60000), `{"action":"get"}` + strings.Repeat(" ", 1<<20),
	} {
		g.awaitReply("ERR invalid request", "HOLDFAST", "SITE", request)
	}
	dryRun := protocol.SiteRequest{Action: protocol.SiteFollow, Peer: protocol.SitePeer{Addrs: []string{addr}}, DryRun: true}
	if r := g.send(dryRun); r.State != protocol.SiteCopying {
		t.Errorf("a dry run of follow leads to %+v", r.Site)
	}
	if r := g.act(protocol.SiteMeet); r.Peer.Exists() || r.State != protocol.SitePrimary {
		t.Errorf("the group has become %+v", r.Site)
	}
	g.awaitReply("holdfast_feature_level:0", "INFO")
	g.awaitReply("OK", "ACL", "SETUSER", "app", "on", ">p", "+@all", "-@admin")
	g.awaitReply("OK", "ACL", "SETUSER", "proxy", "on", ">p", "+@all", "-@holdfast")
	for first, want := range map[string]string{"AUTH app p": "NOPERM", "AUTH proxy p": "NOPERM", "HOLDFAST HELLO 1 PROXY": "NOPERM", "MULTI": "not allowed"} {
		c := testkit.DialRaw(t, g.addrs[0])
		c.Inline(first, `HOLDFAST SITE '{"action":"get"}'`)
		c.Through(want)
	}
	g.awaitReply("not allowed", "EVAL", `return redis.call("HOLDFAST", "SITE", "{}")`, "0")
	g.awaitReply("immutable", "CONFIG", "SET", "source-password-file", "other")
}

func secretFile(t *testing.T, text string) string {
	file := filepath.Join(t.TempDir(), "password")
	harness.WriteFile(t, file, text)
	return file
}

func TestPairWithTLS(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	newCA := func() string {
		file := filepath.Join(t.TempDir(), "ca.pem")
		harness.MustRun(t, harness.Program(), "ca", "create", file)
		return file
	}
	start := func(ca, password string) *bareGroup {
		g := newBareGroup(t, 1, "tls-group-ca "+ca, "password "+password)
		g.login.SourceCA, g.login.SourcePasswordFile = ca, secretFile(t, password)
		return g.start()
	}
	ca := newCA()
	a, same, other := start(ca, "one"), start(ca, "one"), start(newCA(), "two")
	same.follow(a)
	same.takeOverFrom(a)

	a.act(protocol.SiteLeave)
	other.follow(a)
	other.awaitError("source-ca")
	other.reload("source-ca " + ca)
	other.awaitError("source-password-file")
	other.reload("source-password-file " + a.login.SourcePasswordFile)
	other.awaitReady(protocol.SiteFollowing)
	other.act(protocol.SiteAsk) // one direction is enough for a switch, but not for the way back
	other.awaitReply("OK", "SET", "k", "moved")
	a.awaitError("source-ca")
	a.reload("source-ca " + other.login.SourceCA + `\n` + "source-password-file " + other.login.SourcePasswordFile)
	a.awaitReply("moved", "GET", "k")
}

func TestPairLogsInAtAServer(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	server := redistest.Start(t, strings.Fields("--repl-diskless-sync-delay 0 --requirepass other --user copier on >secret +@all")...)
	g := newBareGroup(t, 1, "source-user copier", "source-password-file "+secretFile(t, "secret"), "source-psync-command xsync",
		"source-tls no", "source-ca unused.pem").start()
	g.send(protocol.SiteRequest{Action: protocol.SiteFollow, Peer: protocol.SitePeer{Addrs: []string{server.Addr}}})
	g.awaitError("unknown command 'xsync'") // rename-command would not do: Redis then treats it as SYNC
	g.reload("source-psync-command psync")
	g.awaitReady(protocol.SiteFollowing)
}

func TestPairKeepsTheWayBack(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	server, g := redistest.Start(t, "--repl-diskless-sync-delay", "0"), newBareGroup(t, 2).start()
	g.send(protocol.SiteRequest{Action: protocol.SiteFollow, Peer: protocol.SitePeer{Addrs: []string{server.Addr}}})
	g.awaitReady(protocol.SiteFollowing)
	g.act(protocol.SiteForce)
	r := g.await("two masters", func(r protocol.SiteReport) bool { return r.Contact.Conflict })
	upstream := func() string { return resp.ParseInfo(harness.MustDo(t, server.Addr, "INFO"))["master_port"] }

	harness.MustDo(t, server.Addr, "REPLICAOF", "127.0.0.1", "0")
	if g.awaitError("does not replicate this group"); upstream() != "0" {
		t.Fatal("the group has taken a server that did not follow it")
	}
	host, port, _ := net.SplitHostPort(r.Master)
	harness.MustDo(t, server.Addr, "REPLICAOF", host, port)
	g.awaitReady(protocol.SitePrimary)
	master, replica := g.roles()
	master.Kill()
	harness.MustDo(t, harness.Local(g.sentinel.Port), "SENTINEL", "SET", "mymaster", "down-after-milliseconds", "2000")
	testkit.Eventually(t, "the server follows the new master", func() bool { return upstream() == strconv.Itoa(replica.Port) })
	g.await("the way back", func(r protocol.SiteReport) bool { return r.Contact.Connected && !r.Contact.Conflict })
}

func TestPairFollowsRedisSentinel(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	first := redistest.Start(t, "--repl-diskless-sync-delay", "0", "--repl-ping-replica-period", "3600")
	second := redistest.Start(t, "--replicaof", first.Host, first.Port)
	harness.MustDo(t, first.Addr, "SET", "k", "1")
	harness.AwaitKey(t, second.Addr, "k", "1")
	config := secretFile(t, fmt.Sprintf("requirepass watch\nsentinel monitor m %s %s 1\nsentinel down-after-milliseconds m 2000\n", first.Host, first.Port))
	sentinel := harness.StartServer(t, exec.Command(redistest.Path(t), config, "--sentinel"))
	g := newBareGroup(t, 1, "source-password-file "+secretFile(t, "data\nwatch")).start()
	g.send(protocol.SiteRequest{Action: protocol.SiteFollow, Peer: protocol.SitePeer{Addrs: []string{freeport.Addr(t), sentinel}, MasterName: "m"}})
	g.awaitReady(protocol.SiteFollowing)
	first.Kill()
	g.await("the new master", func(r protocol.SiteReport) bool { return slices.Equal(r.Peer.Nodes, []string{second.Addr}) })
	harness.MustDo(t, second.Addr, "SET", "k", "later")
	g.awaitReply("later", "GET", "k")
}
