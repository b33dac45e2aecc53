package backend_test

import (
	"testing"

	"holdfast/backend/netio/testkit"
)

// A replica executes its master's FLUSHALL even if the replica has renamed or disabled the
// command.
func TestFlushAllReachesReplicas(t *testing.T) {
	t.Parallel()
	m, r := begin(t, t.TempDir()), begin(t, t.TempDir(), "--rename-command", "FLUSHALL", "")
	r.follows(m)
	for _, line := range []string{"FLUSHALL", "FLUSHDB"} {
		m.must("SET k 1")
		testkit.Eventually(t, "the key is there", func() bool { return r.must("DBSIZE").Int == 1 })
		m.must(line)
		testkit.Eventually(t, line+" arrives", func() bool { return r.must("DBSIZE").Int == 0 })
	}
}
