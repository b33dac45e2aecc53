package engine

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"holdfast/backend/netio/testkit"
	"holdfast/election/topology"
)

// repliesUntilClosed returns the remaining replies of a connection that the proxy has to close.
func (c *conn) repliesUntilClosed() (replies []string) {
	c.t.Helper()
	for {
		switch v, err := c.Receive(c.ctx); {
		case os.IsTimeout(err), v.Text == "behind":
			c.t.Fatalf("the connection stays open after %q", replies)
		case err != nil && v.Err() == nil:
			return replies
		default:
			replies = append(replies, text(v))
		}
	}
}

// postWithDependents sends requests, separated by commas, and behind them some that must not run.
func (c *conn) postWithDependents(requests string) {
	c.t.Helper()
	c.post(strings.Split(requests+",SET dependent 1,EXEC,CLIENT REPLY ON,ECHO behind", ",")...)
}

// wantClosedAfter expects that a reply begins with the prefix, and that only the errors of a transaction follow it.
func (c *conn) wantClosedAfter(prefix, requests string) {
	c.t.Helper()
	replies := c.repliesUntilClosed()
	if all := "|" + strings.Join(replies, "|"); !strings.Contains(all, "|"+prefix) || len(replies) > 0 && replies[len(replies)-1] == "OK" {
		c.t.Errorf("%s: got %q before the end, want %s", requests, replies, prefix)
	}
}

// prepared returns a connection on which the requests have succeeded. A slow machine may not connect within the hold.
func prepared(t *testing.T, addr, requests string) (c *conn) {
	t.Helper()
	testkit.Eventually(t, requests, func() bool {
		c = connect(t, addr)
		for request := range strings.SplitSeq(requests, ",") {
			if strings.HasPrefix(c.do(strings.Fields(request)...), "-") {
				c.Close()
				return false
			}
		}
		return true
	})
	return c
}

func TestPrerequisiteWithoutMasterClosesTheClient(t *testing.T) {
	t.Parallel()
	trials := []struct{ before, during, want string }{
		{"PING", "SELECT 3", "-UNAVAILABLE"},
		{"PING", "CLIENT REPLY OFF,SELECT 3", ""},
		{"PING", "CLIENT REPLY SKIP,WATCH k", ""},
		{"PING", "AUTH u p", "-UNAVAILABLE"},
		{"PING", "HELLO 3 AUTH u p", "-UNAVAILABLE"},
		{"PING", "WATCH k,GET k,MULTI", "-UNAVAILABLE"},
		{"PING", "CLIENT TRACKING ON", "-UNAVAILABLE"},
		{"WATCH k", "WATCH l,MULTI", "-UNAVAILABLE"},
		{"PING", "WATCH k,XREAD BLOCK 0 STREAMS s $", "-UNAVAILABLE"},
		{"WATCH k", "WATCH l,MULTI,SELECT 3", "-UNAVAILABLE"},
		{"WATCH k", "SELECT 3", "-UNAVAILABLE"},
		{"WATCH k", "HELLO 3", "-UNAVAILABLE"},
		{"MULTI,SELECT 3", "EXEC", "-UNAVAILABLE"},
		{"MULTI,AUTH u p", "EXEC", "-UNAVAILABLE"},
		{"AUTH u p", "MULTI", "-UNAVAILABLE"},
		{"AUTH u p,PING,WATCH k", "MULTI", "-UNAVAILABLE"},
		{"AUTH u p,MULTI", "SELECT 3,EXEC", "-UNAVAILABLE"},
		{"AUTH u p,MULTI,SELECT 3", "INCR n,EXEC", "-UNAVAILABLE"},
		{"AUTH u p,MULTI", "INCR n,SELECT 3,EXEC", "-UNAVAILABLE"},
		{"CLIENT TRACKING ON OPTIN", "CLIENT CACHING YES", "-UNAVAILABLE"},
		{"CLIENT TRACKING ON OPTOUT,CLIENT CACHING NO", "GET k", "-UNAVAILABLE"},
	}
	for _, held := range []string{"1", "1000"} {
		for _, linksBreak := range []bool{false, true} {
			t.Run(fmt.Sprint("hold-max-commands=", held, ",links-break=", linksBreak), func(t *testing.T) {
				t.Parallel()
				g := startOutageGroup(t, "--hold-timeout", "1s", "--hold-max-commands", held)
				g.direct.want("OK", "ACL", "SETUSER", "u", "on", ">p", "~*", "+@all", "-flushall")
				var conns []*conn
				for _, x := range trials {
					conns = append(conns, prepared(t, g.addr, x.before))
				}
				if g.enter(topology.Failover); linksBreak {
					g.loseMaster()
				}
				for i, x := range trials {
					conns[i].postWithDependents(x.during)
				}
				for i, x := range trials {
					conns[i].wantClosedAfter(x.want, x.before+","+x.during)
				}
				g.enter(topology.Stable)
				prepared(t, g.addr, "GET k")
				if keys := g.direct.do("INFO", "keyspace"); strings.Contains(keys, "keys=") {
					t.Errorf("a request behind a prerequisite has run: %s", keys)
				}
				testkit.Eventually(t, "no dedicated connection is in use", func() bool { return g.p.sumLoops(dedicatedInUse) == 0 })
			})
		}
	}
}

func TestRefusedPrerequisiteClosesTheClient(t *testing.T) {
	t.Parallel()
	const full, newPassword = "--dedicated-max 1", "ACL SETUSER u resetpass >q"
	for _, x := range []struct{ flags, before, atServer, requests, want string }{
		{full, "PING", "PING", "WATCH k,MULTI", "-ERR too many"},
		{full, "PING", "PING", "CLIENT TRACKING ON", "-ERR too many"},
		{full, "MULTI,SELECT 3", "PING", "EXEC", "-EXECABORT"},
		{"--cluster-rehearsal refuse", "PING", "PING", "SELECT 3", "-ERR"},
		{"--cluster-rehearsal refuse", "WATCH a", "PING", "WATCH b,MULTI", "-CROSSSLOT"},
		{"--requirepass own", "AUTH u p,WATCH k", "PING", "AUTH own", "-ERR the user cannot"},
		{"", "MULTI,SELECT 3", "PING", "SCRIPT DEBUG no,EXEC", "-ERR SCRIPT DEBUG"},
		{"", "PING", "PING", "CLIENT TRACKING ON REDIRECT 1", "-ERR CLIENT TRACKING"},
		{"", "AUTH u p", newPassword, "SELECT 3", "-WRONGPASS"},
		{"", "AUTH u p", newPassword, "WATCH k,MULTI", "-WRONGPASS"},
		{"", "AUTH u p", newPassword, "MULTI", "-WRONGPASS"},
		{"", "GET k", "CONFIG SET requirepass q", "SELECT 3", "-NOAUTH"},
	} {
		t.Run(x.before+","+x.requests, func(t *testing.T) {
			t.Parallel()
			g := startOutageGroup(t, strings.Fields("--event-loops 1 "+x.flags)...)
			g.direct.want("OK", "ACL", "SETUSER", "u", "on", ">p", "~*", "+@all", "-flushall")
			prepared(t, g.addr, "AUTH u p,WATCH k") // it takes a dedicated connection
			c := prepared(t, g.addr, x.before)
			g.direct.do(strings.Fields(x.atServer)...)
			c.postWithDependents(x.requests)
			c.wantClosedAfter(x.want, x.requests)
			g.direct.want("0", "DBSIZE")
		})
	}
}

// The node has executed the SELECT, so the next client of that connection would write to the wrong database.
func TestUnknownOutcomeOfSelectEndsClientAndConnection(t *testing.T) {
	t.Parallel()
	for _, want := range []string{"-NOACKS", "-UNKNOWN"} {
		g := startGroup(t, "--event-loops", "1")
		c := prepared(t, g.addr, "WATCH k,UNWATCH,MULTI,SELECT 3,INCR n")
		g.a.set(func() { g.a.noAcks, g.a.swallow = want == "-NOACKS", want == "-UNKNOWN" })
		c.postWithDependents("EXEC")
		if want == "-UNKNOWN" {
			testkit.Eventually(t, "the transaction has run", func() bool { return strings.Contains(fmt.Sprint(g.a.executed()), "INCR") })
			g.a.set(func() { g.a.swallow = false; clear(g.a.links) })
			g.a.cut()
		}
		c.wantClosedAfter(want, "EXEC")
		if n := g.p.sumLoops(func(l *loop) int { return l.dedicated }); n > 0 {
			t.Errorf("after %s, the proxy keeps %d dedicated connections", want, n)
		}
	}
}

func TestRestrictedTransactionsAgreeWithRedis(t *testing.T) {
	t.Parallel()
	for _, x := range []struct{ rights, maxmemory, pipeline string }{
		{"-unwatch", "0", "WATCH k,MULTI,DISCARD,SET k 1,WATCH l,MULTI,GET k,EXEC"},
		{"-unwatch", "0", "RPUSH q job,WATCH k,MULTI,DISCARD,BLPOP q 0"},
		{"-multi", "0", "GET l,MULTI,SET k 1,EXEC"},
		{"-flushall", "1", "MULTI,DEL k,EXEC"},
	} {
		g := startOutageGroup(t, "--event-loops", "1")
		g.direct.want("OK", "ACL", "SETUSER", "u", "on", ">p", "~*", "+@all", x.rights)
		g.direct.want("OK", "CONFIG", "SET", "maxmemory", x.maxmemory)
		pipeline := strings.ReplaceAll("AUTH u p,"+x.pipeline+",PING", ",", "|")
		if got, want := connect(t, g.addr).pipeline(pipeline), connect(t, g.a.addr).pipeline(pipeline); got != want {
			t.Errorf("%s: got %s, want %s", x.pipeline, got, want)
		}
	}
}
