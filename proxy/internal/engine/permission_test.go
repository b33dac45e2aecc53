package engine

import (
	"strings"
	"testing"

	"holdfast/backend/netio/redistest"
)

// as logs a connection in.
func as(t testing.TB, addr, user string) *conn {
	c := connect(t, addr)
	c.want("OK", "AUTH", user, "p")
	return c
}

// Requests that the proxy answers itself are refused as the master refuses them, by the rules
// of that moment.
func TestOwnAnswersObeyTheRules(t *testing.T) {
	r := redistest.Start(t)
	_, addr := startProxy(t, "--master", r.Addr)
	node := connect(t, r.Addr)
	rules := func(user string, words ...string) {
		t.Helper()
		node.want("OK", append([]string{"ACL", "SETUSER", user}, words...)...)
	}
	rules("bob", "on", ">p", "+@all", "-@dangerous", "~*", "&*")
	rules("eve", "on", ">p", "+get", "~a*")
	bob, eve, other := as(t, addr, "bob"), as(t, addr, "eve"), connect(t, addr)
	other.want("PONG", "PING")
	bobAtNode, eveAtNode := as(t, r.Addr, "bob"), as(t, r.Addr, "eve")
	same := func(there, here *conn, line string) {
		t.Helper()
		want := there.do(strings.Fields(line)...)
		if got := here.do(strings.Fields(line)...); got != want && (want[0] == '-' || got[0] == '-') {
			t.Errorf("%s: %q, at the node %q", line, got, want)
		}
	}
	for _, line := range []string{"PING", "ECHO x", "CLIENT LIST", "CLIENT KILL TYPE pubsub", "CLIENT ID", "CLIENT GETNAME", "CLIENT SETNAME n",
		"CLIENT INFO", "CLIENT NO-EVICT on", "CLIENT HELP", "CLIENT UNBLOCK 99999", "SELECT 1", "SELECT 0", "MULTI", "EXEC", "MULTI", "DISCARD", "DISCARD", "EXEC",
		"WATCH a", "UNWATCH", "WATCH b", "UNWATCH", "HELLO 3", "HELLO 2", "MULTI", "GET a", "SET a 1", "GET b", "CONFIG GET port", "PING", "EXEC", "DISCARD", "RESET", "PING"} {
		same(bobAtNode, bob, line)
		same(eveAtNode, eve, line)
	}
	other.want("PONG", "PING")

	rules("bob", "+@all")
	bob = as(t, addr, "bob")
	if got := bob.do("CLIENT", "LIST"); !strings.Contains(got, "user=bob") {
		t.Errorf("CLIENT LIST: %s", got)
	}
	rules("bob", "-client|list", "-multi")
	for range 2 {
		if got := bob.do("CLIENT", "LIST"); !strings.HasPrefix(got, "-NOPERM") {
			t.Errorf("CLIENT LIST: %s", got)
		}
	}
	if got := bob.do("MULTI"); !strings.HasPrefix(got, "-NOPERM") {
		t.Errorf("MULTI: %s", got)
	}
}
