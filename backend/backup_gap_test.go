package backend_test

import (
	"strings"
	"testing"

	"holdfast/backend/netio/testkit"
)

// In each case, the next master has loaded its data after a write that was not yet due for an upload.
func TestMasterThatHasJustLoadedItsDataContinuesTheBackup(t *testing.T) {
	testkit.Long(t)
	type group struct {
		master, replica       *process
		masterDir, replicaDir string
		start                 func(dir string) *process
		awaitUpload           func() // unlike awaitBackup, it ignores a setup record that follows the write
	}
	join := func(g group, dir string) *process {
		p := g.start(dir)
		p.followIn(1, g.master)
		p.awaitCopyOf(g.master)
		g.awaitUpload()
		return p
	}
	for _, c := range []struct {
		name, appendOnly string
		successor        func(*testing.T, group) *process
	}{
		{"full resync", "no", func(t *testing.T, g group) *process { return join(g, t.TempDir()) }},
		{"replica's snapshot", "no", func(_ *testing.T, g group) *process {
			g.replica.must("SAVE")
			g.replica.stop()
			return join(g, g.replicaDir)
		}},
		{"master's snapshot", "no", func(t *testing.T, g group) *process {
			g.master.must("SAVE")
			g.awaitUpload()
			return g.start(crashed(t, g.masterDir))
		}},
		{"master's rewrite", "yes", func(t *testing.T, g group) *process {
			g.master.must("BGREWRITEAOF")
			g.master.rewritten()
			g.awaitUpload()
			return g.start(crashed(t, g.masterDir))
		}},
		{"rewrite without a preamble", "yes", func(t *testing.T, g group) *process {
			g.master.mustAll("CONFIG SET aof-use-rdb-preamble no", "BGREWRITEAOF")
			g.master.rewritten()
			g.awaitUpload()
			return g.start(crashed(t, g.masterDir))
		}},
		{"more messages than repl-backlog-size", "yes", func(t *testing.T, g group) *process {
			g.master.mustAll("PUBLISH c "+strings.Repeat("m", 64<<10), "INCR n")
			return g.start(crashed(t, g.masterDir))
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			v := newBackupDir(t)
			flags := v.flags("--managed", "yes", "--backup-interval", "1h", "--repl-backlog-size", "16kb",
				"--appendonly", c.appendOnly, "--appendfsync", "always", "--shutdown-timeout", "0")
			g := group{masterDir: t.TempDir(), replicaDir: t.TempDir()}
			g.start = func(dir string) *process { return begin(t, dir, flags...).loadedAsMember() }
			g.master = g.start(g.masterDir)
			g.master.leadAlone(1)
			g.master.awaitBackup()
			g.replica = g.start(g.replicaDir)
			g.replica.followIn(1, g.master)
			g.replica.awaitCopyOf(g.master)
			g.master.must("INCR n")
			g.replica.awaitCopyOf(g.master)
			g.awaitUpload = func() {
				testkit.Eventually(t, "the write is uploaded", func() bool {
					p := v.latest()
					defer p.stop()
					return p.must("GET n").Text == "1"
				})
			}

			next, data := c.successor(t, g), g.master.must("DEBUG DIGEST").Text
			v.mayUndo = true // the master's periodic records, which change no data, may follow the successor's files
			v.disconnect()   // the master ends without a last upload, as in a crash
			g.master.sealFor(2)
			g.master.stop()
			v.reconnect()
			next.leadAlone(2)
			v.expect(next, 0)
			if next.must("DEBUG DIGEST").Text != data {
				t.Error("the successor has other data than the master had")
			}
		})
	}
}
