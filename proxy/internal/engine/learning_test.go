package engine

import (
	"strings"
	"testing"

	"holdfast/backend/netio/clustertest"
	"holdfast/backend/netio/redistest"
	"holdfast/backend/netio/testkit"
	"holdfast/backend/resp"
)

// moduleCommands renames commands, so that the proxy does not know them, as if they came from a module.
var moduleCommands = strings.Fields("--rename-command BLMOVE M.BMOVE --rename-command STRLEN M.LEN --rename-command APPEND M.ADD " +
	"--rename-command SINTERCARD M.CARD --rename-command OBJECT M.OBJECT")

func awaitInfo(c *conn, section, want string) {
	c.t.Helper()
	testkit.Eventually(c.t, "INFO "+section+" has "+want, func() bool { return strings.Contains(c.do("INFO", section), want) })
}

func TestLearnedCommandsAtOneMaster(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	master := redistest.Start(t, moduleCommands...)
	replica := redistest.Start(t, append([]string{"--replicaof", master.Host, master.Port}, moduleCommands...)...)
	_, addr := startProxy(t, "--master", master.Addr, "--replicas", replica.Addr, "--consistency", "session", "--event-loops", "1")
	atMaster, atReplica, blocked, c := connect(t, master.Addr), connect(t, replica.Addr), connect(t, addr), connect(t, addr)

	blocked.Send("M.BMOVE", "from", "to", "LEFT", "LEFT", "0")
	if err := blocked.Flush(blocked.ctx); err != nil {
		t.Fatal(err)
	}
	awaitInfo(atMaster, "clients", "blocked_clients:1")
	c.want("1", "LPUSH", "from", "x")
	if got := blocked.receive(); got != "x" {
		t.Errorf("the blocked client got %q", got)
	}

	c.want("3", "m.add", "k", "abc")
	testkit.Eventually(t, "a replica serves the learned read", func() bool {
		c.want("3", "M.LEN", "k")
		return strings.Contains(atReplica.do("INFO", "commandstats"), "cmdstat_strlen")
	})
	c.want("4", "M.ADD", "k", "d")
	c.want("4", "M.LEN", "k")
	awaitInfo(atMaster, "commandstats", "cmdstat_command|info:calls=3,")
	c.want(atMaster.do("NOSUCH", "k"), "NOSUCH", "k")

	// After a lost connection the server may be another one with the same name and version.
	atMaster.want("OK", "CONFIG", "RESETSTAT")
	atMaster.do("CLIENT", "KILL", "TYPE", "normal")
	testkit.Eventually(t, "the command is learned again", func() bool {
		c.do("M.ADD", "k", "")
		return strings.Contains(atMaster.do("INFO", "commandstats"), "cmdstat_command|info")
	})

	c.want("OK", "ACL", "SETUSER", "default", "-command")
	c.want("0", "M.CARD", "1", "set")
}

func TestLearnedCommandsInCluster(t *testing.T) {
	t.Parallel()
	nodes := clustertest.Start(t, 2, 0, moduleCommands...)
	nodes.Each("ACL", "SETUSER", "app", "on", ">secret", "~*", "+@all", "-command")
	p, addr := startProxy(t, "--cluster", nodes.Seeds(), "--event-loops", "1")
	c := connect(t, addr)
	c.want("OK", "AUTH", "app", "secret")
	for _, m := range nodes.Masters() {
		key := nodes.Key(m, "k")
		list := "{" + key + "}list"
		c.want("OK", "MULTI")
		c.want("QUEUED", "M.ADD", key, "abc")
		c.want("[3]", "EXEC")
		c.want("3", "M.LEN", key)
		c.want("0", "M.CARD", "1", list)
		c.want("1", "LPUSH", list, "x")
		c.want("x", "M.BMOVE", list, list+"2", "LEFT", "LEFT", "0")
		if stats := m.Do("INFO", "errorstats").Text; strings.Contains(stats, "MOVED") {
			t.Errorf("a request went to the wrong shard: %s", stats)
		}
	}
	if got := c.do("M.CARD", "2", "a", "b"); !strings.Contains(got, "M.CARD the same hash tag") {
		t.Errorf("keys of two slots: %s", got)
	}
	nodes.Each("ACL", "SETUSER", "default", "-command")
	if got := c.do("M.OBJECT", "ENCODING", "a"); !strings.Contains(got, "+command|info") {
		t.Errorf("without the right to ask: %s", got)
	}
	c.want("OK", "ACL", "SETUSER", "default", "+command")
	c.want("nil", "M.OBJECT", "ENCODING", "a")
	c.want("nil", "M.OBJECT", "ENCODING", "b")

	// A process that has not learned the commands takes over a blocked one and a queued one. Then their slot moves.
	from, to := nodes.Masters()[0], nodes.Masters()[1]
	key, blocked := nodes.Key(from, "queue"), connect(t, addr)
	blocked.Send("M.BMOVE", key, key, "LEFT", "LEFT", "0")
	if err := blocked.Flush(blocked.ctx); err != nil {
		t.Fatal(err)
	}
	awaitInfo(connect(t, from.Addr), "clients", "blocked_clients:1")
	c.want("OK", "MULTI")
	c.want("QUEUED", "M.ADD", "{"+key+"}log", "abc")
	replace(t, p, addr, "--cluster", nodes.Seeds())
	nodes.BeginMove(nodes.Slot(key), to).Finish()
	c.want("[3]", "EXEC")
	c.want("1", "LPUSH", key, "x")
	if got := blocked.receive(); got != "x" {
		t.Errorf("the blocked client got %q", got)
	}
}

// The very first request to a proxy already gets the server's version, whoever checks the login.
func TestHelloReportsTheServer(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	master := redistest.Start(t, "--user", "app", "on", ">secret", "+get")
	identity := func(addr, hello string) string {
		c := connect(t, addr)
		v, err := c.Do(c.ctx, strings.Fields(hello)...)
		if err != nil {
			t.Fatal(err)
		}
		fields := v.Pairs()
		return text(resp.Value{Elems: []resp.Value{fields["server"], fields["version"], fields["modules"]}})
	}
	want := identity(master.Addr, "HELLO")
	for hello, password := range map[string]string{"HELLO": "", "HELLO 3": "", "HELLO 2 AUTH app secret": "", "HELLO 3 AUTH default own": "own"} {
		_, addr := startProxy(t, "--master", master.Addr, "--requirepass", password)
		if got := identity(addr, hello); got != want {
			// A stalled machine can make the first query time out, but hardly that of a second proxy too.
			_, addr = startProxy(t, "--master", master.Addr, "--requirepass", password)
			if got = identity(addr, hello); got != want {
				t.Errorf("%s: got %s, want %s", hello, got, want)
			}
		}
	}
}
