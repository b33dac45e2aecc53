package rights

import (
	"flag"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"holdfast/backend/netio/testkit"
	"holdfast/backend/resp"
	"holdfast/cmd/internal/e2e/harness"
)

var sharedSubscribers = flag.Bool("names.shared", false, "also test the names of subscribers past the first thousand, which share a connection")

var operator = login{user: "default", password: secret}

// named is a client that the logs have to name. Its keys contain its name.
type named struct {
	conn
	name, id string
}

func dialNamed(t *testing.T, l login, port, proto int, name string) named {
	c := l.dial(t, port).want(fmt.Sprint("HELLO ", proto, " SETNAME ", name), "proto")
	return named{c, name, strings.Trim(c.do("CLIENT ID"), ":\r\n")}
}

// send pipelines requests that are separated by semicolons. # stands for the client's name.
func (c named) send(requests string) {
	c.Send(strings.NewReplacer("#", c.name, ";", "\r\n").Replace(requests + ";"))
}

func (c conn) entries(request string) []resp.Value {
	v, err := resp.Parse([]byte(c.do(request)))
	if err != nil || v.Err() != nil {
		c.t.Fatal(request, err, v.Err())
	}
	return v.Elems
}

// awaitLogs waits until each client is named by an entry with its key in SLOWLOG, and in ACL LOG.
func awaitLogs(admin conn, slow, denied []named) {
	admin.t.Helper()
	testkit.Within(admin.t, 30*time.Second, "the logs", func() error {
		senders := map[string]string{}
		for _, e := range admin.entries("SLOWLOG GET -1") {
			for _, word := range e.Elems[3].Strings() {
				senders[word] = e.Elems[4].Text + " " + e.Elems[5].Text
			}
		}
		for _, e := range admin.entries("ACL LOG 10000") {
			f := e.Pairs()
			senders[f["object"].Text], senders[f["username"].Text] = f["client-info"].Text, f["client-info"].Text
		}
		for _, c := range slow {
			if got := senders["app:"+c.name]; got != fmt.Sprint(c.LocalAddr(), " ", c.name) {
				return fmt.Errorf("SLOWLOG has %q for %s", got, c.name)
			}
		}
		for _, c := range denied {
			if got := senders["no:"+c.name]; !c.isIn(got) || !strings.Contains(got, " user=app ") {
				return fmt.Errorf("ACL LOG has %q for %s", got, c.name)
			}
		}
		return nil
	})
}

func (c named) isIn(info string) bool {
	return strings.HasPrefix(info, fmt.Sprintf("id=%s addr=%s ", c.id, c.LocalAddr())) && strings.Contains(info, " name="+c.name+" ")
}

// linesUntilNow returns what a monitor has been shown, up to a write at the given port.
func linesUntilNow(monitor conn, port int) (lines []string) {
	c := app.dial(monitor.t, port).want("SET app:the-end 1", "OK")
	for line := monitor.Reply(); !strings.Contains(line, "the-end"); line = monitor.Reply() {
		// This leaves out c's login. The kernel may have given c's address to a client of another port, too.
		if !strings.Contains(line, fmt.Sprint(c.LocalAddr(), "]")) || strings.Contains(line, `"app:`) {
			lines = append(lines, line)
		}
	}
	return lines
}

func wantShownOnce(t *testing.T, lines []string, clients ...named) {
	t.Helper()
	for _, c := range clients {
		own := slices.DeleteFunc(slices.Clone(lines), func(l string) bool {
			return !strings.Contains(l, `"app:`+c.name+`"`) || strings.Contains(l, " lua] ")
		})
		if len(own) != 1 || !strings.Contains(own[0], fmt.Sprint(" ", c.LocalAddr(), "] ")) {
			t.Errorf("MONITOR shows %q for %s at %s", own, c.name, c.LocalAddr())
		}
	}
}

func TestLogsAndMonitorNameTheClient(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	g := startGroup(t)
	ports := []int{g.proxyWithToken("token").Port, g.proxyWithUser("user").Port}
	strict := g.start("proxy", "group mymaster", "sentinels "+harness.Local(g.sentinel.Port), "password "+secret, "requirepass "+secret, "read-policy master", "event-loops 1")
	for _, n := range g.nodes {
		g.admin.dial(t, n.Port).want("CONFIG SET slowlog-log-slower-than 0 slowlog-max-len 100000 acllog-max-len 10000", "OK")
	}
	admin, monitor := operator.dial(t, strict.Port), operator.dial(t, ports[0]).want("MONITOR", "OK")

	// Each row runs one command with app:#, and has one with no:# denied.
	kinds := map[string]string{
		"write":       "SET no:# 1;SET app:# 1",
		"read":        "GET no:#;GET app:#",
		"pipeline":    "INCR app:n;PING;GET app:#;ECHO x;GET no:#;INCR app:n",
		"transaction": "MULTI;SET no:# 1;DISCARD;MULTI;INCR app:n;SET app:# 1;EXEC",
		"watch":       "WATCH no:#;WATCH app:w;MULTI;GET app:#;EXEC",
		"script":      `EVAL "redis.call('set', KEYS[1], 1) redis.call('get', 'no:#')" 1 app:#`,
		"blocking":    "BLPOP no:# 1;BLPOP app:# 0.01",
		"subscriber":  "SUBSCRIBE no:#;SUBSCRIBE app:#",
		"tracking":    "CLIENT TRACKING ON;GET no:#;GET app:#",
		"database":    "SELECT 3;GET no:#;GET app:#",
		"large":       "SET no:# 1;*3;$3;SET;$5;app:l;$100000;" + strings.Repeat("v", 100000) + ";SET app:# 1",
		"auth":        "AUTH no:# " + secret + ";GET app:#",
		"hello":       "HELLO 3 AUTH no:# " + secret + ";GET app:#",
		"ownauth":     "WATCH app:w;AUTH no:# " + secret + ";GET app:#",
		"renamed":     "SET no:# 1;SET app:# 1;CLIENT SETNAME other",
		"latename":    "CLIENT SETNAME other;INCR app:n;CLIENT SETNAME #;SET no:# 1;SET app:# 1",
		"batch":       "SET no:# 1;" + strings.Repeat("SET app:l "+strings.Repeat("v", 1000)+";", 50) + "SET app:# 1",
		"forger":      "@=1 1 1.2.3.4:5 x false;@ 1*9;SET no:# 1;@ -0*9;SET app:# 1",
		"gone":        "SET no:# 1;SET app:# 1",
	}
	var clients []named
	for kind := range kinds {
		for i := range max(4, map[string]int{"read": 100, "write": 100}[kind]) {
			clients = append(clients, dialNamed(t, app, ports[i%2], 2+i/2%2, fmt.Sprint(kind, "-", i)))
		}
	}
	for _, c := range clients {
		kind, _, _ := strings.Cut(c.name, "-")
		if c.send(kinds[kind]); kind == "gone" {
			c.Close()
		}
	}
	awaitLogs(admin, clients, clients)
	lines := linesUntilNow(monitor, strict.Port)
	wantShownOnce(t, lines, clients...)
	known := map[string]bool{"lua]": true}
	for _, c := range clients {
		known[fmt.Sprint(c.LocalAddr(), "]")] = true
	}
	for _, line := range lines {
		if !known[strings.Fields(line)[2]] || secrets.MatchString(line) {
			t.Errorf("MONITOR shows %.200q", line)
		}
	}
	monitor.Close()
	atReplicas := func(request string) string {
		return g.admin.dial(t, g.nodes[1].Port).do(request) + g.admin.dial(t, g.nodes[2].Port).do(request)
	}
	reader := dialNamed(t, app, ports[0], 2, "reader")
	testkit.Eventually(t, "replicas answer again", func() bool {
		reader.want("GET app:reader", "$-1").want("GET no:reader", "NOPERM")
		return strings.Contains(atReplicas("ACL LOG 1"), "name=reader") && strings.Contains(atReplicas("SLOWLOG GET 100"), "app:reader")
	})
	awaitLogs(admin, []named{reader}, []named{reader})
	admin.want("SLOWLOG RESET", "OK").want("ACL LOG RESET", "OK").want("ACL LOG", "*0")
	if strings.Contains(admin.do("SLOWLOG GET -1"), "app:reader") {
		t.Error("SLOWLOG RESET has left an entry")
	}

	// Clients come and go, so that their numbers on the connection are used again.
	clients = nil
	for i := range 150 {
		c := dialNamed(t, app, strict.Port, 2, fmt.Sprint("brief-", i))
		c.want("GET app:"+c.name, "$-1").Close()
		clients = append(clients, c)
	}
	awaitLogs(admin, clients, nil)

	if *sharedSubscribers {
		monitor = operator.dial(t, ports[0]).want("MONITOR", "OK")
		for range 1000 {
			app.dial(t, strict.Port).Inline("SUBSCRIBE app:news")
		}
		admin.await("PUBSUB NUMSUB app:news", ":1000")
		clients = []named{dialNamed(t, app, strict.Port, 2, "shared-1"), dialNamed(t, app, strict.Port, 2, "shared-2")}
		for _, c := range clients {
			c.send("SUBSCRIBE app:news;" + kinds["subscriber"])
		}
		awaitLogs(admin, clients, clients)
		admin.want("PUBSUB NUMSUB app:news", ":1001")
		wantShownOnce(t, linesUntilNow(monitor, strict.Port), clients...)
	}

	// Similar denials are one entry, which names one of the latest clients.
	admin.want("HELLO 3", "proto")
	for _, row := range []struct {
		port             int
		requests, object string
	}{
		{ports[0], "GET no:key;SET no:key 1", "no:key"},
		{ports[0], "AUTH app wrong", "AUTH"},
		{ports[1], "HELLO 3 AUTH app wrong", "HELLO"},
		{ports[0], "CLIENT NO-EVICT on", "client|no-evict"},
		{ports[0], "CLIENT LIST", "client|list"},
		{ports[0], "MONITOR", "monitor"},
		{strict.Port, "AUTH wrong", "AUTH"},
		{strict.Port, "HELLO 2 AUTH default wrong", "HELLO"},
	} {
		var some []named
		for i := range 10 {
			some = append(some, dialNamed(t, app, row.port, 2, fmt.Sprint("c", i)))
		}
		admin.want("ACL LOG RESET", "OK")
		for _, c := range some {
			c.send(row.requests)
		}
		testkit.Within(t, 30*time.Second, row.requests, func() error {
			log := admin.entries("ACL LOG")
			for _, e := range log {
				f := e.Pairs()
				if e.Kind == '%' && f["object"].Text == row.object && int(f["count"].Int) == 10*(1+strings.Count(row.requests, ";")) &&
					slices.ContainsFunc(some, func(c named) bool { return c.isIn(f["client-info"].Text) }) {
					return nil
				}
			}
			return fmt.Errorf("ACL LOG has %s", harness.Flatten(resp.Value{Kind: '*', Elems: log}))
		})
	}
}

func TestMonitorMovesTheReadsOfAllProxies(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	g := startGroup(t)
	own, other := g.proxyWithToken("own"), g.proxyWithToken("other")
	reader := app.dial(t, other.Port)
	for _, n := range g.nodes {
		g.admin.dial(t, n.Port).want("CONFIG SET slowlog-log-slower-than 0", "OK")
	}
	first, second := g.admin.dial(t, g.nodes[1].Port), g.admin.dial(t, g.nodes[2].Port)
	awaitReplicas := func(key string) {
		t.Helper()
		testkit.Eventually(t, "a replica reads "+key, func() bool {
			reader.want("GET "+key, "$-1")
			return slices.ContainsFunc([]conn{first, second}, func(n conn) bool {
				return strings.Contains(n.do("ROLE"), "slave") && strings.Contains(n.do("SLOWLOG GET -1"), key)
			})
		})
	}
	wantInOrder := func(monitor conn) {
		t.Helper()
		reader.want("GET app:1", "$-1").want("SET app:2 v", "OK").want("PING", "PONG").want("GET app:3", "$-1")
		shown := ""
		for _, line := range linesUntilNow(monitor, other.Port) {
			_, request, _ := strings.Cut(strings.TrimSpace(line), fmt.Sprint(reader.LocalAddr(), "] "))
			shown += request
		}
		if !strings.HasSuffix(shown, `"GET" "app:1""SET" "app:2" "v""PING""GET" "app:3"`) {
			t.Fatalf("MONITOR shows %s", shown)
		}
	}
	awaitReplicas("app:start")
	for name, end := range map[string]func(conn){
		"close": func(m conn) { m.Close() },
		"reset": func(m conn) { m.Send("RESET\r\n") },
		"quit":  func(m conn) { m.Send("QUIT\r\n") },
		"kill": func(m conn) {
			operator.dial(t, own.Port).want(fmt.Sprint("CLIENT KILL LOCAL ADDR ", m.LocalAddr()), ":1")
		},
	} {
		monitor := operator.dial(t, own.Port).want("MONITOR", "OK")
		wantInOrder(monitor)
		end(monitor)
		awaitReplicas("app:" + name)
	}

	monitor := operator.dial(t, own.Port).want("MONITOR", "OK")
	operator.dial(t, other.Port).want("MONITOR", "OK").Close() // the first one stays
	for _, p := range []proxy{own, other} {
		harness.ReplaceProxy(t, p.Process.PID, p.Log)
		wantInOrder(monitor)
	}

	g.nodes[0].Kill()
	reader.await("SET app:2 v", "OK")
	testkit.Eventually(t, "the monitor is back", func() bool { return strings.Contains(first.do("CLIENT LIST")+second.do("CLIENT LIST"), "flags=O") })
	testkit.Eventually(t, "the other proxy knows it", func() bool {
		reader.want("PING app:back", "app:back") // reaches a node only then
		return strings.Contains(first.do("SLOWLOG GET -1")+second.do("SLOWLOG GET -1"), "app:back")
	})
	wantInOrder(monitor)
	monitor.Close()
	awaitReplicas("app:failover")
}
