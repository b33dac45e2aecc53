package failover

import (
	"fmt"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"holdfast/backend/netio/testkit"
	"holdfast/cmd/internal/e2e/harness"
)

// watchCases lists what a client sends before the events, what another one sends, and whether EXEC then runs.
// # stands for a prefix of the case's own.
var watchCases = []struct {
	own, other string
	runs       bool
}{
	{"WATCH #k", "SET #other 1", true},
	{"SET #k 1;WATCH #k;GET #k", "COPY #k #copy;SET #k 2 NX", true},
	{"WATCH #k;SET #other 1", "SELECT 1;SET #k 1", true},
	{"WATCH #a;SET #b 1;WATCH #b", "PING", true},
	{"WATCH #a;SET #a 1;UNWATCH;WATCH #b", "SET #a 2", true},
	{"WATCH #a;SELECT 1;WATCH #b", "SET #b 1;SELECT 1;SET #a 1", true},
	{"WATCH #k;MULTI", "PING", true},
	{"HELLO 3;CLIENT NO-TOUCH ON;WATCH #k", "PING", true},
	{"AUTH app secret;WATCH #k", "PING", true},
	{"AUTH app secret;WATCH #k;MULTI", "PING", true},
	{"AUTH app secret;WATCH #k", "SET #k 1", false},
	{"WATCH #k;SET #k 1", "PING", false},
	{"WATCH #a;SET #a 1;WATCH #b", "PING", false},
	{"WATCH #k;MULTI", "SET #k 1;DEL #k", false},
	{"WATCH #a;SELECT 1;WATCH #b", "SET #a 1", false},
	{"WATCH #a;SELECT 1;WATCH #b", "SET #b 1;MOVE #b 1", false},
	{"WATCH #k", "EVAL redis.call('set','#k',1) 0", false},
	{"WATCH #k;WATCH " + strings.Repeat("x", 300<<10), "PING", false},
}

func TestWatchSurvivesEvents(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	c, a, b := startTwoProxies(t)
	dialPeer(t, b, "ACL SETUSER app on >secret ~w* +@transaction +@string")
	for round, event := range []func(){
		func() { dialPeer(t, c.Master().Addr, "CLIENT KILL TYPE normal") },
		func() { c.SwitchMaster(); c.AwaitHealthy(); c.SwitchMaster() },
		func() { harness.ReplaceProxy(t, c.State().Proxies[0].PID, c.Opts.Dir+"/p1/log"); c.SwitchMaster() },
		func() { // the stream outgrows the backlog while the watchers are idle
			for range 40 {
				dialPeer(t, b, "SET ballast "+strings.Repeat("x", 256<<10))
				harness.Sleep(20)
			}
			c.SwitchMaster()
		},
		func() { c.Kill(c.Master()) },
	} {
		c.AwaitHealthy()
		var checks []func()
		for _, late := range []bool{false, true} {
			for _, w := range watchCases {
				prefix := fmt.Sprint("w", round, ":", len(checks))
				requests := func(text string) []string { return strings.Split(strings.ReplaceAll(text, "#", prefix), ";") }
				client := dialPeer(t, a, requests(w.own)...)
				if !late {
					dialPeer(t, b, requests(w.other)...)
				}
				checks = append(checks, func() {
					if late {
						dialPeer(t, b, requests(w.other)...)
					}
					if !strings.HasSuffix(w.own, "MULTI") {
						client.send("MULTI").expect("+OK")
					}
					got := client.send(requests("INCR #n;EXEC")...).expect("+QUEUED").next()
					if got != map[bool]string{true: "*[:1]", false: "*nil"}[w.runs] {
						t.Errorf("event %d, %.60s, and %s (after the event: %v): EXEC gave %s", round, w.own, w.other, late, got)
					}
				})
			}
		}
		event()
		for _, check := range checks {
			check()
		}
	}
}

// Busy clients meet the events at every step of a transaction. Each has its own key, so every EXEC must run, once.
func TestWatchInFlight(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	c, a, _ := startTwoProxies(t)
	dialPeer(t, a, "CONFIG SET repl-backlog-size 8mb")
	var clients sync.WaitGroup
	var stop atomic.Bool
	defer clients.Wait()
	defer stop.Store(true)
	for i := range 12 {
		p, key := dialPeer(t, a), strconv.Itoa(i)
		clients.Go(func() {
			for n := 1; !stop.Load(); n++ {
				// The first SET would show a WATCH that has outlived its transaction.
				p.send("SET w"+key+" 1", "WATCH w"+key, "WATCH none", "SET other 1", "GET none", "MULTI", "INCR "+key, "EXEC")
				p.expect("+OK", "+OK", "+OK", "+OK", "$nil", "+OK", "+QUEUED", fmt.Sprintf("*[:%d]", n))
				time.Sleep(time.Duration(i) * time.Millisecond)
			}
		})
	}
	for range 3 {
		c.SwitchMaster()
		c.AwaitHealthy()
	}
	c.Kill(c.Master())
	dialPeer(t, a, "SET served again")
}
