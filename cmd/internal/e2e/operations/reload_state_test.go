package operations

import (
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"holdfast/backend/netio/testkit"
	"holdfast/cmd/internal/e2e/harness"
)

// clientStates has a client in each state that a reload has to carry. After the reloads, another client sends trigger,
// the client itself sends request, and the client's next frame must contain want.
var clientStates = []struct{ name, setup, trigger, request, want string }{
	{"options", "CLIENT NO-EVICT ON; CLIENT SETINFO LIB-NAME lib", "", "CLIENT INFO", "lib-name=lib"},
	{"selection", "HELLO 3; SELECT 3; HSET h f v", "", "HGETALL h", "%1\r\n"},
	{"no-touch", "CLIENT NO-TOUCH ON", "", "CLIENT INFO", "flags=T"},
	{"transaction", "WATCH t; MULTI; INCR t", "", "EXEC", "*1\r\n:1\r\n"},
	{"conflict", "WATCH w; MULTI; INCR w", "SET w 5", "EXEC", "*-1\r\n"},
	{"subscriber", "SUBSCRIBE news", "PUBLISH news first", "", "first"},
	{"pattern", "HELLO 3; CLIENT NO-TOUCH ON; PSUBSCRIBE sport.*", "PUBLISH sport.chess second", "", "second"},
	{"tracking", "HELLO 3; CLIENT TRACKING ON; GET cached", "SET cached 1", "", "cached"},
	{"broadcast", "HELLO 3; CLIENT TRACKING ON BCAST PREFIX p:", "SET p:1 1", "", "p:1"},
}

// Clients in every state move from the previous release to this build, and back, twice.
func TestClientsKeepTheirStateBetweenReleases(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	released := harness.PreviousRelease(t)
	master := harness.StartServer(t, exec.Command(harness.Program(), "node", "--save", "", "--managed", "no"))
	p := startLinkedProxy(t, released, "DIR/holdfast", master)
	connect := func(name, setup string) *testkit.Raw {
		c := testkit.DialRaw(t, p.addr)
		for request := range strings.SplitSeq("CLIENT SETNAME "+name+";"+setup, ";") {
			if reply := c.Do(strings.Fields(request)...); reply[0] == '-' {
				t.Fatalf("%s: %s", request, reply)
			}
		}
		return c
	}
	var clients []*testkit.Raw
	for _, s := range clientStates {
		clients = append(clients, connect(s.name, s.setup))
	}
	other, blocked := connect("other", "PING"), connect("blocked", "SELECT 2")
	blocked.Request("BLPOP", "jobs", "0")
	testkit.Eventually(t, "the pop blocks", func() bool { return strings.Contains(harness.MustDo(t, master, "CLIENT", "LIST"), "flags=b") })
	monitor := connect("monitor", "MONITOR")

	before := lastingFields(other.Do("CLIENT", "LIST"))
	for i, next := range []string{harness.Program(), released, harness.Program(), released} {
		p.pointAt(next)
		wantReload(t, p.PID, "")
		harness.AwaitLogged(t, p.log, "took over the clients", i+1)
		if after := lastingFields(other.Do("CLIENT", "LIST")); after != before {
			t.Fatalf("after reload %d, the clients are\n%s\nwant\n%s", i+1, after, before)
		}
	}

	for _, c := range append(clients, blocked, monitor) {
		c.SetDeadline(time.Now().Add(testkit.Timeout)) // the reloads may have used up the first
	}
	for i, s := range clientStates {
		if s.trigger != "" {
			other.Do(strings.Fields(s.trigger)...)
		}
		if s.request != "" {
			clients[i].Request(strings.Fields(s.request)...)
		}
		if got := clients[i].Reply(); !strings.Contains(got, s.want) {
			t.Errorf("%s: got %q, want %q in it", s.name, got, s.want)
		}
	}
	other.Do("SELECT", "2")
	other.Do("RPUSH", "jobs", "job")
	blocked.Expect("*2\r\n$4\r\njobs\r\n$3\r\njob\r\n")
	monitor.Through(`"RPUSH" "jobs" "job"`)
}

// lastingFields returns the fields of a CLIENT LIST that describe the named clients' state.
func lastingFields(list string) string {
	named := regexp.MustCompile(`(?m)^id=.* name=\S.*$`).FindAllString(list, -1)
	slices.Sort(named)
	return regexp.MustCompile(`\b(fd|age|idle|qbuf|obl|oll|omem|tot-mem|events)=\S* | tot-net-in=.*`).ReplaceAllString(strings.Join(named, "\n"), "")
}
