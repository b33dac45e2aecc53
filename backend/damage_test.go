package backend_test

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"holdfast/backend/check"
	"holdfast/backend/internal/archive"
	"holdfast/backend/internal/format/aof"
	"holdfast/backend/netio/testkit"
	"holdfast/backend/protocol"
)

func (p *process) files(pattern string) []string {
	names, _ := filepath.Glob(filepath.Join(p.dir, pattern)) // Glob fails only for a bad pattern
	return names
}

// No reader accepts a member's base or snapshot that lacks its end, and none changes it.
func TestShortenedFileIsRefused(t *testing.T) {
	t.Parallel()
	for pattern, flags := range map[string][]string{
		"*/*.base.rdb": {"--appendonly", "yes"},
		"*/*.base.aof": {"--appendonly", "yes", "--aof-use-rdb-preamble", "no"},
		"dump.rdb":     {"--save", "3600 1"},
	} {
		t.Run(filepath.Base(pattern), func(t *testing.T) {
			t.Parallel()
			m := found(t, 2, 1, flags...)[0]
			m.must("MSET a 1 b 2")
			if pattern != "dump.rdb" {
				m.must("BGREWRITEAOF")
				testkit.Eventually(t, "the file is rewritten", func() bool { return m.info("aof_rewrites") == "1" })
			}
			m.must("SET c 3")
			m.stop()
			file := m.files(pattern)[0]
			whole, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			for size := len(whole); size >= 0; size-- {
				if err := os.Truncate(file, int64(size)); err != nil {
					t.Fatal(err)
				}
				results := readByTools(t, m, file)
				if size < len(whole) && (size < 11 || size > len(whole)-11 || whole[size] == '*') {
					results["the node"] = run(t, append([]string{"--dir", m.dir, "--managed", "no"}, flags...)...)
				}
				for reader, err := range results {
					if (err == nil) != (size == len(whole)) || err != nil && !strings.Contains(err.Error(), filepath.Base(file)) {
						t.Fatalf("%d of %d bytes: %s returns %v", size, len(whole), reader, err)
					}
				}
				if left, _ := os.ReadFile(file); len(left) != size {
					t.Fatalf("%d of %d bytes are left", len(left), size)
				}
			}
		})
	}
}

// readByTools returns the result of each tool that reads a node's file.
func readByTools(t *testing.T, p *process, file string) map[string]error {
	results := map[string]error{}
	for _, manifest := range p.files("*/*.manifest") {
		_, results["check-aof"] = check.AOF(manifest, check.AOFOptions{Fix: true})
	}
	if filepath.Ext(file) == ".rdb" {
		_, results["check-aof of one file"] = check.AOF(file, check.AOFOptions{Fix: true})
		_, results["check-rdb"] = check.RDB(file, nil)
		_, results["cli --restore"] = check.Rehearse(t.Context(), file, nil, func(string) {})
	}
	history, err := archive.OpenNode(t.Context(), file)
	if results["backup"] = err; err == nil {
		defer history.(io.Closer).Close()
		for _, err := range history.Verify(t.Context(), nil) {
			results["backup"] = err
		}
	}
	return results
}

// startFromKept starts a node on the only copy that p has kept.
func (p *process) startFromKept(appendOnly string) *process {
	p.t.Helper()
	kept := p.files("unused-*")
	if len(kept) != 1 {
		p.t.Fatalf("the node keeps %q", kept)
	}
	dir := p.t.TempDir()
	if err := os.CopyFS(filepath.Join(dir, map[string]string{"yes": "appendonlydir"}[appendOnly]), os.DirFS(kept[0])); err != nil {
		p.t.Fatal(err)
	}
	return begin(p.t, dir, "--appendonly", appendOnly).loaded()
}

// failsOn makes a replica fail on the bytes, and waits until it has copied its empty master.
func (m *scriptedMaster) failsOn(r *process, stream string) {
	m.t.Helper()
	m.locked(func() { m.down = false; fmt.Fprint(m.conn, stream) })
	testkit.Eventually(m.t, "the replica has copied its master", func() bool { return r.info("master_link_status") == "up" && r.offset() == 0 })
}

func TestReplicaKeepsItsDataIfItCannotApply(t *testing.T) {
	withAndWithoutLog(t, func(t *testing.T, appendOnly string) {
		for name, stream := range map[string]string{
			"an error":           appendOnlyText("LPUSH key a"),
			"an unknown command": appendOnlyText("LATER"),
			"half a transaction": appendOnlyText("MULTI; SET other 1; SADD key a; EXEC"),
			"a missing database": appendOnlyText("SELECT 99; SET key 2"),
		} {
			t.Run(name, func(t *testing.T) {
				t.Parallel()
				m := newScriptedMaster(t, emptySnapshot)
				r, _ := m.replica("--appendonly", appendOnly)
				if appendOnly == "yes" {
					r.awaitNewBase()
				}
				m.failsOn(r, stream)
				for _, other := range r.files("unused-data-*") { // this master's offset has also gone back
					_ = os.RemoveAll(other)
				}
				if got := r.startFromKept(appendOnly).must("GET key").Text; got != "1" {
					t.Errorf("the copy has %q", got)
				}
			})
		}
	})
}

// withWrongMaster returns a master, and a replica that has a key on which the master's INCR fails.
func withWrongMaster(t *testing.T, flags ...string) (m, r *process) {
	m, r = managedOn(t, aof.OS, t.TempDir()), managedOn(t, aof.OS, t.TempDir(), append(flags, "--replica-read-only", "no")...)
	m.leadAlone(1)
	m.must("SET mine 1")
	r.followIn(1, m)
	r.awaitCopyOf(m)
	r.must("LPUSH key local")
	return m, r
}

func (p *process) makeDir(path string) {
	if err := os.MkdirAll(filepath.Join(p.dir, path), 0o700); err != nil {
		p.t.Fatal(err)
	}
}

// The copy does not wait for a full resync, before which a restart could make the node forget its fault.
func TestUnfitReplicaKeepsItsDataAtOnce(t *testing.T) {
	t.Parallel()
	m, r := withWrongMaster(t)
	m.must("CONFIG SET repl-diskless-sync-delay 3600")
	m.must("INCR key")
	r.awaitReport("unused-unfit-")
	r.keeps()
}

func TestCopiesOfUnfitReplicaAreLimited(t *testing.T) {
	t.Parallel()
	for _, earlier := range []int{2, 3} {
		m, r := withWrongMaster(t)
		for i := range earlier {
			r.makeDir(fmt.Sprint("unused-unfit-", i, "/file"))
			r.makeDir(fmt.Sprint("unused-rdb-", i, "/file"))
		}
		m.must("INCR key")
		r.awaitCopyOf(m)
		if kept := r.files("unused-unfit-*"); len(kept) != 3 || len(r.files("unused-unfit-*/file")) != earlier {
			t.Errorf("after %d copies the node keeps %q", earlier, kept)
		}
	}
}

func TestUnfitReplicaWaitsUntilItCanKeepItsData(t *testing.T) {
	t.Parallel()
	m, r := withWrongMaster(t)
	r.makeDir("temp-unused.rdb/obstacle")
	m.must("INCR key")
	r.awaitReport("send the node HOLDFAST DROPDATA")
	r.must("HOLDFAST DROPDATA")
	r.awaitCopyOf(m)
}

func (p *process) losses() []protocol.Loss {
	_, text, _ := strings.Cut(p.must("INFO journal").Text, "holdfast_journal:")
	return protocol.ParseJournal(text).Losses
}

// However a node discards writes, it reports a loss if and only if they were acknowledged.
func TestDiscardedAcknowledgedWritesAreReported(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name                    string
		node                    int // 0 is the old master, 2 a holder
		restarts, long, unsaved bool
	}{
		{name: "master"},
		{name: "master with a short backlog", long: true},
		{name: "master that cannot save", unsaved: true},
		{name: "holder", node: 2},
		{name: "holder with a short backlog", node: 2, long: true},
		{name: "holder that cannot save", node: 2, unsaved: true},
		{name: "restarted holder", node: 2, restarts: true},
	} {
		for acks, want := range map[int]int{1: 1, 2: 0} { // the sealed successor acknowledges nothing
			t.Run(fmt.Sprint(c.name, ", write-acks ", acks), func(t *testing.T) {
				t.Parallel()
				flags := []string{"--appendonly", "yes", "--repl-backlog-size", "16kb", "--repl-backlog-max-size", "16kb"}
				all := found(t, 3, acks, flags...)
				m, successor, p := all[0], all[1], all[c.node]
				m.must("SET both 1")
				settle(t, m, all[1:]...)
				replace(t, m, successor)
				for range map[bool]int{false: 1, true: 20}[c.long] {
					if write := "SET lost " + strings.Repeat("x", 4000); acks == 1 {
						m.must(write)
					} else {
						m.wrote(write)
					}
				}
				settle(t, m, all[2])
				if c.restarts {
					p.stop()
					p = begin(t, p.dir, flags...).loadedAsMember()
				}
				if c.unsaved {
					p.makeDir("temp-lost-1.aof/obstacle")
					p.followIn(2, successor)
					p.awaitReport("HOLDFAST DROPDATA")
					p.must("HOLDFAST DROPDATA")
				}
				p.followed(t, successor)
				if got := p.losses(); len(got) != want || want > 0 && (got[0].Epoch != 1 || got[0].Master != 2 || got[0].Unless != 0) {
					t.Errorf("it reports %+v", got)
				}
			})
		}
	}
}

// A node cannot compare its history with that of a master that began without data, so the sentinels decide.
func TestLossToUnrelatedMasterIsReported(t *testing.T) {
	t.Parallel()
	m, empty := found(t, 2, 0)[0], begin(t, t.TempDir(), "--managed", "yes")
	m.lease(1, time.Hour)
	m.must("SET mine 1")
	id := m.info("master_replid")
	replace(t, m, empty)
	m.followed(t, empty)
	if got := m.losses(); len(got) != 1 || got[0].ReplID != id || got[0].Unless == 0 {
		t.Errorf("it reports %+v", got)
	}
}

func TestLossBeforeUnconfirmedWriteIsReported(t *testing.T) {
	t.Parallel()
	all, empty := found(t, 3, 2), begin(t, t.TempDir(), "--managed", "yes")
	m, r := all[0], all[1]
	m.must("SET mine 1")
	m.must("SET mine 2")
	all[2].stop()
	confirmed := uint64(m.offset())
	m.wrote("SET unconfirmed 1")
	settle(t, m, r)
	replace(t, m, empty)
	r.followed(t, empty)
	if got := r.losses(); len(got) != 1 || got[0].Unless == 0 || got[0].Unless > confirmed {
		t.Errorf("it reports %+v", got)
	}
}

// A master that needs no confirmation may fail after it has sent a write, and before it answers.
func TestRestartedReplicaAssumesNoLoss(t *testing.T) {
	t.Parallel()
	all := found(t, 3, 0, "--appendonly", "yes")
	m, successor, r := all[0], all[1], all[2]
	m.lease(1, time.Hour)
	settle(t, m, successor, r)
	replace(t, m, successor)
	m.must("SET lost 1")
	settle(t, m, r)
	r.stop()
	r = begin(t, r.dir, "--appendonly", "yes").loadedAsMember()
	r.followed(t, successor)
	if got := r.losses(); len(got) != 0 {
		t.Errorf("it reports %+v", got)
	}
}

func TestKeptFilesDoNotChangeAfterRestart(t *testing.T) {
	t.Parallel()
	m := newScriptedMaster(t, emptySnapshot)
	r, _ := m.replica("--appendonly", "yes")
	r.awaitNewBase()
	m.send("LATER")
	r.awaitReport("unused-unfit-")
	r.stop()
	r = begin(t, r.dir, "--appendonly", "yes").loaded()
	r.must("SET key afterwards")
	r.stop()
	if kept, err := os.ReadFile(r.files("unused-unfit-*/*.incr.aof")[0]); err != nil || bytes.Contains(kept, []byte("afterwards")) {
		t.Errorf("the copy has %q, %v", kept, err)
	}
}

func TestEmptyStaleBaseDoesNotBlockNewerSnapshot(t *testing.T) {
	t.Parallel()
	p := found(t, 2, 1, "--appendonly", "yes")[0]
	p.must("CONFIG SET appendonly no")
	p.must("SET key 1")
	p.must("SAVE")
	p.stop()
	if err := os.Truncate(p.files("*/*.base.rdb")[0], 0); err != nil {
		t.Fatal(err)
	}
	if got := begin(t, p.dir, "--appendonly", "yes").loadedAsMember().info("db0"); !strings.HasPrefix(got, "keys=1,") {
		t.Errorf("it has %s", got)
	}
}

func TestUnfitCopiesDoNotUseUpTheLimitOfOthers(t *testing.T) {
	t.Parallel()
	m := newScriptedMaster(t, emptySnapshot)
	r, _ := m.replica()
	for i := range 3 {
		r.makeDir(fmt.Sprint("unused-unfit-", i, "/file"))
	}
	m.failsOn(r, "*1\r\n$x\r\n") // the replica stays fit, and its master's offset goes back
	if kept := r.files("unused-data-*"); len(kept) != 1 {
		t.Errorf("the node keeps %q", kept)
	}
}
