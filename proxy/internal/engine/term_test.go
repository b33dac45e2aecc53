package engine

import (
	"encoding/json"
	"strconv"
	"strings"
	"testing"

	"holdfast/backend/netio/freeport"
	"holdfast/backend/netio/redistest"
	"holdfast/backend/netio/testkit"
	"holdfast/proxy/internal/reload"
)

func TestTermOfAFixedMaster(t *testing.T) {
	t.Parallel()
	cut := func(t *testing.T, r *redistest.Server, _ *conn) {
		connect(t, r.Addr).do("CLIENT", "KILL", "TYPE", "normal")
	}
	restart := func(t *testing.T, r *redistest.Server, _ *conn) { r.Restart(t) }
	demote := func(t *testing.T, r *redistest.Server, c *conn) {
		direct := connect(t, r.Addr)
		host, port := hostPort(freeport.Addr(t))
		direct.want("OK", "REPLICAOF", host, port)
		direct.want("OK", "CONFIG", "RESETSTAT")
		sendTagged(c, "", "EVAL "+incrScript+" 1 n")
		testkit.Eventually(t, "the proxy has seen the role", func() bool { return strings.Contains(direct.do("INFO", "commandstats"), "cmdstat_role") })
		direct.want("OK", "REPLICAOF", "NO", "ONE")
		wantInOrder(c, "1")
	}
	noInfo := []string{"--rename-command", "INFO", ""}
	for name, test := range map[string]struct {
		flags []string
		event func(*testing.T, *redistest.Server, *conn)
		lost  bool
	}{
		"lost connection":      {nil, cut, false},
		"restart":              {nil, restart, true},
		"restart without INFO": {noInfo, restart, true},
		"demotion":             {nil, demote, true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := redistest.Start(t, test.flags...)
			p, addr := startProxy(t, "--master", r.Addr, "--event-loops", "1")
			c := connect(t, addr)
			c.want("OK", "SET", "k", "v")
			test.event(t, r, c)
			c.do("GET", "k")
			lost := p.sumLoops(func(l *loop) (n int) {
				for c := range l.clients.Values {
					if _, lost := c.wait.writes.shards(l); lost {
						n++
					}
				}
				return n
			}) > 0
			if lost != test.lost {
				t.Fatalf("the write counts as lost: %v", lost)
			}
			if lost {
				c.want("0", "WAIT", "1", "0") // there is no replica, so only the proxy can answer
			}
		})
	}
}

func TestScanStartsOverAfterARestartOfAFixedMaster(t *testing.T) {
	t.Parallel()
	r := redistest.Start(t)
	_, addr := startProxy(t, "--master", r.Addr)
	c, request := connect(t, addr), []string{"MSET"}
	for i := range 300 {
		request = append(request, strconv.Itoa(i), "v")
	}
	c.want("OK", request...)
	scanAcross(c, func() {
		r.Restart(t)
		connect(t, r.Addr).want("OK", request...)
	}, "SCAN")
}

// Earlier releases send and read only Oldest and Latest.
func TestWriteTermsInAReload(t *testing.T) {
	const lost = `{"Oldest":4294967295,"Latest":4294967295,"Unreported":true`
	for _, test := range []struct {
		redisTerm      uint32
		received, sent string
	}{
		{7, `{"Oldest":7,"Latest":7}`, `{"Oldest":7,"Latest":7,"Unreported":true`},
		{7, `{"Oldest":0,"Latest":7}`, `{"Oldest":0,"Latest":7`},
		{7, `{"Oldest":6,"Latest":7}`, lost},
		{7, `{"Oldest":0,"Latest":6}`, `{"Oldest":0,"Latest":4294967295`},
		{0, `{}`, `{"Oldest":0,"Latest":0`},
		{0, `{"Unreported":true,"Processes":{"m":"now"}}`, `{"Oldest":0,"Latest":0,"Unreported":true`},
		{0, `{"Unreported":true,"Processes":{"m":"before"}}`, lost},
	} {
		master := &node{addr: "m", process: "now"}
		l := &loop{nodes: []*node{master}, shards: []*shard{{term: 2, master: master, sharedTerm: test.redisTerm}}}
		w := replicaWait{client: &client{loop: l}}
		var s reload.WriteTerms
		if err := json.Unmarshal([]byte(test.received), &s); err != nil {
			t.Fatal(err)
		}
		w.restore(s)
		if sent, _ := json.Marshal(w.state()); string(sent) != test.sent+`,"Processes":{"m":"now"}}` {
			t.Errorf("in term %d, %s is passed on as %s", test.redisTerm, test.received, sent)
		}
	}
}

func TestRestartCountsOnceIfOnlySomeUsersHaveInfo(t *testing.T) {
	t.Parallel()
	r := redistest.Start(t, strings.Fields("--user default on nopass ~* &* +@all -info --user admin on nopass ~* &* +@all")...)
	p, addr := startProxy(t, "--master", r.Addr, "--event-loops", "1")
	c, admin := connect(t, addr), connect(t, addr)
	admin.want("OK", "AUTH", "admin", "any")
	c.want("OK", "SET", "k", "v")
	r.Restart(t)
	c.do("GET", "k")
	term := func() int { return p.sumLoops(func(l *loop) int { return int(l.anyShard().term) }) }
	before := term()
	admin.do("GET", "k")
	if after := term(); before != 2 || after != 2 {
		t.Errorf("the term is %d after the restart, and %d once the process is known", before, after)
	}
}

func TestRestartWithoutInfoAfterAWriteOnADedicatedConnection(t *testing.T) {
	t.Parallel()
	r := redistest.Start(t, "--rename-command", "INFO", "")
	p, addr := startProxy(t, "--master", r.Addr, "--event-loops", "1", "--requirepass", "secret", "--dedicated-idle", "0")
	connect(t, r.Addr).want("1", "RPUSH", "l", "v")
	c := connect(t, addr)
	c.wantPipeline("", "AUTH secret => OK", "BLPOP l 0 => [l v]")
	testkit.Eventually(t, "a shared connection is open", func() bool {
		return p.sumLoops(func(l *loop) (n int) {
			for s := range l.pools {
				if s.master.ready() {
					n++
				}
			}
			return n
		}) > 0
	})
	r.Restart(t)
	c.want("0", "WAIT", "1", "0") // there is no replica, so only the proxy can answer
}
