package rights

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"holdfast/backend/netio/freeport"
	"holdfast/backend/netio/testkit"
	"holdfast/cmd/internal/e2e/harness"
)

// A reload that gives the proxy a user of its own leaves its clients their rights, and retires the links that it may
// no longer ask about.
func TestReloadToALimitedUser(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	dir, admin := t.TempDir(), login{user: "default", password: secret}
	node := harness.NewService(t, "node", dir, freeport.Port(t), "password "+secret)
	node.Start(t)
	master := admin.dial(t, node.Port)
	master.await("ACL SETUSER proxy on >p +@holdfast-proxy", "OK")
	master.want("ACL SETUSER app on >"+secret+" ~* +@all", "OK")
	p := harness.NewService(t, "proxy", dir, freeport.Port(t), "master "+harness.Local(node.Port), "password "+secret)
	p.Start(t)
	writer, popper := admin.dial(t, p.Port).want("INCR n", ":1"), app.dial(t, p.Port)
	block := func() (link string) {
		popper.Inline("BLPOP list 0")
		master.await("CLIENT LIST", " flags=b")
		return regexp.MustCompile(`(?m)^id=(\d+) .* flags=b`).FindStringSubmatch(master.do("CLIENT LIST"))[1]
	}
	before := block()

	text, err := os.ReadFile(p.File)
	if err == nil {
		err = os.WriteFile(p.File, append(text, "auth-user proxy\nauth-pass p\n"...), 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
	harness.ReplaceProxy(t, p.Process.PID, p.Log)
	if got := writer.do("INCR n"); !strings.HasPrefix(got, ":2") {
		t.Errorf("a client with the group's password gets %q", got)
	}
	master.want("RPUSH list job", ":1")
	popper.Through("job")
	if block() == before {
		t.Error("the proxy reuses a link of its former user")
	}
}
