package backend_test

import (
	"testing"

	"holdfast/backend/netio/testkit"
)

// The writes that follow CLIENT PAUSE in a transaction must not find expired values at the replica.
func TestPauseInTransactionReplicatesExpiry(t *testing.T) {
	t.Parallel()
	m, r := begin(t, t.TempDir(), "--enable-debug-command", "yes"), begin(t, t.TempDir())
	m.must("DEBUG SET-ACTIVE-EXPIRE 0")
	r.follows(m)
	m.must("SET old x PX 1")
	m.must("HSETEX h PX 1 FIELDS 2 f 10 unread 10")
	testkit.Eventually(t, "the key and the fields expire", func() bool {
		return r.must("HLEN h").Int == 2 && r.must("HEXISTS h f").Int == 0
	})
	for _, request := range []string{"MULTI", "CLIENT PAUSE 600000 WRITE", "HINCRBY h f 1", "SETNX old y", "SET done x", "EXEC"} {
		m.must(request)
	}
	testkit.Eventually(t, "the replica applies the transaction", func() bool { return r.must("EXISTS done").Int == 1 })
	if r.must("HSTRLEN h f").Int != 1 || r.must("EXISTS old").Int != 1 {
		t.Error("the replica has lost a write")
	}
	if m.must("HEXISTS h unread").Int != 0 || m.must("HLEN h").Int != 2 {
		t.Error("during the pause, a read must hide an expired field without deleting it")
	}
	m.must("CLIENT UNPAUSE")
}
