package engine

import (
	"strings"
	"testing"

	"holdfast/backend/netio/redistest"
	"holdfast/backend/netio/testkit"
)

// Requests that wait for a fixed master continue at the one that a reload names.
func TestHeldRequestsFollowAReload(t *testing.T) {
	t.Parallel()
	for name, fail := range map[string]func(*redistest.Server, *conn){
		"demoted": func(_ *redistest.Server, direct *conn) { direct.want("OK", "REPLICAOF", "127.0.0.1", "1") },
		"dead":    func(r *redistest.Server, _ *conn) { r.Kill() },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			old, next := redistest.Start(t), redistest.Start(t)
			p, addr := startProxy(t, "--master", old.Addr, "--hold-timeout", "30s")
			s := &reloadScene{t, p, addr, connect(t, old.Addr)}
			pipelines := map[string]string{
				"INCR a|ECHO x|INCR a|GET a":         "1|x|2|2",
				"MULTI|INCR b|EXEC":                  "OK|QUEUED|[1]",
				"RPUSH l x|BLPOP l 0":                "1|[l x]",
				"WATCH w|INCR c|SUBSCRIBE news":      "OK|1|[subscribe news 1]",
				"SELECT 1|INCR a|PUBLISH nobody now": "OK|1|0",
			}
			clients := map[string]*conn{}
			for requests := range pipelines {
				clients[requests] = s.client("PING")
			}
			fail(old, s.direct)
			for requests, c := range clients {
				c.post(strings.Split(requests, "|")...)
			}
			testkit.Eventually(t, "held", p.HoldsRequests)
			replace(t, p, addr, "--master", next.Addr)
			for requests, c := range clients {
				s.expect(c, strings.Split(pipelines[requests], "|")...)
			}
			connect(t, next.Addr).want("2", "GET", "a")
		})
	}
}

// A client whose own connection was lost arrives without one, and opens the next only when it needs it.
func TestClientWithoutItsConnectionMovesAgain(t *testing.T) {
	t.Parallel()
	r := redistest.Start(t)
	p, addr := startProxy(t, "--master", r.Addr)
	s := &reloadScene{t, p, addr, connect(t, r.Addr)}
	watching, queuing := s.client("WATCH w"), s.client("WATCH w", "MULTI", "INCR n")
	s.direct.do("CLIENT", "KILL", "TYPE", "normal")
	testkit.Eventually(t, "the proxy has lost its connections", func() bool { return p.sumLoops(openToMaster) == 0 })
	for range 2 {
		p = replace(t, p, addr, "--master", r.Addr)
	}
	watching.want("1", "INCR", "n")
	queuing.want("nil", "EXEC")
}
