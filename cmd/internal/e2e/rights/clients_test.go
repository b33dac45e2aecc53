package rights

import (
	"fmt"
	"math/rand/v2"
	"net"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"holdfast/backend/netio/freeport"
	"holdfast/backend/netio/testkit"
	"holdfast/cmd/internal/e2e/harness"
)

var endpointAdmin = login{user: "default", password: secret}

// infoField returns a field of the connection's CLIENT INFO.
func (c conn) infoField(name string) string {
	return regexp.MustCompile(`\s` + name + `=(\S*)`).FindStringSubmatch(c.do("CLIENT INFO"))[1]
}

var (
	comparedFields = regexp.MustCompile(` name=c\d+| (flags|db|sub|user)=\S+`)
	incomplete     = regexp.MustCompile(`more clients may match|may still be blocked`)
)

// clientScript connects clients to random ports, calls between, and returns what CLIENT commands at random ports then
// say and do. All its clients have ended when it returns.
func clientScript(t *testing.T, ports []int, between func()) (results []string) {
	anywhere := func(l login) conn { return l.dial(t, ports[rand.N(len(ports))]) }
	var clients []conn
	var ids []string
	for i := range 10 {
		c := anywhere(app).want(fmt.Sprint("CLIENT SETNAME c", i), "OK")
		defer c.Close()
		clients, ids = append(clients, c), append(ids, c.infoField("id"))
	}
	clients[0].want("SUBSCRIBE app:news", "subscribe")
	clients[1].want("SELECT 3", "OK")
	between()
	run := func(requests ...string) {
		c := anywhere(endpointAdmin)
		defer c.Close()
		c.Inline(requests...)
		for _, request := range requests {
			reply := c.next()
			if strings.HasPrefix(request, "CLIENT LIST") && reply[0] != '-' {
				var lines []string
				for line := range strings.Lines(reply) {
					if strings.Contains(line, " name=c") {
						lines = append(lines, strings.Join(comparedFields.FindAllString(line, -1), ""))
					}
				}
				slices.Sort(lines)
				reply = reply[:1] + strings.Join(lines, ",")
			}
			if request != "HELLO 3" {
				results = append(results, reply)
			}
		}
	}
	run("CLIENT LIST", "CLIENT LIST TYPE pubsub", "HELLO 3", "CLIENT LIST ID "+ids[1]+" "+ids[2], "CLIENT UNBLOCK "+ids[2], "CLIENT UNBLOCK 999999")
	for _, how := range []string{"", " ERROR"} {
		clients[2].Inline("BLPOP app:none 0")
		operator, reply := anywhere(endpointAdmin), ""
		testkit.Eventually(t, "the client has blocked", func() bool {
			reply = operator.do("CLIENT UNBLOCK " + ids[2] + how)
			return reply != ":0\r\n"
		})
		if reply != ":1\r\n" {
			return append(results, reply)
		}
		results = append(results, clients[2].next())
	}
	results = append(results, clients[3].do("CLIENT KILL USER app")[:7], clients[3].do("CLIENT LIST")[:7])
	old := "CLIENT KILL " + clients[4].LocalAddr().String()
	run("CLIENT KILL ID "+ids[3], "CLIENT KILL ID "+ids[3], old, old, `CLIENT KILL ADDR ""`, "CLIENT KILL USER nobody", "PING")
	run("CLIENT KILL ADDR "+clients[5].LocalAddr().String()+" LADDR "+clients[5].RemoteAddr().String(), "CLIENT KILL ID "+ids[6]+" USER default")
	run("MULTI", "ECHO a", "CLIENT KILL ID "+ids[6], "CLIENT KILL TYPE pubsub", "ECHO b", "EXEC", "CLIENT LIST")
	run("CLIENT KILL USER app", "CLIENT LIST")
	for _, c := range clients {
		results = append(results, c.do("PING"))
	}
	self := anywhere(endpointAdmin)
	kill := "CLIENT KILL ID " + self.infoField("id")
	return append(results, self.do(kill), self.do(kill+" SKIPME no"), self.do("PING"))
}

func TestClientCommandsEqualThoseOfOneRedis(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	port := freeport.Port(t)
	redis := exec.Command(testkit.RequireProgram(t, "redis-server"), "--bind", "127.0.0.1", "--port", fmt.Sprint(port), "--dir", t.TempDir(), "--requirepass", secret)
	if err := redis.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _, _ = redis.Process.Kill(), redis.Wait() })
	endpointAdmin.dial(t, port).want("ACL SETUSER app on >"+secret+" ~app:* &app:* +@all -@admin", "OK")
	want := clientScript(t, []int{port}, func() {})

	g := startGroup(t)
	proxies := []proxy{g.proxyWithRules("broad", "+@all"), g.proxyWithUser("limited"), g.proxyWithToken("token")}
	ports := []int{proxies[0].Port, proxies[1].Port, proxies[2].Port}
	settle := func() {
		for _, port := range ports {
			c := endpointAdmin.dial(t, port)
			c.await("SET k v", "OK")
			c.await("CLIENT KILL USER app MAXAGE 99999", ":0\r\n")
		}
	}
	counted := endpointAdmin.dial(t, ports[2])
	id := counted.infoField("id")
	for _, event := range []func(){func() {}, func() { harness.ReplaceProxy(t, proxies[2].Process.PID, proxies[2].Log) }, g.nodes[0].Kill} {
		// On a loaded machine a proxy may miss its deadline, and the kernel may give two clients one address.
		// The script is then repeated, without the event.
		for attempt := 1; ; attempt++ {
			endpointAdmin.dial(t, ports[0]).await("CLIENT KILL USER app", ":0\r\n")
			var began time.Time
			got := clientScript(t, ports, func() { event(); settle(); began = time.Now() })
			if event = func() {}; slices.Equal(got, want) {
				break
			}
			byChance := time.Since(began) >= 800*time.Millisecond || strings.Contains(fmt.Sprint(got), "nothing was done")
			if t.Logf("got  %q\nwant %q", got, want); attempt == 5 || !byChance {
				t.Fatal("the group differs from one Redis")
			}
		}
	}
	endpointAdmin.dial(t, ports[2]).want("CLIENT LIST LOCAL ID "+id, " tot-cmds=2 proxy="+harness.Local(ports[2]))
	counted.want("CLIENT INFO", " lib-ver=\n").want("CLIENT ID", id)
	endpointAdmin.dial(t, ports[0]).want("CLIENT TRACKING ON REDIRECT "+id, "does not exist")
}

// The node knows a blocked client by a connection that the proxy opens for it, which takes some round trips.
func TestUnblockWhileTheClientBeginsToBlock(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	g := startGroup(t)
	operator, far := endpointAdmin.dial(t, g.proxyWithUser("near").Port), g.proxyWithToken("far")
	for range 40 {
		app.dial(t, far.Port).Inline("BLPOP app:none 0") // takes the idle connection
		c := app.dial(t, far.Port)
		id, unsure := c.infoField("id"), false
		c.Inline("BLPOP app:none 0")
		testkit.Eventually(t, "UNBLOCK finds the client blocked", func() bool {
			reply := operator.do("CLIENT UNBLOCK " + id)
			if strings.Contains(reply, "NOPERM") {
				t.Fatal(reply)
			}
			unsure = unsure || incomplete.MatchString(reply) // on a loaded machine, the proxy may act too late to say so
			return reply == ":1\r\n" || unsure && reply == ":0\r\n"
		})
		if !unsure && c.next() != "*-1\r\n" {
			t.Fatal("the client has not timed out")
		}
	}
}

func TestKillNeverHidesAProxy(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	g := startGroup(t)
	near, far, frozen := g.proxyWithUser("near"), g.proxyWithUser("far"), g.proxyWithToken("frozen")
	operator, victim := endpointAdmin.dial(t, near.Port), app.dial(t, far.Port).want("CLIENT SETNAME victim", "OK")
	operator.await("CLIENT LIST", "name=victim")
	if list := operator.do("CLIENT LIST LOCAL"); strings.Contains(list, "victim") {
		t.Errorf("the local list is %q", list)
	}

	// One address at two proxies.
	from := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: freeport.Port(t)}, Control: func(_, _ string, raw syscall.RawConn) error {
		return raw.Control(func(fd uintptr) { _ = syscall.SetsockoptInt(int(fd), syscall.SOL_SOCKET, syscall.SO_REUSEADDR, 1) })
	}}
	var twins []conn
	for _, p := range []proxy{near, far} {
		nc, err := from.Dial("tcp", harness.Local(p.Port))
		if err != nil {
			t.Fatal(err)
		}
		defer nc.Close()
		twins = append(twins, conn{testkit.NewRaw(t, nc), t}.want("AUTH app "+secret, "OK"))
	}
	if reply := operator.do("CLIENT KILL " + from.LocalAddr.String()); !incomplete.MatchString(reply) {
		if !strings.Contains(reply, "nothing was done") || twins[0].do("PING") == closed || twins[1].do("PING") == closed {
			t.Errorf("an ambiguous address gets %q, or a client was closed", reply)
		}
	}

	direct := login{g.admin.tls, app.user, app.password}
	victims := []conn{victim, direct.dial(t, g.nodes[0].Port), direct.dial(t, g.nodes[1].Port)}
	spared := app.dial(t, frozen.Port).want("CLIENT SETNAME spared", "OK")
	operator.await("CLIENT LIST", "name=spared")
	frozen.Freeze(t)
	testkit.Eventually(t, "KILL ID does not need the frozen proxy", func() bool {
		return operator.do("CLIENT KILL ID "+app.dial(t, far.Port).infoField("id")) == ":1\r\n"
	})
	missing := ": proxy " + harness.Local(frozen.Port) + ": it does not answer."
	operator.await("CLIENT LIST", "name=victim")
	operator.await("CLIENT KILL USER app", missing)
	for _, c := range victims {
		c.await("PING", closed)
	}
	g.admin.dial(t, g.nodes[0].Port).want("CLIENT LIST", "user=app") // the proxies' links stay
	operator.await("INFO clients", "group_missing_proxies:1\r\n")

	// A KILL that has reported its failure does not act later.
	frozen.Thaw()
	operator.await("INFO clients", "group_missing_proxies:0\r\n")
	spared.want("PING", "PONG")
	frozen.Freeze(t)

	// The next master has never heard of the frozen proxy.
	g.nodes[0].Kill()
	operator.await("SET k v", "OK")
	operator.await("CLIENT KILL USER app", missing)
	sentinel := g.admin.dial(t, g.sentinel.Port).want("ACL SETUSER near -holdfast|proxies -holdfast|watch", "OK")
	operator.await("CLIENT KILL USER app", "no sentinel says")
	sentinel.want("ACL SETUSER near +holdfast|watch", "OK")
	operator.await("CLIENT KILL USER app", missing)
	frozen.Thaw()
	if err := far.Process.Signal(syscall.SIGTERM); err != nil {
		t.Fatal(err)
	}
	testkit.Eventually(t, "the proxy stops", func() bool { return !harness.IsAlive(far.Process.PID) })
	operator.await("CLIENT KILL USER app", ":0\r\n")
	spared.want("PING", closed)
	operator.await("INFO clients", "group_connected_clients:1\r\ngroup_missing_proxies:0\r\n")
}

func TestAllPortsParseConnectionCommandsAlike(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	g := startGroup(t)
	ports := map[string]conn{"node": g.admin.dial(t, g.nodes[0].Port), "sentinel": g.admin.dial(t, g.sentinel.Port),
		"proxy": endpointAdmin.dial(t, g.proxyWithUser("proxy").Port)}
	for request, want := range map[string]string{
		"CLIENT KILL 192.0.2.1:1":         "-ERR No such client",
		"CLIENT KILL LOCAL":               "-ERR No such client",
		"CLIENT KILL LOCAL USER nobody":   "-ERR No such user 'nobody'",
		"CLIENT KILL USER nobody ID 0":    "-ERR No such user 'nobody'",
		"CLIENT KILL ID 0 USER nobody":    "-ERR client-id should be greater than 0",
		"CLIENT KILL ID +1":               "-ERR client-id should be greater than 0",
		"CLIENT KILL ID 1 SKIPME":         "-ERR syntax error",
		"CLIENT KILL SKIPME maybe":        "-ERR syntax error",
		"CLIENT KILL COLOR red":           "-ERR syntax error",
		"CLIENT KILL TYPE odd":            "-ERR Unknown client type 'odd'",
		"CLIENT KILL MAXAGE x":            "-ERR maxage is not an integer",
		"CLIENT KILL MAXAGE 0":            "-ERR maxage should be greater than 0",
		`CLIENT KILL ADDR ""`:             ":0",
		`CLIENT KILL LADDR ""`:            ":0",
		"CLIENT KILL type Primary":        ":0",
		"CLIENT LIST ID 999999":           "$0",
		"CLIENT LIST LOCAL TYPE master":   "$0",
		"CLIENT LIST ID x":                "-ERR Invalid client ID",
		"CLIENT LIST TYPE":                "-ERR syntax error",
		`CLIENT SETNAME "a b"`:            "-ERR Client names cannot",
		`HELLO 2 SETNAME "a b"`:           "-ERR Client names cannot",
		"HELLO x":                         "-ERR Protocol version is not an integer",
		"HELLO 4":                         "-NOPROTO",
		"HELLO 2 AUTH default":            "-ERR Syntax error in HELLO option 'AUTH'",
		"HELLO 2 SETNAME a AUTH nobody p": "-WRONGPASS",
		"CLIENT GETNAME":                  "$-1",
		"ACL WHOAMI":                      "$7\r\ndefault",
		"ACL GETUSER nobody":              "$-1",
		"ACL GENPASS 8":                   "$2",
		"ACL CAT odd":                     "-ERR Unknown category",
		"ACL DRYRUN default PING":         "+OK",
		"ACL DRYRUN default odd":          "-ERR Command 'odd' not found",
	} {
		for name, c := range ports {
			testkit.Within(t, time.Minute, request+" at the "+name, func() error {
				got := c.do(request)
				if incomplete.MatchString(got) {
					return fmt.Errorf("got %q", got)
				}
				if !strings.HasPrefix(got, want) {
					t.Errorf("%s at the %s: got %q, want %q", request, name, got, want)
				}
				return nil
			})
		}
	}
}
