package engine

import (
	"maps"
	"strings"
	"testing"

	"holdfast/backend/netio/clustertest"
	"holdfast/backend/netio/redistest"
	"holdfast/proxy/internal/cluster"
	"holdfast/proxy/internal/rehearsal"
)

// Each session is sent to a real cluster too: the rehearsal must object to exactly those that fail there.
func TestRehearsalAgreesWithCluster(t *testing.T) {
	t.Parallel()
	nodes, master := clustertest.Start(t, 2, 0), redistest.Start(t)
	_, clustered := startProxy(t, "--cluster", nodes.Seeds())
	counter, counting := startProxy(t, "--master", master.Addr, "--cluster-rehearsal", "count")
	_, refusing := startProxy(t, "--master", master.Addr, "--cluster-rehearsal", "refuse")
	want := new(rehearsal.Tally).ByReason()
	for reason, sessions := range map[rehearsal.Reason][]string{
		"": {
			"MSET {m}a 1 {m}b 2; MGET {m}a {m}b; DEL a", "SUNION {s}1 {s}2", "SELECT 0; COPY {c}1 {c}2 DB 0", "SORT l BY nosort",
			"SORT {get} STORE get ALPHA", "EVAL return(1) 1 a", "DBSIZE; SCAN 0; PUBLISH a b",
			"WATCH {t}1; MULTI; PING; INCR {t}2; EXEC; MULTI; GET b; EXEC", "WATCH a; UNWATCH; WATCH b", "CLIENT TRACKING on",
			"MULTI; ROLE; CONFIG GET port; EXEC", "MULTI; SSUBSCRIBE a b; DISCARD",
		},
		rehearsal.CrossSlot: {"MSET a 1 b 2", "MGET a b", "SET a 1; RENAME a b", "MSETNX a 1 b 2", "GET a; BLPOP l m 0.01", "EVAL return(1) 2 a b", "SORT l STORE m"},
		rehearsal.Transaction: {
			"MULTI; GET a; GET b; EXEC", "MULTI; MGET a b; EXEC", "WATCH a b", "WATCH a; MULTI; GET b; EXEC", "MULTI; DBSIZE; EXEC",
			"MULTI; SET a 1; WAIT 0 0; EXEC", "MULTI; INFO server; EXEC", "MULTI; CLIENT TRACKING on; EXEC",
		},
		rehearsal.Database:      {"SELECT 1", "MOVE a 1", "SWAPDB 1 2", "COPY {c}1 {c}2 DB 1"},
		rehearsal.SortPattern:   {"SORT l BY w*", "SORT_RO l GET w*"},
		rehearsal.KeylessScript: {"EVAL return{redis.call('get','a'),redis.call('get','b')} 0"},
		rehearsal.Unsupported:   {"REPLICAOF NO ONE"},
	} {
		for _, session := range sessions {
			if got := firstErrorOf(t, counting, session); got != "" {
				t.Errorf("%s: while counting: %s", session, got)
			}
			if got := firstErrorOf(t, refusing, session); (got == "") != (reason == "") || !strings.Contains(got, reason.Advice(nil)) {
				t.Errorf("%s: refused with %q, want reason %q", session, got, reason)
			}
			if got := firstErrorOf(t, clustered, session); (got == "") != (reason == "") {
				t.Errorf("%s: the cluster's error is %q, but the reason is %q", session, got, reason)
			}
			if reason != "" {
				want[reason]++
			}
		}
	}
	counter.sumLoops(func(*loop) int { return 0 }) // the loops have finished counting
	if got := counter.rehearsed.ByReason(); !maps.Equal(got, want) {
		t.Errorf("counted %v, want %v", got, want)
	}
	awaitInfo(connect(t, counting), "proxy", "command=rename,reason=cross-slot,calls=1")

	firstErrorOf(t, refusing, "MULTI; SET x 1; SET y 1; EXEC")
	connect(t, master.Addr).want("0", "EXISTS", "x", "y")

	for _, addr := range []string{refusing, clustered} {
		for request, splits := range map[string]bool{"DEL a b": true, "MSETNX a 1 b 2": false, "MULTI; DEL a b; EXEC": false} {
			got := firstErrorOf(t, addr, request)
			if !strings.HasPrefix(got, "-CROSSSLOT") || strings.HasSuffix(got, cluster.SplitAdvice) != splits {
				t.Errorf("%s: got %q", request, got)
			}
		}
	}
	_, splitting := startProxy(t, "--master", master.Addr, "--cluster-rehearsal", "refuse", "--cluster-split", "yes")
	if got := firstErrorOf(t, splitting, "MSET a 1 b 2; MGET a b; DEL a b"); got != "" {
		t.Errorf("with cluster-split: %q", got)
	}
}

// firstErrorOf pipelines requests that are separated by semicolons, and returns the first error reply or "".
func firstErrorOf(t *testing.T, addr, session string) (first string) {
	c, requests := connect(t, addr), strings.Split(session, ";")
	defer c.Close()
	for _, request := range requests {
		c.Send(strings.Fields(request)...)
	}
	for range requests {
		if first != "" {
			_, _ = c.Receive(c.ctx) // a refused prerequisite has closed the connection
		} else if got := c.receive(); strings.HasPrefix(got, "-") {
			first = got
		}
	}
	return first
}
