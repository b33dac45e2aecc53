package engine

import (
	"path/filepath"
	"strings"
	"testing"

	"holdfast/backend/netio/clustertest"
	"holdfast/backend/netio/redistest"
	"holdfast/backend/netio/testkit"
)

func TestTransactionsWithMessagesFollowTheirKeys(t *testing.T) {
	t.Parallel()
	nodes := clustertest.Start(t, 2, 0, "--rename-command", "MSET", "MSETEX") // an MSETEX whose slots are checked
	checkTransactionsWithMessages(t, nodes)

	// This server would redirect in any case. So check that it gets nothing that would make Valkey skip its check.
	r := newRouting(t, nodes)
	monitor, c, tag := connect(t, r.a.Addr), connect(t, r.addr), r.tag(t, r.a)
	monitor.want("OK", "MONITOR")
	c.wantPipeline(tag, "MULTI => OK", "PUBLISH ch x => QUEUED", "INCR # => QUEUED", "SPUBLISH # x => QUEUED", "PUBSUB NUMPAT => QUEUED", "EXEC => [0 1 0 0]")
	var commands []string
	for len(commands) == 0 || commands[len(commands)-1] != `"exec"` {
		if words := strings.Fields(monitor.receive()); words[2] != "lua]" && (len(commands) > 0 || words[3] == `"multi"`) {
			commands = append(commands, words[3])
		}
	}
	if got := strings.Join(commands, " "); got != `"multi" "EVAL" "INCR" "EVAL" "exec"` {
		t.Errorf("the node got %s", got)
	}

	// MSETEX has its guard although the server calls itself redis.
	r.a.Do("CONFIG", "RESETSTAT")
	c.do("MSETEX", "1", tag, "v")
	if stats := r.a.Do("INFO", "commandstats").Text; !strings.Contains(stats, "cmdstat_multi:") {
		t.Errorf("MSETEX was sent outside a transaction:\n%s", stats)
	}

	// A user who may not run the guard needs none here. As MSET, this request also has a single slot.
	r.Each("ACL", "SETUSER", "writer", "on", "nopass", "~*", "+@write")
	c.want("OK", "AUTH", "writer", "any")
	c.want("OK", "MSETEX", "1", "{1}k", "1", "v")
}

func TestUnknownMsetexIsReportedToRestrictedUsers(t *testing.T) {
	t.Parallel()
	nodes := clustertest.Start(t, 1, 0)
	nodes.Each("ACL", "SETUSER", "writer", "on", "nopass", "~*", "+@write")
	_, addr := startProxy(t, "--cluster", nodes.Seeds())
	c, node := connect(t, addr), connect(t, nodes.Nodes[0].Addr)
	c.want("OK", "AUTH", "writer", "any")
	if want := node.do("MSETEX", "1", "k", "v"); strings.HasPrefix(want, "-ERR unknown command") {
		c.want(want, "MSETEX", "1", "k", "v")
	}
}

func TestNewerServersRedirectGuardedRequests(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	for _, program := range redistest.Newer(t) {
		t.Run(filepath.Base(program), func(t *testing.T) {
			nodes := clustertest.StartProgram(t, program, 2, 0)
			for _, n := range nodes.Nodes {
				n.Try("CONFIG", "SET", "extended-redis-compatibility", "yes") // only Valkey has it
			}
			checkTransactionsWithMessages(t, nodes)
			if nodes.Nodes[0].Do("COMMAND", "INFO", "msetex").Elems[0].Null {
				return
			}
			for _, user := range []string{"default", "limited"} {
				r := newRouting(t, nodes)
				r.freezeLayout()
				c, tag := connect(t, r.addr), "{"+r.Key(r.a, "msetex"+user)+"}"
				c.want("OK", "AUTH", user, "any")
				r.BeginMove(r.Slot(tag), r.b).Finish()
				c.wantPipeline(tag, "MSETEX 1 # v => 1", "GET # => v", "MULTI => OK", "MSETEX 1 # w => QUEUED", "EXEC => [1]", "GET # => w")
			}
		})
	}
}

// checkTransactionsWithMessages runs transactions with each kind of pubsub command while their slot moves.
func checkTransactionsWithMessages(t *testing.T, nodes *clustertest.Cluster) {
	nodes.Each("ACL", "SETUSER", "limited", "on", "nopass", "~*", "&*", "+@all", "-append")
	nodes.Each("ACL", "SETUSER", "noscripts", "on", "nopass", "~*", "&*", "+@all", "-@scripting")
	for _, user := range []string{"default", "limited", "noscripts"} {
		t.Run(user, func(t *testing.T) {
			r := newRouting(t, nodes)
			r.freezeLayout()
			c, sub, tag := connect(t, r.addr), connect(t, r.addr), r.tag(t, r.a)
			c.want("OK", "AUTH", user, "any")
			c.wantPipeline(tag, "SET #gone 100 => OK", "SET #here 200 => OK")
			move := r.BeginMove(r.Slot(tag), r.b)
			move.Keys(tag + "gone")
			n := 100
			for request, reply := range map[string]string{"PUBLISH ch x": "0", "SPUBLISH # x": "0", "PUBSUB NUMSUB ch": "[ch 0]", "PUBSUB CHANNELS ch": "[]"} {
				c.wantPipeline(tag, "MULTI => OK", "INCR #gone => QUEUED", request+" => QUEUED", "EXEC => ["+itoa(n+1)+" "+reply+"]",
					"WATCH #gone => OK", "MULTI => OK", "PUBLISH ch x => QUEUED", "INCR #gone => QUEUED", "EXEC => [0 "+itoa(n+2)+"]",
					"WATCH #here => OK", "MULTI => OK", request+" => QUEUED", "INCR #gone => QUEUED", "EXEC => nil")
				n += 2
			}
			sub.want("[subscribe both 1]", "SUBSCRIBE", "both")
			c.wantPipeline(tag, "MULTI => OK", "INCR #gone => QUEUED", "INCR #here => QUEUED", "PUBLISH both x => QUEUED")
			sendTagged(c, tag, "EXEC", "PUBLISH both y")
			r.awaitRetries(t)
			move.Finish()
			wantInOrder(c, "["+itoa(n+1)+" 201 1]", "1")
			sub.wantFrames("[message both x]", "[message both y]")
			sub.want("[unsubscribe both 0]", "UNSUBSCRIBE")
		})
	}
}

func TestMsetexIsRefusedIfItsGuardIsDenied(t *testing.T) {
	t.Parallel()
	nodes := clustertest.Start(t, 1, 0, "--rename-command", "RPUSH", "MSETEX") // checks no slots, and appends to the list "1"
	_, addr := startProxy(t, "--cluster", nodes.Seeds())
	c := connect(t, addr)
	nodes.Each("ACL", "SETUSER", "writer", "on", "nopass", "~*")
	c.want("OK", "AUTH", "writer", "any")
	for _, rights := range []string{"", "+exec +exists", "+multi +exists", "+multi +exec"} {
		nodes.Each(strings.Fields("ACL SETUSER writer -@all +@write " + rights)...)
		c.wantPipeline("", "MSETEX 1 {1}k v => -NOPERM ", "DEL 1 => 0")
	}
	nodes.Each("ACL", "SETUSER", "writer", "+exists")
	c.wantPipeline("", "MSETEX 1 {1}k v => 2", "DEL 1 => 1")

	nodes.Each("ACL", "SETUSER", "other", "on", "nopass", "~*", "+@write", "+multi", "+exec", "+exists")
	c.wantPipeline("", "AUTH other any => OK", "MSETEX 1 {1}k v => 2", "MSETEX 1 {1}k v => 4", "DEL 1 => 1")
}
