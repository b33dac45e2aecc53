package backend_test

import (
	"bytes"
	"os"
	"testing"

	"holdfast/backend/netio/testkit"
)

// A master sends SELECT only when the database changes, so a replica begins each file with one.

// inDatabase3 returns a group of three whose master writes to database 3. The last node has just rewritten its files.
func inDatabase3(t *testing.T, preamble string) (all []*process, flags []string) {
	flags = []string{"--managed", "yes", "--appendonly", "yes", "--appendfsync", "always", "--aof-use-rdb-preamble", preamble,
		"--repl-ping-replica-period", "3600"} // a ping would move the offset
	all = found(t, 3, 1, flags...)
	m, r := all[0], all[2]
	m.must("SELECT 5")
	m.must("SET other v")
	m.must("SELECT 3")
	m.must("SET abcd v")
	settle(t, m, all[1], r)
	r.rewritten()
	r.must("BGREWRITEAOF")
	r.rewritten()
	return all, flags
}

// A power failure can cut the header of the last file anywhere. The writes that the replica then receives must go to
// their database, also at the next start.
func TestReplicaSelectsTheDatabaseAfterATornHeader(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	selects := []byte("*2\r\n$6\r\nSELECT\r\n$1\r\n3\r\n")
	for name, size := range map[string]func(selectAt int) int{
		"empty":         func(int) int { return 0 },
		"before SELECT": func(at int) int { return at },
		"after SELECT":  func(at int) int { return at + len(selects) },
	} {
		for _, preamble := range []string{"yes", "no"} {
			t.Run(name+", preamble "+preamble, func(t *testing.T) {
				t.Parallel()
				all, flags := inDatabase3(t, preamble)
				m, r := all[0], all[2]
				testkit.Eventually(t, "the old file is gone", func() bool { return len(r.files("appendonlydir/*.incr.aof")) == 1 })
				file := r.files("appendonlydir/*.incr.aof")[0]
				r.stop()
				content, _ := os.ReadFile(file)
				if err := os.Truncate(file, int64(size(bytes.Index(content, selects)))); err != nil {
					t.Fatal(err)
				}
				followsTwice(t, r.dir, flags, 1, m)
			})
		}
	}
}

// followsTwice starts a replica twice, so that it also loads what it has appended. Partial resyncs must suffice.
func followsTwice(t *testing.T, dir string, flags []string, epoch int, m *process) {
	before := m.info("sync_full")
	for range 2 {
		r := life(t, dir, flags...)
		r.followIn(epoch, m)
		m.sendsTo(r, "INCR n")
		r.equals(m)
		r.stop()
	}
	if m.info("sync_full") != before {
		t.Error("a full resync has replaced the files")
	}
}

// A restarted node cuts off an epoch that it has led in vain. The rest of the former epoch follows without a SELECT.
func TestRewindNearTheHeaderOfAFile(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	for name, kept := range map[string]string{
		"to the base":            "PING",
		"a write of that length": "DEL abcd", // as long as the header's SELECT, which does not count
	} {
		for _, preamble := range []string{"yes", "no"} {
			t.Run(name+", preamble "+preamble, func(t *testing.T) {
				t.Parallel()
				all, flags := inDatabase3(t, preamble)
				m, ahead, chosen := all[0], all[1], all[2]
				m.sendsTo(chosen, kept)
				replace(t, m, chosen)
				chosen.must("SET discarded v")
				chosen.stop()
				m.must("SET later v")
				ahead.leadAlone(3)
				ahead.must("SELECT 3")
				followsTwice(t, chosen.dir, flags, 3, ahead)
			})
		}
	}
}
