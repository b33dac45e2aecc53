package backend_test

import (
	"fmt"
	"testing"

	"holdfast/backend/netio/testkit"
)

// A writable replica expires keys that its own clients have written, but not those of its master.
func TestWritableReplicaExpiresItsOwnKeys(t *testing.T) {
	t.Parallel()
	m, r := begin(t, t.TempDir(), "--enable-debug-command", "yes"), begin(t, t.TempDir())
	m.must("DEBUG SET-ACTIVE-EXPIRE 0")
	r.follows(m)
	m.must("PSETEX masters 50 x")
	testkit.Eventually(t, "the master's key has arrived", func() bool { return r.must("DBSIZE").Int == 1 })
	r.must("CONFIG SET replica-read-only no")
	r.must("PSETEX own 20 x")
	r.must("SET lasting x")
	testkit.Eventually(t, "the own key is deleted", func() bool { return infoInt(t, r, "expired_keys") == 1 })
	testkit.Eventually(t, "nothing is looked after any more", func() bool { return infoInt(t, r, "slave_expires_tracked_keys") == 0 })
	testkit.Eventually(t, "the master's key is hidden", func() bool { return r.must("EXISTS masters").Int == 0 })
	if n := r.must("DBSIZE").Int; n != 2 || infoInt(t, r, "expired_keys") != 1 {
		t.Errorf("%d keys left of lasting and masters, %d expired", n, infoInt(t, r, "expired_keys"))
	}
}

// Very many expired keys are deleted soon although nobody asks for them. Each gets a DEL of its
// own.
func TestActiveExpiryKeepsUp(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	p := begin(t, t.TempDir(), "--enable-debug-command", "yes")
	p.must("DEBUG SET-ACTIVE-EXPIRE 0")
	for i := range 5000 {
		p.must(fmt.Sprintf("PSETEX key:%d 1 x", i))
	}
	testkit.Eventually(t, "INFO shows that all have expired", func() bool { return p.info("expired_stale_perc") == "100.00" })
	p.must("DEBUG SET-ACTIVE-EXPIRE 1")
	testkit.Eventually(t, "all are gone", func() bool { return p.must("DBSIZE").Int == 0 })
	if infoInt(t, p, "expired_keys") != 5000 {
		t.Errorf("%d expired", infoInt(t, p, "expired_keys"))
	}
	if stale := p.info("expired_stale_perc"); stale != "0.00" {
		t.Errorf("expired_stale_perc is still %s", stale)
	}
}

// A master deletes the expired keys of its file when it starts, and counts them separately.
func TestExpiryAtStart(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	p := begin(t, dir, "--enable-debug-command", "yes")
	p.must("DEBUG SET-ACTIVE-EXPIRE 0")
	for i := range 100 {
		p.must(fmt.Sprintf("PSETEX short:%d 1 x", i))
		p.must(fmt.Sprintf("SETEX long:%d 1000 x", i))
	}
	testkit.Eventually(t, "the keys are past", func() bool { return p.must("EXISTS short:99").Int == 0 })
	p.must("SAVE")
	saved := p.must("DBSIZE").Int
	p.stop()
	p = begin(t, dir)
	testkit.Eventually(t, "the data is there", func() bool { return infoInt(t, p, "loading") == 0 })
	loaded, expired := infoInt(t, p, "rdb_last_load_keys_loaded"), infoInt(t, p, "rdb_last_load_keys_expired")
	if n := p.must("DBSIZE").Int; n != 100 || loaded != 100 || int64(expired) != saved-100 || expired == 0 {
		t.Errorf("%d keys, %d loaded, %d expired of %d saved", n, loaded, expired, saved)
	}
}

// Background jobs earn their turns from the time of commands, which a replica gets from its master.
func TestCommandTimeCountsClientsAndTheMaster(t *testing.T) {
	t.Parallel()
	m, r := begin(t, t.TempDir()), begin(t, t.TempDir())
	r.follows(m)
	master, replica := m.node.CommandTimeSoFar(), r.node.CommandTimeSoFar()
	m.must("SET k v")
	testkit.Eventually(t, "both nodes have counted the write", func() bool {
		return m.node.CommandTimeSoFar() > master && r.node.CommandTimeSoFar() > replica
	})
}
