package engine

import (
	"strings"
	"testing"
	"time"

	"holdfast/backend/netio/clustertest"
	"holdfast/backend/netio/freeport"
	"holdfast/backend/netio/redistest"
	"holdfast/backend/netio/testkit"
	"holdfast/backend/protocol"
	"holdfast/backend/resp"
)

// A pipeline is one sample, which ends before its first blocking command. A request that is held counts in full.
func TestWhichWaitsAreMeasured(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	for _, backEnd := range [][]string{{"--master", redistest.Start(t).Addr}, {"--cluster", clustertest.Start(t, 1, 0).Seeds()}} {
		_, addr := startProxy(t, append(backEnd, "--event-loops", "1")...)
		c, measured := connect(t, addr), timingsAt(t, addr)
		c.want("OK", "SET", "k", "v")
		for pipeline, want := range map[string]int64{
			"GET k": 1, "PING": 1, "SET k v; GET k; PING": 1, "XREAD STREAMS s 0": 1, "MULTI; BLPOP l 0; EXEC": 1, "SET k v; BLPOP l 0.02": 1,
			"BLPOP l 0.02": 0, "BZPOPMIN z 0.02": 0, "XREAD BLOCK 20 STREAMS s $": 0, "WAIT 1 20": 0, "BLPOP l 0.02; BLPOP l 0.02": 0,
		} {
			before := measured()[clientStage].Count
			for request := range strings.SplitSeq(pipeline, "; ") {
				c.Send(strings.Fields(request)...)
			}
			for c.Pending() > 0 {
				c.receive()
			}
			if got := measured()[clientStage].Count - before; got != want {
				t.Errorf("%s, %s: %d samples, want %d", backEnd[0], pipeline, got, want)
			}
		}
	}

	_, addr := startProxy(t, "--master", freeport.Addr(t), "--hold-timeout", "200ms", "--event-loops", "1")
	connect(t, addr).do("SET", "k", "v")
	if got := timingsAt(t, addr)(); min(got[clientStage].Max, got[heldStage].Max) < 150*time.Millisecond {
		t.Errorf("a held request is measured as %+v", got)
	}
}

// A loop under load publishes its samples late, but loses none.
func TestSamplesOfALoadArePublished(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	_, addr := startProxy(t, "--master", redistest.Start(t).Addr, "--event-loops", "1")
	c, measured := connect(t, addr), timingsAt(t, addr)
	const requests = pulseRequests + 10
	for range requests {
		c.want("OK", "SET", "k", "v")
	}
	testkit.Eventually(t, "all samples are published", func() bool { return measured()[clientStage].Count == requests })

	// The rights with which status asks for the proxies' settings suffice.
	c.want("OK", "ACL", "SETUSER", "watcher", "on", ">secret", "+@connection", "+config|get")
	c.want("OK", "AUTH", "watcher", "secret")
	if got := c.do(timingsCommand); !strings.Contains(got, "stage=client") {
		t.Errorf("%s: %s", timingsCommand, got)
	}
}

// timingsAt returns a function that reads the timings of a proxy with one event loop, without adding a sample.
func timingsAt(t *testing.T, addr string) func() protocol.Timings {
	check := connect(t, addr)
	check.Tell() // protocol.CheckMark
	return func() protocol.Timings {
		check.do("INFO", "proxy") // samples are published when their iteration ends
		return protocol.ParseTimings(resp.ParseInfo(check.do("INFO", "proxy")))
	}
}
