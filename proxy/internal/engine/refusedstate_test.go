package engine

import (
	"fmt"
	"strings"
	"testing"

	"holdfast/backend/netio/testkit"
	"holdfast/election/topology"
)

// sessionState describes all state of the client with the given id.
func sessionState(p *Proxy, id string) (state string) {
	p.sumLoops(func(l *loop) int {
		for c := range l.clients.Values {
			if fmt.Sprint(c.id) == id {
				state = fmt.Sprintf("%+v dedicated:%t lookup:%t monitors:%t move:%t awaits:%t",
					[]any{c.session, c.access.authenticated}, c.dedicated != nil, c.lookup != nil, c.monitors, c.reads.waitsForMove, c.awaitsAnswer)
			}
		}
		return 0
	})
	return state
}

func TestRefusedCommandLeavesNoState(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	const needMaster = "SELECT 0,MONITOR,READONLY,CLIENT NO-TOUCH ON,CLIENT PAUSE 60000,BLMOVE a b LEFT LEFT 0,XREAD BLOCK 0 STREAMS s $,WAIT 1 0"
	for name, x := range map[string]struct {
		flags, rights, requests string
		phase                   topology.Phase
	}{
		"no master": {"--hold-timeout 1s", "-flushall", needMaster, topology.Failover},
		"full hold": {"--hold-timeout 1s --hold-max-commands 1", "-flushall", needMaster, topology.Failover},
		"no rights": {"", "-@all", needMaster + ",SELECT 1,WATCH k,MULTI,CLIENT SETNAME n,CLIENT REPLY OFF,CLIENT REPLY SKIP,CLIENT NO-EVICT ON", topology.Stable},
		"bad arguments": {"", "+@all", "SELECT 99,SELECT x,AUTH u wrong,HELLO 4,HELLO 3 SETNAME é,HELLO 3 SETNAME n AUTH u wrong,HELLO 3 x,MULTI x,WATCH," +
			"MONITOR x,RESET x,CLIENT SETNAME é,CLIENT SETINFO lib-name é,CLIENT REPLY x,CLIENT NO-EVICT x,CLIENT NO-TOUCH x,CLIENT PAUSE x,XREAD BLOCK x STREAMS s $", topology.Stable},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			g := startOutageGroup(t, strings.Fields(x.flags)...)
			g.direct.want("OK", "ACL", "SETUSER", "u", "on", ">p", "~*", "+@all", x.rights, "+client|id")
			type trial struct {
				*conn
				request, id, before string
			}
			var trials []trial
			for request := range strings.SplitSeq(x.requests, ",") {
				c := prepared(t, g.addr, "AUTH u p")
				id := c.do("CLIENT", "ID")
				trials = append(trials, trial{c, request, id, sessionState(g.p, id)})
			}
			g.enter(x.phase)
			for _, c := range trials {
				c.post(c.request)
			}
			for _, c := range trials {
				reply := c.receive()
				if after := sessionState(g.p, c.id); reply[0] != '-' || after == "" || after != c.before {
					t.Errorf("%s: %s\nbefore: %s\nafter:  %s", c.request, reply, c.before, after)
				}
			}
			if n := g.p.sumLoops(dedicatedInUse); n > 0 || g.p.masterOnly.active(g.p.Engine) || g.p.lookups.closed.Load() {
				t.Errorf("the proxy has kept state; %d dedicated connections are in use", n)
			}
		})
	}
}

func dedicatedInUse(l *loop) int {
	n := l.dedicated
	for s := range l.pools {
		n -= len(s.idle)
	}
	return n
}

func TestPipelinesAroundRefusalsAgreeWithRedis(t *testing.T) {
	t.Parallel()
	g := startOutageGroup(t)
	g.direct.want("OK", "ACL", "SETUSER", "u", "on", ">p", "~k", "+@all")
	g.direct.want("OK", "ACL", "SETUSER", "noexec", "on", ">p", "~*", "+@all", "-exec")
	for _, pipeline := range []string{
		"AUTH u p,WATCH forbidden,WATCH k,SET k 1,MULTI,EXEC",
		"AUTH u p,WATCH k,WATCH forbidden,SET k 1,MULTI,EXEC",
		"WATCH k,SET k 1,MULTI,EXEC x,GET k,MULTI,EXEC",
		"AUTH noexec p,MULTI,SET k 2,EXEC,GET k",
		"CLIENT REPLY SKIP,SELECT 1,ECHO a,CLIENT REPLY SKIP,SELECT 99,ECHO b",
		"CLIENT REPLY OFF,AUTH u wrong,AUTH u p,HELLO 2,SELECT 1,CLIENT REPLY ON,ACL WHOAMI",
	} {
		replies := func(addr string) (all string) {
			c := connect(t, addr)
			c.post(strings.Split(pipeline+",ECHO end", ",")...)
			for !strings.HasSuffix(all, "end\n") {
				all += c.receive() + "\n"
			}
			return all
		}
		if got, want := replies(g.addr), replies(g.a.addr); got != want {
			t.Errorf("%s: got\n%swant\n%s", pipeline, got, want)
		}
	}
}
