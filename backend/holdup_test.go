package backend_test

import (
	"testing"
	"time"

	"holdfast/backend/netio/testkit"
)

// A pause of the node's own uses up the timeout of a blocking command that waits in it. A CLIENT PAUSE does not.
func TestPauseAndBlockingTimeout(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	m, r := begin(t, t.TempDir()), begin(t, t.TempDir(), "--busy-reply-threshold", "20")
	r.follows(m)
	stuck := r.answer("EVAL_RO", endless, "0") // FAILOVER waits for the replica until this is killed
	r.busy()
	testkit.Eventually(t, "a write that the replica has not", func() bool {
		m.must("INCR k")
		return m.must("WAIT 1 50").Int == 0
	})

	const timeout = time.Second
	w := m.wire()
	afterPause := func(begin, end string) time.Duration {
		m.must(begin)
		w.command("BLPOP none 1")
		m.blocked(1)
		time.Sleep(timeout)
		ended := time.Now()
		m.must(end)
		w.expect("*-1\r\n")
		return time.Since(ended)
	}
	testkit.Eventually(t, "the command ends right after the node's own pause", func() bool { // a busy machine may delay one attempt
		return afterPause("FAILOVER TIMEOUT 60000", "FAILOVER ABORT") < timeout/2
	})
	if took := afterPause("CLIENT PAUSE 60000 WRITE", "CLIENT UNPAUSE"); took < timeout/2 {
		t.Errorf("waited only %v after CLIENT PAUSE", took)
	}
	r.must("SCRIPT KILL")
	r.soon(killed, stuck)
}
