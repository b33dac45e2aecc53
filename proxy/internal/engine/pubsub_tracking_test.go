package engine

import (
	"fmt"
	"strings"
	"testing"

	"holdfast/backend/netio/freeport"
	"holdfast/backend/netio/redistest"
	"holdfast/backend/netio/testkit"
)

// Behind plain Redis nodes a client in RESP3 can have another one told which of its keys have changed.
func TestInvalidationsOfAnotherClient(t *testing.T) {
	r := redistest.Start(t)
	_, addr := startProxy(t, "--master", r.Addr, "--event-loops", "2")
	writer := connect(t, addr)
	for range 8 { // on both loops
		told, reader := connect(t, addr), connect(t, addr)
		id := told.do("CLIENT", "ID")
		told.want("[subscribe __redis__:invalidate 1]", "SUBSCRIBE", "__redis__:invalidate")
		if got := connect(t, addr).do("CLIENT", "TRACKING", "ON", "REDIRECT", id); !strings.HasPrefix(got, "-ERR CLIENT TRACKING with REDIRECT needs RESP3") {
			t.Errorf("in RESP2: %q", got)
		}
		reader.do("HELLO", "3")
		reader.want("-ERR The client ID you want redirect to does not exist", "CLIENT", "TRACKING", "ON", "REDIRECT", "999999")
		reader.want("OK", "CLIENT", "TRACKING", "ON", "REDIRECT", id)
		reader.want(id, "CLIENT", "GETREDIR")
		reader.want("[flags [on] redirect "+id+" prefixes []]", "CLIENT", "TRACKINGINFO")
		reader.do("GET", "k")
		writer.do("INCR", "k")
		if got := told.receive(); got != "[message __redis__:invalidate [k]]" {
			t.Fatalf("heard %q", got)
		}
		reader.do("GET", "k")
		told.Close()
		testkit.Eventually(t, "the redirection is known to be broken", func() bool {
			reader.do("GET", "k")
			writer.do("INCR", "k")
			return strings.Contains(reader.do("CLIENT", "TRACKINGINFO"), "broken_redirect")
		})
	}
}

// The group's id shows that its nodes are Holdfast's, so a proxy that has not reached one yet does not ask
// for RESP3.
func TestRedirectBeforeTheFirstConnection(t *testing.T) {
	s := startSentinel(t)
	s.report("a", 1, fmt.Sprint("127.0.0.1:", freeport.Port(t)))
	p, addr := startProxy(t, "--sentinels", s.addr, "--group", "g", "--hold-timeout", "500ms")
	testkit.Eventually(t, "the group is known", func() bool { return p.source.GroupID() == "a" })
	connect(t, addr).want("-ERR The client ID you want redirect to does not exist", "CLIENT", "TRACKING", "ON", "REDIRECT", "999999")
}

// A node remembers the keys that a connection has read even after CLIENT TRACKING OFF.
func TestTrackedKeysDoNotPassToTheNextClient(t *testing.T) {
	t.Parallel()
	_, addr := startProxy(t, "--master", redistest.Start(t).Addr, "--event-loops", "1")
	for _, requests := range []string{
		"CLIENT TRACKING ON,GET private,CLIENT TRACKING OFF",
		"MULTI,CLIENT TRACKING ON,EXEC,GET private,CLIENT TRACKING OFF",
	} {
		first, next, told := connect(t, addr), connect(t, addr), connect(t, addr)
		id := told.do("CLIENT", "ID")
		told.do("SUBSCRIBE", "__redis__:invalidate")
		for request := range strings.SplitSeq("HELLO 3,"+requests, ",") {
			first.do(strings.Fields(request)...)
		}
		next.do("HELLO", "3")
		next.want("OK", "CLIENT", "TRACKING", "ON", "REDIRECT", id)
		next.do("GET", "own")
		first.want("OK", "MSET", "private", "1", "own", "1")
		if got := told.receive(); got != "[message __redis__:invalidate [own]]" {
			t.Errorf("after %s, the next client received %s", requests, got)
		}
	}
}
