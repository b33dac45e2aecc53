package engine

import (
	"strings"
	"testing"

	"holdfast/backend/netio/freeport"
	"holdfast/backend/netio/redistest"
	"holdfast/backend/netio/testkit"
)

func awaitRoleCheck(t *testing.T, p *Proxy, master string) {
	t.Helper()
	testkit.Eventually(t, "the proxy knows that the master would stay writable", p.source.RoleCheck(master).Needed)
}

func TestDemotedWritableMasterAcknowledgesNothing(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct{ acl, write string }{
		"write":         {"+@all", "INCR n"},
		"script":        {"+@all", "EVAL return(redis.call('INCR','n')) 0"},
		"pop":           {"+@all", "BLPOP jobs 0"},
		"CONFIG denied": {"-config", "INCR n"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			master := redistest.Start(t)
			replica := redistest.Start(t, "--replicaof", master.Host, master.Port, "--replica-read-only", "no")
			direct := connect(t, master.Addr)
			for _, server := range []*conn{direct, connect(t, replica.Addr)} {
				server.want("OK", "ACL", "SETUSER", "proxy", "on", ">p", "~*", "&*", "+@all", c.acl)
			}
			p, addr := startProxy(t, "--master", master.Addr, "--replicas", replica.Addr, "--auth-user", "proxy", "--auth-pass", "p", "--read-policy", "master")
			client := connect(t, addr)
			client.want("2", "RPUSH", "jobs", "a", "b")
			direct.want("OK", "CONFIG", "SET", "replica-read-only", "no")
			awaitRoleCheck(t, p, master.Addr)

			large := strings.Repeat("x", 1<<20)
			client.want("OK", "SET", "large", large)
			sendTagged(client, "", "INCR before", "GETSET large small", "LPUSH large x", "BLPOP jobs 0", "GET before")
			wantInOrder(client, "1", large, "-WRONGTYPE", "[jobs a]", "1")

			// Nothing listens there. A full resync with a replica that is behind would empty the list, and BLPOP would block.
			direct.want("OK", "REPLICAOF", "127.0.0.1", itoa(freeport.Port(t)))
			if got := client.do(strings.Fields(c.write)...); strings.HasPrefix(got, "-UNAVAILABLE") {
				// The write needed a new connection, which learned the role and must not have sent it.
				direct.want("1", "LLEN", "jobs")
				direct.want("0", "EXISTS", "n")
			} else if !strings.HasPrefix(got, "-UNKNOWN") {
				t.Errorf("the write at the demoted master got %s", got)
			}
			direct.want("OK", "REPLICAOF", "NO", "ONE")
			client.want("1", "INCR", "after")
		})
	}
}

func TestFailoverWithWritableReplicasKeepsAcknowledgedWrites(t *testing.T) {
	g := startSentinelGroup(t, 1)
	g.await(g.master, "OK", "CONFIG", "SET", "replica-read-only", "no")
	p, c := g.client("--read-policy", "master")
	c.want("1", "INCR", "n")
	awaitRoleCheck(t, p, g.master.Addr)
	worker := connect(t, c.Addr())
	sendTagged(worker, "", "BLPOP jobs 0")
	g.await(g.master, "blocked_clients:1", "INFO")

	g.await(g.master, "OK", "FAILOVER", "TO", g.successor.Host, g.successor.Port)
	acknowledged := []string{"EXISTS"}
	for i := 0; len(acknowledged) <= 100; i++ {
		if v, _ := c.Do(c.ctx, "SET", itoa(i), "1"); v.Text == "OK" {
			acknowledged = append(acknowledged, itoa(i))
		} else if !strings.HasPrefix(v.Text, "UNKNOWN") {
			t.Fatalf("SET got %s", text(v))
		}
	}
	connect(t, g.successor.Addr).want("100", acknowledged...)
	c.want("1", "RPUSH", "jobs", "a")
	wantInOrder(worker, "[jobs a]")
}

func TestWritesContinueIfTheRoleCheckMayNotLogIn(t *testing.T) {
	t.Parallel()
	master := redistest.Start(t, "--replica-read-only", "no")
	direct := connect(t, master.Addr)
	direct.want("OK", "ACL", "SETUSER", "proxy", "on", ">p", "~*", "&*", "+@all")
	direct.want("OK", "ACL", "SETUSER", "app", "on", ">a", "~*", "&*", "+@all")
	p, addr := startProxy(t, "--master", master.Addr, "--auth-user", "proxy", "--auth-pass", "p")
	client := connect(t, addr)
	client.want("OK", "AUTH", "app", "a")
	awaitRoleCheck(t, p, master.Addr)
	direct.want("1", "ACL", "DELUSER", "proxy")
	client.want("1", "INCR", "n")
}
