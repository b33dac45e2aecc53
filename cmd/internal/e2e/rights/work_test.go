package rights

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"holdfast/backend/netio/testkit"
	"holdfast/cmd/internal/e2e/harness"
)

// Clients notice neither a reload nor the master's crash, and nothing that the proxy sends is denied.
func TestProxyDoesAllItsWork(t *testing.T) {
	testkit.Long(t)
	withBoth(t, func(t *testing.T, g *group, start func(string) proxy) {
		p := start("proxy")
		c, popper, reader := app.dial(t, p.Port), app.dial(t, p.Port), app.dial(t, p.Port)
		subscriber := app.dial(t, p.Port).want("SUBSCRIBE app:news", ":1")
		watcher := app.dial(t, p.Port).want("WATCH app:quiet", "OK")
		popper.Inline("BLPOP app:list 0")
		reader.Inline("XREAD BLOCK 0 STREAMS app:stream $")
		c.want("SELECT 1", "OK").want("CLIENT SETNAME writer", "OK")
		sha := strings.Fields(c.do(`SCRIPT LOAD "return redis.call('GET', KEYS[1])"`))[1]
		master := g.admin.dial(t, g.nodes[0].Port)
		master.await("INFO clients", "blocked_clients:2")
		harness.ReplaceProxy(t, p.Process.PID, p.Log)
		master.want("ACL LOG", "*0\r\n")

		const writes = 100 // the master dies with some that it has executed and not answered
		g.nodes[1].Freeze(t)
		g.nodes[2].Freeze(t)
		c.Send(strings.Repeat("INCR app:n\r\n", writes))
		g.admin.dial(t, g.control).await("INFO commandstats", "cmdstat_incr")
		g.nodes[0].Kill()
		g.nodes[1].Thaw()
		g.nodes[2].Thaw()
		for i := range writes {
			c.Expect(fmt.Sprintf(":%d\r\n", i+1))
		}
		for _, node := range g.nodes[1:] { // with the read lease, the proxy would need no HEAD
			g.admin.dial(t, node.Port).want("SUBSCRIBE other", ":1")
		}
		c.want("GET app:n", fmt.Sprint(writes)).want("EVALSHA "+sha+" 1 app:n", fmt.Sprint(writes)).want("WAIT 1 0", ":1")
		c.want("SELECT 0", "OK").want("RPUSH app:list job", ":1").want("XADD app:stream * f entry", "$").want("PUBLISH app:news message", ":")
		watcher.want("MULTI", "OK").want("INCR app:quiet", "QUEUED").want("EXEC", ":1")
		popper.Through("job")
		reader.Through("entry")
		subscriber.Through("message")
		stats := func(i int) string { return g.admin.dial(t, g.nodes[i].Port).do("INFO commandstats errorstats") }
		if all := stats(1) + stats(2); !strings.Contains(all, "holdfast|head") || !strings.Contains(all, "holdfast|linkpos") || strings.Contains(all, "NOPERM") {
			t.Errorf("the nodes should have run HEAD and LINKPOS, and denied nothing:\n%s", all)
		}
		for _, s := range []*harness.Service{g.nodes[1], g.nodes[2], g.sentinel} {
			g.admin.dial(t, s.Port).want("ACL LOG", "*0\r\n")
		}
	})
}

// The proxy recognizes its link by the alias in the node's report, and spares the next master.
func TestLongRequestEndsOneMaster(t *testing.T) {
	testkit.Long(t)
	withBoth(t, func(t *testing.T, g *group, start func(string) proxy) {
		c := app.dial(t, start("proxy").Port).want("INCR app:n", ":1")
		watch := g.admin.dial(t, g.control).want("HOLDFAST WATCH", "*2")
		c.Request("EVAL", "while true do end", "0")
		for range 3 { // by now the proxy has the report too
			watch.Through("x")
		}
		g.nodes[0].Kill()
		c.Expect("-NOTAPPLIED")
	})
}

func TestNarrowingAProxysUser(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	g := startGroup(t)
	p := g.proxyWithRules("proxy", "+@holdfast +role +info +ping +select +client|id +acl|getuser")
	c := app.dial(t, p.Port).want("GET app:key", secret)
	link := p.link(t, g.nodes[0]).want("HOLDFAST LINK any", ":").want("ACL GETUSER app", "$64").want("AUTH app "+secret, "OK")
	status := func() string {
		return g.run("status", "--wait", "1m", "--auth-user", "proxy", "--sentinel-user", "default")
	}
	testkit.Eventually(t, "status names both directives", func() bool {
		out := status()
		return strings.Contains(out, "auth-user to a user with only +@holdfast-proxy") && strings.Contains(out, "sentinel-user to a user with only")
	})

	const narrow = "ACL SETUSER proxy -@all +@holdfast-proxy"
	master := g.admin.dial(t, g.nodes[0].Port).want(narrow, "feature-level 2")
	g.admin.dial(t, g.sentinel.Port).want(narrow, "OK").await("SENTINEL SET mymaster feature-level 2", "OK")
	master.await(narrow, "OK")
	link.want("HOLDFAST LINK any", "NOPERM")
	c.want("INCR app:n", ":1")
	if out := g.run("status", "--wait", "1m", "--user", "proxy"); strings.Contains(out, "@holdfast") {
		t.Errorf("status says:\n%s", out)
	}

	p.Kill() // the master refuses to lock out a running proxy
	master.await("ACL DELUSER proxy", ":1")
	link.want("GET app:key", closed)
}

func TestNodesFollowRevocation(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	g := startGroup(t)
	revoked, kept := g.proxyWithToken("revoked"), g.proxyWithToken("kept")
	var links []conn
	for _, node := range g.nodes {
		links = append(links, revoked.link(t, node), revoked.link(t, node).want("AUTH "+secret, "OK"),
			revoked.link(t, node).want("AUTH app "+secret, "OK").want("SUBSCRIBE app:news", ":1"),
			revoked.atNodes.dial(t, node.Port).want("HOLDFAST WATCH", "*2"), revoked.atSentinels.dial(t, node.Port).want("PING", "NOAUTH"))
	}
	bystander, absent := kept.link(t, g.nodes[0]), g.nodes[2]
	stores := func(name string) bool { return harness.CheckContains(absent.Dir()+"/tokens", name) == nil }
	testkit.Eventually(t, "the node stores the tokens", func() bool { return stores("kept") })
	absent.Kill()

	g.run("token", "revoke", "revoked")
	began, limit := time.Now(), time.Duration(float64(2*time.Second)**harness.DrillSlack)
	for _, c := range links {
		for c.next() != closed && time.Since(began) < limit {
		}
	}
	if took := time.Since(began); took >= limit {
		t.Errorf("the links were open for %v", took)
	}
	t.Log("all links were closed after", time.Since(began))
	bystander.want("PING", "PONG")
	revoked.atSentinels.dial(t, g.nodes[0].Port).want("PING", closed)

	// A node that was down catches up, and remembers the list while there are no sentinels.
	absent.Start(t)
	testkit.Eventually(t, "the node forgets the token", func() bool { return !stores("revoked") })
	g.sentinel.Kill()
	absent.Kill()
	absent.Start(t)
	kept.link(t, absent)
	revoked.atSentinels.dial(t, absent.Port).want("PING", closed)
	app.dial(t, kept.Port).want("INCR app:n", ":1")
}
