package engine

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"holdfast/backend/netio/redistest"
	"holdfast/backend/netio/testkit"
	"holdfast/backend/resp"
)

// sentinelGroup is a group of redis-server processes that redis-sentinel manages. A failover always
// promotes the successor.
type sentinelGroup struct {
	t                        *testing.T
	master, successor, other *redistest.Server
	sentinels                []*redistest.Server
}

// startSentinelGroup starts a group that does not fail over by itself until detectFailures is called.
// The lines are added to the sentinels' files.
func startSentinelGroup(t *testing.T, sentinels int, lines ...string) *sentinelGroup {
	t.Helper()
	testkit.Slow(t)
	t.Parallel()
	g := &sentinelGroup{t: t, master: redistest.Start(t, "--repl-diskless-sync", "no", "--hz", "50")}
	replica := func(priority string) *redistest.Server {
		return redistest.Start(t, "--replicaof", g.master.Host, g.master.Port, "--replica-priority", priority, "--repl-diskless-sync", "no")
	}
	g.successor, g.other = replica("1"), replica("0")
	g.await(g.successor, "master_link_status:up", "INFO")
	g.await(g.other, "master_link_status:up", "INFO")
	for range sentinels {
		file := filepath.Join(t.TempDir(), "sentinel.conf")
		text := fmt.Sprintf("sentinel monitor g %s %s 1\nsentinel down-after-milliseconds g 600000\nsentinel failover-timeout g 10000\n%s\n",
			g.master.Host, g.master.Port, strings.Join(lines, "\n"))
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		g.sentinels = append(g.sentinels, redistest.Start(t, file, "--sentinel"))
	}
	for _, s := range g.sentinels {
		g.await(s, "slave-priority 1 ", "SENTINEL", "REPLICAS", "g")
		g.await(s, "slave-priority 0 ", "SENTINEL", "REPLICAS", "g")
		g.await(s, fmt.Sprint("num-other-sentinels ", sentinels-1), "SENTINEL", "MASTER", "g")
	}
	return g
}

// await waits until a server's reply contains a text. It reconnects each time, because sentinels
// disconnect the clients of the nodes that they reconfigure.
func (g *sentinelGroup) await(s *redistest.Server, want string, args ...string) {
	g.t.Helper()
	testkit.Within(g.t, patience, fmt.Sprint(args, " says ", want), func() error {
		c := connect(g.t, s.Addr)
		defer c.Close()
		if v, _ := c.Do(c.ctx, args...); !strings.Contains(text(v), want) {
			return fmt.Errorf("it says %s", text(v))
		}
		return nil
	})
}

func (g *sentinelGroup) flags(more ...string) []string {
	flags := []string{"--group", "g", "--hold-timeout", "120s", "--sentinels"}
	for _, s := range g.sentinels {
		flags = append(flags, s.Addr)
	}
	return append(flags, more...)
}

// client starts a proxy, waits until it follows every sentinel, and connects to it.
func (g *sentinelGroup) client(flags ...string) (*Proxy, *conn) {
	p, addr := startProxy(g.t, g.flags(flags...)...)
	testkit.Eventually(g.t, "the proxy follows every sentinel", func() bool { return len(p.source.Connected()) == len(g.sentinels) })
	return p, connect(g.t, addr)
}

// detectFailures lets one sentinel start a failover, so that the vote is never split.
func (g *sentinelGroup) detectFailures() {
	g.await(g.sentinels[0], "OK", "SENTINEL", "SET", "g", "down-after-milliseconds", "2000")
}

func TestRequestsWaitForRedisSentinelsFailover(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	for name, fault := range map[string]func(*sentinelGroup){
		"kill":   func(g *sentinelGroup) { g.master.Kill() },
		"freeze": func(g *sentinelGroup) { g.master.Freeze(g.t) },
	} {
		t.Run(name, func(t *testing.T) {
			g := startSentinelGroup(t, 3)
			_, writer := g.client("--subscriber-gaps", "allow")
			_, reader := g.client("--read-policy", "master")
			subscriber := connect(t, writer.Addr())
			subscriber.want("[subscribe news 1]", "SUBSCRIBE", "news")
			sha := writer.do("SCRIPT", "LOAD", "return redis.call('INCR', KEYS[1])")
			writer.want("1", "EVALSHA", sha, "1", "n")
			writer.want("2", "WAIT", "2", "0")
			reader.want("1", "GET", "n")

			fault(g)
			writer.Send("INCR", "in-flight")
			reader.Send("GET", "n")
			if writer.Flush(writer.ctx) != nil || reader.Flush(reader.ctx) != nil {
				t.Fatal("the proxy has closed a client")
			}
			g.detectFailures()
			g.await(g.successor, "[master ", "ROLE")
			if got := reader.receive(); got != "1" {
				t.Errorf("the read in flight got %q", got)
			}
			got := writer.receive()
			if got != "1" && !strings.HasPrefix(got, "-UNKNOWN") || got != "1" && reader.do("GET", "in-flight") != "nil" {
				t.Errorf("the write in flight got %q, and left %q", got, reader.do("GET", "in-flight"))
			}
			writer.want("2", "EVALSHA", sha, "1", "n")
			writer.want("1", "PUBLISH", "news", "back")
			if got := subscriber.receive(); got != "[message news back]" {
				t.Errorf("the subscriber got %q", got)
			}
		})
	}
}

func TestOrderedFailoverOfRedisSentinelLosesNothing(t *testing.T) {
	g := startSentinelGroup(t, 1)
	p, c := g.client()
	c.want("1", "INCR", "n")
	c.want("2", "WAIT", "2", "0")
	g.await(g.sentinels[0], "OK", "SENTINEL", "FAILOVER", "g")
	testkit.Eventually(t, "the proxy leaves the old master", func() bool {
		return p.sumLoops(func(l *loop) int {
			if sh := l.anyShard(); sh.serves && sh.master.addr == g.master.Addr {
				return 1
			}
			return 0
		}) == 0
	})
	c.want("2", "INCR", "n")
	g.await(g.successor, "2", "GET", "n")
}

func TestBlockedPopsFollowAnOrderedFailoverOfRedisSentinel(t *testing.T) {
	g := startSentinelGroup(t, 1)
	_, c := g.client()
	workers := []*conn{connect(t, c.Addr()), connect(t, c.Addr())}
	for _, w := range workers {
		sendTagged(w, "", "BLPOP jobs 0")
	}
	g.await(g.master, "blocked_clients:2", "INFO")
	g.await(g.sentinels[0], "OK", "SENTINEL", "FAILOVER", "g")
	g.await(g.master, "blocked_clients:0", "INFO")
	c.want("2", "RPUSH", "jobs", "a", "a")
	for _, w := range workers {
		wantInOrder(w, "[jobs a]")
	}
}

func TestWaitNeverConfirmsWhatTheNewMasterLacks(t *testing.T) {
	g := startSentinelGroup(t, 1)
	_, idle := g.client("--read-policy", "master")
	blocked, busy, safe := connect(t, idle.Addr()), connect(t, idle.Addr()), connect(t, idle.Addr())
	safe.want("OK", "SET", "kept", "1")
	safe.want("2", "WAIT", "2", "0")
	master := connect(t, g.master.Addr)
	master.want("OK", "ACL", "SETUSER", "default", "-psync", "-sync")
	master.want("2", "CLIENT", "KILL", "TYPE", "replica")
	for _, c := range []*conn{idle, blocked, busy} {
		c.want("OK", "SET", "lost", "1")
	}
	blocked.Send("WAIT", "1", "0")
	if err := blocked.Flush(blocked.ctx); err != nil {
		t.Fatal(err)
	}
	g.await(g.master, "blocked_clients:1", "INFO")
	g.master.Kill()
	g.await(g.sentinels[0], "OK", "SENTINEL", "FAILOVER", "g")

	if got := blocked.receive(); got != "0" {
		t.Errorf("the WAIT in flight got %q", got)
	}
	idle.want("0", "WAIT", "1", "0")
	idle.want("nil", "GET", "lost")
	idle.want("0", "WAIT", "1", "0")
	g.await(g.successor, "state=online", "INFO", "replication")
	idle.want("OK", "MULTI")
	idle.want("QUEUED", "WAIT", "1", "0")
	idle.want("[0]", "EXEC")
	busy.want("OK", "SET", "later", "1")
	busy.want("0", "WAIT", "1", "0")
	for _, c := range []*conn{idle, blocked, busy, safe} {
		c.want("OK", "SET", "again", "1")
		c.want("1", "WAIT", "1", "0")
	}
}

func TestRestartOfAMasterBehindRedisSentinelIsReported(t *testing.T) {
	g := startSentinelGroup(t, 1)
	p, c := g.client("--read-policy", "master")
	c.want("OK", "SET", "k", "1")
	if cs := p.report.Conditions(); strings.Contains(cs.InfoLines(), "restarted") {
		t.Fatalf("before the restart: %v", cs)
	}
	g.master.Restart(t)
	c.want("nil", "GET", "k")
	c.want("0", "WAIT", "1", "0")
	if info := c.do("INFO", "proxy"); !strings.Contains(info, "the master "+g.master.Addr+" restarted") {
		t.Errorf("after the restart: %s", info)
	}
}

func TestScriptsFollowAMasterThatHandsOver(t *testing.T) {
	g := startSentinelGroup(t, 1)
	scripts := []string{"return redis.call('INCR', KEYS[1])", "return redis.pcall('INCR', KEYS[1])", "#!lua\nreturn redis.call('INCR', KEYS[1])"}
	const refusal = "READONLY You can't write against a read only replica."
	var clients []*conn
	for i := range scripts { // one proxy each, so that every script meets the demoted master
		_, c := g.client()
		c.want("-"+refusal, "EVAL", "redis.call('INCR', KEYS[1]) return redis.error_reply(ARGV[1])", "1", strconv.Itoa(i), refusal)
		clients = append(clients, c)
	}
	g.sentinels[0].Kill()
	g.await(g.master, "OK", "FAILOVER", "TO", g.successor.Host, g.successor.Port)
	g.await(g.master, "master_link_status:up", "INFO")
	for i, c := range clients {
		c.want("2", "EVAL", scripts[i], "1", strconv.Itoa(i))
	}
}

func TestEndlessScriptBehindRedisSentinelCanBeKilled(t *testing.T) {
	g := startSentinelGroup(t, 1)
	p, runner := g.client("--event-loops", "1", "--read-policy", "master")
	other := connect(t, runner.Addr())
	other.want("OK", "CONFIG", "SET", "busy-reply-threshold", "10")
	other.want("OK", "ACL", "SETUSER", "ops", "on", ">pw", "+@all", "~*")
	runner.want("OK", "AUTH", "ops", "pw")
	other.want("OK", "AUTH", "ops", "pw")
	sendTagged(runner, "", "EVAL while(true)do--[[]]end 0")
	testkit.Eventually(t, "the proxy knows that the master is busy", func() bool {
		return p.sumLoops(func(l *loop) int {
			if l.nodeAt(g.master.Addr).executesLong {
				return 1
			}
			return 0
		}) > 0
	})
	sendTagged(other, "", "INCR n")
	wantInOrder(other, "-BUSY")
	operator := connect(t, runner.Addr())
	operator.want("OK", "AUTH", "ops", "pw")
	operator.want("OK", "SCRIPT", "KILL")
	wantInOrder(runner, "-ERR Script killed")
	other.want("1", "INCR", "n")
}

func TestReplicasServeReadsBehindRedisSentinel(t *testing.T) {
	g := startSentinelGroup(t, 1, "user proxy on >secret +sentinel")
	_, c := g.client("--sentinel-user", "proxy", "--sentinel-pass", "secret", "--consistency", "session")
	c.want("OK", "SET", "k", "1")
	replicas := []*conn{connect(t, g.successor.Addr), connect(t, g.other.Addr)}
	hits := func(c *conn) int64 { return resp.ParseInfo(c.do("INFO", "stats")).Int("keyspace_hits") }
	testkit.Eventually(t, "a replica serves a read", func() bool {
		c.want("1", "GET", "k")
		return hits(replicas[0])+hits(replicas[1]) > 0
	})
}

func TestUnusableSentinelsAreExplained(t *testing.T) {
	g := startSentinelGroup(t, 1)
	native := startSentinel(t)
	native.say(1, "stable", nil)
	for want, flags := range map[string][]string{
		`sentinel-kind is "holdfast"`: {"--sentinels", g.sentinels[0].Addr, "--group", "g", "--sentinel-kind", "holdfast"},
		`sentinel-kind is "redis"`:    {"--sentinels", native.addr, "--group", "g", "--sentinel-kind", "redis"},
		`does not monitor group "h"`:  {"--sentinels", g.sentinels[0].Addr, "--group", "h"},
		"it is not a sentinel":        {"--sentinels", g.master.Addr, "--group", "g"},
	} {
		p, _ := startProxy(t, flags...)
		testkit.Within(t, patience, want, func() error {
			if err := p.monitor.Health(); err == nil || !strings.Contains(err.Error(), want) {
				return fmt.Errorf("the proxy reports %v", err)
			}
			return nil
		})
	}
}

func TestOnlySentinelMovesTheProxyOnceTheMasterIsGone(t *testing.T) {
	testkit.Long(t)
	g := startSentinelGroup(t, 1)
	p, c := g.client("--read-policy", "master")
	c.want("1", "INCR", "n")
	rebuilt := redistest.Start(t)
	g.await(g.sentinels[0], "OK", "SENTINEL", "REMOVE", "g")
	g.await(g.sentinels[0], "OK", "SENTINEL", "MONITOR", "g", rebuilt.Host, rebuilt.Port, "1")
	testkit.Eventually(t, "the proxy hears of the other master", p.source.RedisSentinel().Disowned)
	c.want("2", "INCR", "n")
	g.master.Kill()
	c.want("nil", "GET", "n")
}
