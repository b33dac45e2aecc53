package backend_test

import (
	"strings"
	"testing"

	"holdfast/backend/netio/testkit"
)

// A field that nobody reads is deleted on the master and its replica, and WATCH notices it.
func TestUnreadFieldsExpire(t *testing.T) {
	t.Parallel()
	m, r := begin(t, t.TempDir(), "--enable-debug-command", "yes"), begin(t, t.TempDir())
	m.must("DEBUG SET-ACTIVE-EXPIRE 0")
	r.follows(m)
	m.must("HSET h lasting x")
	m.must("HSETEX h PX 1 FIELDS 2 a x b x")
	testkit.Eventually(t, "the replica stores the fields but hides them", func() bool {
		return r.must("HLEN h").Int == 3 && r.must("HEXISTS h a").Int == 0
	})
	if line := m.info("db0"); !strings.HasSuffix(line, ",subexpiry=1") {
		t.Errorf("INFO keyspace has %q", line)
	}
	m.must("WATCH h")
	m.must("DEBUG SET-ACTIVE-EXPIRE 1")
	testkit.Eventually(t, "the replica deletes them", func() bool { return r.must("HLEN h").Int == 1 })
	m.must("MULTI")
	m.must("SET unnoticed x")
	m.must("EXEC")
	if m.must("EXISTS unnoticed").Int != 0 {
		t.Error("EXEC ran although a watched hash lost fields")
	}
	if n, line := infoInt(t, m, "expired_subkeys"), m.info("db0"); n != 2 || !strings.HasSuffix(line, ",subexpiry=0") {
		t.Errorf("%d fields expired, and INFO keyspace has %q", n, line)
	}
}

func TestWritableReplicaExpiresItsOwnFields(t *testing.T) {
	t.Parallel()
	m, r := begin(t, t.TempDir()), begin(t, t.TempDir(), "--replica-read-only", "no")
	r.follows(m)
	r.must("HSETEX own PX 150 FIELDS 1 f x")
	testkit.Eventually(t, "the hash is deleted and forgotten", func() bool {
		return r.must("DBSIZE").Int == 0 && infoInt(t, r, "slave_expires_tracked_keys") == 0
	})
}
