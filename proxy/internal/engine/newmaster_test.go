package engine

import (
	"errors"
	"io"
	"os"
	"strings"
	"testing"

	"holdfast/backend/command"
	"holdfast/backend/netio/clustertest"
	"holdfast/backend/netio/redistest"
	"holdfast/backend/netio/testkit"
	"holdfast/backend/resp"
	"holdfast/proxy/internal/route"
)

func TestManualListsTheCommandsThatWaitForOtherClients(t *testing.T) {
	page, err := os.ReadFile("../../../docs/reference/consistency.md")
	if err != nil {
		t.Fatal(err)
	}
	_, section, _ := strings.Cut(string(page), "| commands | longest wait |\n|---|---|\n")
	rows := strings.Split(section, "\n")
	for _, parent := range command.All {
		for _, c := range append([]*command.Command{parent}, parent.Subs...) {
			name, p := "`"+strings.ToUpper(strings.ReplaceAll(c.Full, "|", " "))+"`", route.PatienceOf(c, nil)
			for i, waits := range []bool{p == route.FullWait, p == route.BriefWait, concernsOthers(c)} {
				if waits != strings.Contains(rows[i], name) {
					t.Errorf("%s belongs in row %d: %t", name, i+1, waits)
				}
			}
		}
	}
}

func TestPatienceOfScriptsAndTransactions(t *testing.T) {
	for requests, want := range map[string]route.Patience{
		"EVAL redis.call('incr','n') 0":               route.NoWait,
		"EVAL redis.call('Publish','c','m') 0":        route.BriefWait,
		"EVAL_RO redis.call('pubsub','numpat') 0":     route.FullWait,
		"EVAL return(1) 1 user:info:pubsub":           route.NoWait,
		"FCALL run 0 PUBSUB NUMSUB c":                 route.FullWait,
		"MULTI|SET publish info|NOSUCH|EXEC":          route.NoWait,
		"MULTI|SET k v|SPUBLISH c m|EXEC":             route.BriefWait,
		"MULTI|PUBSUB CHANNELS|INFO|EXEC":             route.FullWait,
		"MULTI|EVAL redis.call('info') 0|INCR n|EXEC": route.BriefWait,
	} {
		var frames []byte
		var last *command.Command
		for request := range strings.SplitSeq(requests, "|") {
			args := strings.Fields(request)
			frames, last = resp.AppendCommand(frames, args...), command.Find(byteArgs(args))
		}
		if got := route.PatienceOf(last, frames); got != want {
			t.Errorf("%s: got %d, want %d", requests, got, want)
		}
	}
}

func TestWritesWaitForTheReplicasOfANewMaster(t *testing.T) {
	t.Parallel()
	master := redistest.Start(t, "--min-replicas-to-write", "2", "--repl-diskless-sync", "no")
	_, addr := startProxy(t, "--master", master.Addr, "--event-loops", "1", "--hold-timeout", "120s")
	_, impatient := startProxy(t, "--master", master.Addr, "--event-loops", "1", "--hold-timeout", "1s")
	reader, late := connect(t, addr), connect(t, impatient)
	reader.wantPipeline("", "INCR n => -NOREPLICAS ")
	late.wantPipeline("", "INCR n => -NOREPLICAS ")
	master.Restart(t)
	reader.want("nil", "GET", "n")
	writers := map[*conn]string{}
	for requests, replies := range map[string]string{
		"INCR a|GET a|PING|PUBLISH c m|INCR a":   "1|1|PONG|0|2",
		"MULTI|INCR b|EXEC":                      "OK|QUEUED|[1]",
		"WATCH c|MULTI|INCR c|EXEC":              "OK|OK|QUEUED|[1]",
		"EVAL return(redis.pcall('incr','d')) 0": "1",
		"BLPOP e 0.01":                           "nil",
	} {
		c := connect(t, addr)
		sendTagged(c, "", strings.Split(requests, "|")...)
		if err := c.Flush(c.ctx); err != nil {
			t.Fatal(err)
		}
		writers[c] = replies
	}
	quitter := connect(t, addr)
	quitter.Interject("INCR", "abandoned")
	quitter.Close()
	redistest.Start(t, "--replicaof", master.Host, master.Port)
	testkit.Eventually(t, "a lasting refusal arrives", func() bool { return strings.HasPrefix(late.do("INCR", "n"), "-NOREPLICAS ") })
	reader.want("nil", "GET", "a")
	second := redistest.Start(t, "--replicaof", master.Host, master.Port)
	for c, replies := range writers {
		wantInOrder(c, strings.Split(replies, "|")...)
	}
	reader.want("nil", "GET", "abandoned")
	second.Kill()
	testkit.Eventually(t, "a later refusal arrives", func() bool { return strings.HasPrefix(reader.do("INCR", "n"), "-NOREPLICAS ") })
}

func TestEveryClientIsToldOfItsOldPassword(t *testing.T) {
	eachSubscriberConnection(t, func(t *testing.T, prepare func(*Proxy)) {
		master := redistest.Start(t, strings.Fields("--user app on >new ~* &* +@all")...)
		admin := connect(t, master.Addr)
		admin.want("OK", "ACL", "SETUSER", "app", ">old")
		p, addr := startProxy(t, "--master", master.Addr, "--event-loops", "1", "--subscriber-gaps", "allow")
		connect(t, addr).want("PONG", "PING")
		prepare(p)
		clients := map[string]*conn{}
		for _, state := range []string{"PING", "SELECT 2", "SUBSCRIBE c", "PSUBSCRIBE c*", "HELLO 3|CLIENT TRACKING ON", "WATCH k", "MULTI|INCR n", "MONITOR", "ECHO blocked"} {
			clients[state] = connect(t, addr)
			clients[state].pipeline("AUTH app old|" + state)
		}
		blocked := clients["ECHO blocked"]
		blocked.Send("BLPOP", "none", "0")
		if err := blocked.Flush(blocked.ctx); err != nil {
			t.Fatal(err)
		}
		testkit.Eventually(t, "it blocks", func() bool { return strings.Contains(admin.do("INFO"), "blocked_clients:1") })
		master.Restart(t)
		for state, c := range clients {
			told := 0
			v, err := c.Receive(c.ctx)
			for ; err == nil || v.Err() != nil; v, err = c.Receive(c.ctx) {
				told += strings.Count(text(v), "-WRONGPASS ")
			}
			if told != 1 || !errors.Is(err, io.EOF) {
				t.Errorf("%s: told %d times before %v", state, told, err)
			}
		}
	})
}

func TestRequestsWaitForWhatAClustersNewMasterLacks(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	nodes := clustertest.Start(t, 1, 1)
	old := nodes.Masters()[0]
	next := nodes.ReplicaOf(old)
	next.Do("CONFIG", "SET", "min-replicas-to-write", "1")
	_, addr := startProxy(t, "--cluster", nodes.Seeds(), "--event-loops", "1", "--hold-timeout", "120s", "--subscriber-gaps", "allow")
	connect(t, addr).want("[subscribe c 1]", "SUBSCRIBE", "c")
	writer, reader := connect(t, addr), connect(t, addr)
	old.Kill()
	nodes.Promote(next)
	reader.want("[c 1]", "PUBSUB", "NUMSUB", "c")
	sendTagged(writer, "", "INCR n", "GET n", "MULTI", "INCR n", "EXEC")
	if err := writer.Flush(writer.ctx); err != nil {
		t.Fatal(err)
	}
	reader.want("nil", "GET", "n")
	old.Restart()
	wantInOrder(writer, "1", "1", "OK", "QUEUED", "[2]")
}
