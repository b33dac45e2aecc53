package backend_test

import (
	"fmt"
	"strings"
	"testing"

	"holdfast/backend/netio/testkit"
)

// state returns the role of the node and the progress of its FAILOVER.
func (p *process) state() string {
	text := p.must("INFO replication").Text
	return field(text, "role") + " " + field(text, "master_failover_state")
}

func TestFailoverCommand(t *testing.T) {
	t.Parallel()
	m, r, other := begin(t, t.TempDir()), begin(t, t.TempDir()), begin(t, t.TempDir())
	refused := func(p *process, line, want string) {
		t.Helper()
		if _, err := ask(t, p.data, strings.Fields(line)...); err == nil || !strings.HasPrefix(err.Error(), want) {
			t.Errorf("%s: %v, want %s", line, err, want)
		}
	}
	to := fmt.Sprintf("FAILOVER TO 127.0.0.1 %d", r.port)
	refused(m, to, "ERR FAILOVER requires connected replicas.")
	refused(m, "FAILOVER ABORT", "ERR No failover in progress.")
	r.follows(m)
	other.follows(m)
	refused(r, to, "ERR FAILOVER is not valid when server is a replica.")
	refused(m, to+" FORCE", "ERR FAILOVER with force option requires both")
	refused(m, "FAILOVER TO 127.0.0.1 1", "ERR FAILOVER target HOST and PORT is not a replica.")
	refused(m, "FAILOVER TIMEOUT 0", "ERR FAILOVER timeout must be greater than 0")
	refused(m, "FAILOVER NOW", "ERR syntax error")
	refused(m, "PSYNC ? -1 FAILOVER", "ERR PSYNC FAILOVER can't be sent to a master.")
	refused(r, "PSYNC ? -1 FAILOVER", "ERR PSYNC FAILOVER replid must match my replid.")

	m.must("SET k 1")
	m.must(to)
	testkit.Eventually(t, "the target is the master", func() bool { return r.state() == "master no-failover" && m.state() == "slave no-failover" })
	r.must("SET k 2")
	testkit.Eventually(t, "the old master follows", func() bool { return m.must("GET k").Text == "2" })
	testkit.Eventually(t, "the third follows through it", func() bool { return other.must("GET k").Text == "2" })
	if full := field(r.must("INFO stats").Text, "sync_full"); full != "0" {
		t.Errorf("the new master sent %s snapshots", full)
	}
}

// A failover that finds no replica to take over leaves the master unchanged.
func TestFailoverEndsWithTheMaster(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	m, r := begin(t, t.TempDir()), begin(t, t.TempDir(), "--busy-reply-threshold", "20")
	r.follows(m)
	stuck := r.answer("EVAL_RO", endless, "0") // the replica applies nothing until this is killed
	r.busy()
	testkit.Eventually(t, "a write that the replica has not", func() bool {
		m.must("INCR k")
		return m.must("WAIT 1 50").Int == 0
	})
	m.must("FAILOVER TIMEOUT 60000")
	if got := m.state(); got != "master waiting-for-sync" {
		t.Errorf("while it waits: %s", got)
	}
	m.must("GET k")
	if _, err := ask(t, m.data, "REPLICAOF", "NO", "ONE"); err == nil || err.Error() != "ERR REPLICAOF not allowed while failing over." {
		t.Errorf("REPLICAOF meanwhile: %v", err)
	}
	m.must("FAILOVER ABORT")
	if got := m.state(); got != "master no-failover" {
		t.Errorf("after ABORT: %s", got)
	}
	m.must("FAILOVER TIMEOUT 10")
	testkit.Eventually(t, "the time is over", func() bool { return m.state() == "master no-failover" })
	m.must("SET k 3")
	r.must("SCRIPT KILL")
	r.soon(killed, stuck)
	testkit.Eventually(t, "the replica continues", func() bool { return r.must("GET k").Text == "3" })
}
