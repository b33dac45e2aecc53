package backend_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"holdfast/backend"
	"holdfast/backend/netio/testkit"
)

var busySoon = []string{"--busy-reply-threshold", "20", "--busy-script-limit", "100ms"}

// awaitEndless waits until the node reports to its group a script that does not end.
func (p *process) awaitEndless(wrote string) {
	p.t.Helper()
	testkit.Eventually(p.t, "the node tells of the script", func() bool { return p.fact("g 1 1 1", "endless-script") != "" })
	if got := p.fact("g 1 1 1", "endless-script-wrote"); got != wrote {
		p.t.Errorf("endless-script-wrote is %s, want %s", got, wrote)
	}
}

// The sentinels kill a script that runs for too long, on a master and on a replica. They kill no
// other script.
func TestSentinelsEndScripts(t *testing.T) {
	t.Parallel()
	all := found(t, 2, 1, busySoon...)
	all[0].must("SET a 1")
	for _, p := range all {
		p.group("NOTBUSY", "ENDSCRIPT g 1")
		if got := p.fact("g 1 1 1", "endless-script"); got != "" {
			t.Errorf("an idle node tells of the script %q", got)
		}
		script := p.answer("EVAL_RO", endless, "0")
		p.awaitEndless("0")
		p.group("STALE", "ENDSCRIPT g 0")
		p.group("", "ENDSCRIPT g 1")
		p.soon(killed, script)
		p.must("GET a")
	}
}

// A master has an endless script that has written, and another node becomes the master. Then the
// old master discards its data and follows the new one. Nothing of the script remains.
func TestMasterStartsAnew(t *testing.T) {
	t.Parallel()
	for _, threshold := range []string{"20", "0"} { // 0: the script never lets other clients run
		t.Run(threshold, func(t *testing.T) {
			t.Parallel()
			all := found(t, 2, 1, append(busySoon, "--busy-reply-threshold", threshold)...)
			m, r := all[0], all[1]
			m.must("SET a 1")
			m.must("ACL SETUSER late on nopass ~* +get")
			m.wire().command(`EVAL "redis.call('SET', 'a', 'half') redis.call('SET', 'b', 'half') ` + endless + `" 0`)
			m.awaitEndless("1")
			before := m.fact("g 1 1 1", "run-id")
			m.group("ERR a script that has written", "ENDSCRIPT g 1")
			r.group("", "SEAL g 2")
			m.group("ERR a script that has written", "SEAL g 2")
			r.group("", fmt.Sprintf("PROMOTE g 2 %s 2 0", r.fact("g 1 2 1", "run-id")))
			testkit.Eventually(t, "the other node serves", func() bool { return r.fact("g 1 2 2", "serving") == "1" })
			follow := fmt.Sprintf("FOLLOW g 2 127.0.0.1 %d", r.port)
			m.group("ERR the node is restarting", follow)
			select {
			case err := <-m.done:
				if !errors.Is(err, backend.ErrStartAnew) {
					t.Fatalf("the node ended with %v", err)
				}
				m.done <- nil // for stop
			case <-time.After(patience):
				t.Fatal("the node does not end")
			}
			next, err := m.node.Anew()
			if err != nil {
				t.Fatal(err)
			}
			m = runNode(t, next, next.Config())
			m.data = m.dial(m.port)
			if m.fact("g 1 2 2", "run-id") == before {
				t.Error("the run id is still the same")
			}
			testkit.Eventually(t, "it has begun", func() bool { return m.fact("g 1 2 2", "loading") == "0" })
			m.group("", follow)
			testkit.Eventually(t, "it has the new master's data", func() bool { return m.fact("g 1 2 2", "data-epoch") == "2" })
			if got := m.must("GET a").Text + m.must("GET b").Text; got != "1" {
				t.Errorf("a and b are %q", got)
			}
			if got := m.must("ACL LIST"); !strings.Contains(fmt.Sprint(got), "user late on") {
				t.Errorf("the users are %v", got)
			}
			m.must("PING")
		})
	}
}
