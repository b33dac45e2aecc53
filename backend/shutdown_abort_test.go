package backend_test

import (
	"syscall"
	"testing"

	"holdfast/backend/internal/format/aof"
	"holdfast/backend/netio/testkit"
)

func TestShutdownAbortDuringTheWaitForASwitchover(t *testing.T) {
	t.Parallel()
	p := managedOn(t, aof.OS, t.TempDir(), "--shutdown-timeout", "600")
	p.leadAlone(1)
	p.must("DEBUG PAUSE-CRON 1") // the node must not exit if this test is slow
	defer p.must("DEBUG PAUSE-CRON 0")
	defer p.must("CONFIG SET shutdown-timeout 0")
	begun := p.node.ExpectDeparture()
	p.node.Signal(syscall.SIGTERM)
	testkit.Eventually(t, "the master waits for a switchover", begun)
	p.must("SHUTDOWN ABORT")
	testkit.Eventually(t, "nothing is left to abort", func() bool { _, err := ask(t, p.data, "SHUTDOWN", "ABORT"); return err != nil })
	p.must("SET key value")
}
