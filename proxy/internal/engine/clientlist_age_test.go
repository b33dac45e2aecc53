package engine

import (
	"strings"
	"testing"

	"holdfast/backend/netio/redistest"
	"holdfast/backend/netio/testkit"
)

func TestClientWatchCountAndKillByAge(t *testing.T) {
	t.Parallel()
	_, addr := startProxy(t, "--master", redistest.Start(t).Addr)
	a, b := connect(t, addr), connect(t, addr)
	for _, step := range [][2]string{
		{"WATCH a b", "OK"}, {"WATCH c", "OK"}, {"CLIENT INFO", " watch=3 "}, {"UNWATCH", "OK"}, {"CLIENT INFO", " watch=0 "},
		{"CLIENT KILL MAXAGE 0", "greater than 0"}, {"CLIENT KILL MAXAGE x", "not an integer"},
	} {
		if got := a.do(strings.Fields(step[0])...); !strings.Contains(got, step[1]) {
			t.Errorf("%s: %s, want %q in it", step[0], got, step[1])
		}
	}
	id := a.do("CLIENT", "ID")
	b.want("0", "CLIENT", "KILL", "MAXAGE", "100000")
	testkit.Eventually(t, "the client is old enough", func() bool { return b.do("CLIENT", "KILL", "ID", id, "MAXAGE", "1") == "1" })
}
