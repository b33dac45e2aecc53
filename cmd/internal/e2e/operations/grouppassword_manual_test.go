package operations

import (
	"context"
	"fmt"
	"path"
	"strings"
	"sync"
	"testing"
	"time"

	"holdfast/backend/client"
	"holdfast/backend/netio/testkit"
	"holdfast/cmd/internal/e2e/harness"
	"holdfast/cmd/internal/testonly/docpage"
)

const passwordLine = "password = \"SECRET\"\n"

func withoutPassword(_, text string) string { return strings.Replace(text, passwordLine, "", 1) }

// withRequirepass gives a file of separate-units.md Redis's directives in place of password.
func withRequirepass(name, text string) string {
	text = withoutPassword(name, text)
	switch path.Base(name) {
	case "node.toml":
		return text + "requirepass = \"SECRET\"\nmasterauth = \"SECRET\"\n"
	case "sentinel.toml":
		text = strings.Replace(text, "[raft]\n", "requirepass = \"SECRET\"\n[raft]\n", 1)
		return strings.Replace(text, "[[monitor]]\n", "[[monitor]]\nauth-pass = \"SECRET\"\n", 1)
	}
	return text + "auth-pass = \"SECRET\"\nsentinel-pass = \"SECRET\"\n"
}

// An open group is closed and its password is changed, by the manual and under load. One machine misses the change.
func TestGroupPasswordByTheManual(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	s := newSite(t)
	s.files, s.password = withoutPassword, ""
	s.begin(harness.Program())

	closing := docpage.Procedure(t, "separate-units.md", "Add a password to a running group")
	stop := s.increment("")
	s.do(closing[:2], 1, 2, 3)
	if harness.MustDo(t, s.proxy(2), "SET", "without", "password"); !raftGreets(t, s.here(1, "10.0.0.1:27379")) {
		t.Error("password-optional closes the raft port")
	}
	stop()
	stop = s.increment("SECRET")
	s.do(closing[2:], 1, 2, 3)
	s.whole()
	s.wantClosed("NEW", "SECRET")

	setPassword := func(value string) docpage.Blocks { // a step of "Passwords" in docs/separate-units.md
		return docpage.Blocks{
			{Language: "toml", Text: "# /etc/holdfast/*.toml\npassword = " + value + "\n"},
			docpage.Commands("# on each machine\nsystemctl reload holdfast-node holdfast-sentinel holdfast-proxy"),
		}
	}
	s.shell(3, "systemctl stop holdfast-node holdfast-sentinel holdfast-proxy")
	for _, both := range []string{`["SECRET", "NEW"]`, `["NEW", "SECRET"]`} {
		s.do(setPassword(both), 1, 2)
		for _, addr := range []string{s.node(1), s.sentinel(1), s.proxy(1)} {
			wantClosed(t, addr, "wrong", "SECRET", "NEW")
		}
	}
	s.do(setPassword(`"NEW"`), 1, 2)
	s.do(setPassword(`"NEW"`)[:1], 3)
	s.shell(3, "systemctl start holdfast-node holdfast-sentinel holdfast-proxy")
	s.whole()
	s.wantClosed("SECRET", "NEW")

	s.shell(1, "systemctl stop holdfast-sentinel holdfast-node") // the failover needs the third machine
	testkit.AwaitReply(t, s.proxy(3), "OK", "AUTH NEW", "SET after failover")
	stop()
}

// wantClosed checks all ports of the first three machines.
func (s *site) wantClosed(wrong, right string) {
	s.t.Helper()
	for m := 1; m <= 3; m++ {
		for _, addr := range []string{s.node(m), s.here(m, "127.0.0.1:16379"), s.sentinel(m), s.proxy(m)} {
			wantClosed(s.t, addr, wrong, right)
		}
		if raftGreets(s.t, s.here(m, "127.0.0.1:27379")) {
			s.t.Errorf("the raft port of machine %d is open", m)
		}
	}
}

// increment counts at the first two proxies, on one connection each, until stop is called. Any error, lost write or
// repeated write fails the test.
func (s *site) increment(password string) (stop func()) {
	s.t.Helper()
	running, cancel := context.WithCancel(context.Background())
	var writers sync.WaitGroup
	stop = func() { cancel(); writers.Wait() }
	s.t.Cleanup(stop)
	for m := 1; m <= 2; m++ {
		c, err := client.Dial(running, s.proxy(m), client.Options{Password: password, Timeout: time.Minute})
		if err != nil {
			s.t.Fatal(err)
		}
		writers.Go(func() {
			defer c.Close()
			for want, last := int64(1), false; !last; want++ {
				last = running.Err() != nil
				if v, err := c.Do(context.Background(), "INCR", fmt.Sprint("counter", m, password)); err != nil || v.Int != want {
					s.t.Errorf("INCR at proxy %d: %d, %v; want %d", m, v.Int, err, want)
					return
				}
				time.Sleep(5 * time.Millisecond)
			}
		})
	}
	return stop
}
