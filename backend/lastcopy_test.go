package backend_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"holdfast/backend/internal/format/aof"
	"holdfast/backend/netio/testkit"
)

// unused returns the snapshots that the node keeps beside its data.
func (p *process) unused() []string {
	p.t.Helper()
	files, err := filepath.Glob(filepath.Join(p.dir, "unused-*", "dump.rdb"))
	if err != nil {
		p.t.Fatal(err)
	}
	return files
}

// keeps fails unless the node has kept exactly one snapshot, which has the key "mine", and names it.
func (p *process) keeps() {
	p.t.Helper()
	files := p.unused()
	if len(files) != 1 {
		p.t.Fatalf("the node keeps %q", files)
	}
	if dir := filepath.Dir(files[0]); !strings.Contains(p.must("INFO everything").Text, dir) {
		p.t.Errorf("INFO does not name %s", dir)
	}
	if got := begin(p.t, dirWith(p.t, files[0])).loaded().must("GET mine").Text; got != "1" {
		p.t.Errorf("the kept snapshot has %q", got)
	}
}

// dirWith returns a new directory with a copy of the snapshot.
func dirWith(t *testing.T, snapshot string) string {
	t.Helper()
	dir := t.TempDir()
	bringSnapshot(t, snapshot, dir)
	return dir
}

func bringSnapshot(t *testing.T, snapshot, dir string) {
	t.Helper()
	data, err := os.ReadFile(snapshot)
	if err == nil {
		err = os.WriteFile(filepath.Join(dir, "dump.rdb"), data, 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
}

// snapshotOf writes the key "mine", and returns a snapshot with it.
func snapshotOf(p *process) string {
	p.must("SET mine 1")
	p.must("SAVE")
	return filepath.Join(p.dir, "dump.rdb")
}

// loadedAsMember waits until a node that may refuse reads has loaded its data.
func (p *process) loadedAsMember() *process {
	p.t.Helper()
	testkit.Eventually(p.t, "the data is loaded", func() bool { return p.fact("g 1 1 0", "loading") == "0" })
	return p
}

func (p *process) equals(m *process) {
	p.t.Helper()
	testkit.Eventually(p.t, "the replica has its master's data", func() bool {
		return p.info("master_link_status") == "up" && p.must("DEBUG DIGEST").Text == m.must("DEBUG DIGEST").Text
	})
}

// A member with data of another origin follows its group, whatever the data's position, and keeps the data.
func TestUnrelatedDataIsKept(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	ofGroup := func(epoch int) func(t *testing.T) string {
		return func(t *testing.T) string {
			p := begin(t, t.TempDir(), "--managed", "yes")
			p.group("", fmt.Sprintf("PROMOTE g %d %s 1 0", epoch, p.fact("g 0 0 0", "run-id")))
			probe := fmt.Sprintf("g 1 %d 1", epoch)
			p.group("", fmt.Sprintf("PROBE %s %s 3600000", probe, p.fact(probe, "nonce")))
			p.must("SET long " + strings.Repeat("x", 10000))
			return snapshotOf(p)
		}
	}
	for name, source := range map[string]func(t *testing.T) string{
		"a single server":                 func(t *testing.T) string { return snapshotOf(begin(t, t.TempDir())) },
		"the same epoch of another group": ofGroup(1),
		"a later epoch of another group":  ofGroup(7),
	} {
		for _, appendonly := range []string{"no", "yes"} {
			t.Run(name+", appendonly "+appendonly, func(t *testing.T) {
				t.Parallel()
				m := found(t, 2, 1)[0]
				m.must("SET theirs 1")
				flags := []string{"--managed", "yes", "--appendonly", appendonly}
				p := begin(t, dirWith(t, source(t)), flags...).loadedAsMember()
				p.group("", fmt.Sprintf("FOLLOW g 1 127.0.0.1 %d", m.port))
				p.equals(m)
				p.must("SAVE")
				p.stop()
				p = begin(t, p.dir, flags...).loadedAsMember()
				p.keeps()
				if err := os.RemoveAll(filepath.Dir(p.unused()[0])); err != nil {
					t.Fatal(err)
				}
				testkit.Eventually(t, "the notice ends", func() bool { return !strings.Contains(p.must("INFO everything").Text, "unused-data") })
			})
		}
	}
}

// A master that was chosen without data does not destroy what a returning replica has only in memory.
func TestDataIsKeptFromEmptyNewMaster(t *testing.T) {
	t.Parallel()
	all := found(t, 2, 1)
	all[0].must("SET mine 1")
	empty := begin(t, t.TempDir(), "--managed", "yes")
	replace(t, all[0], empty)
	all[1].followed(t, empty)
	all[1].keeps()
}

func TestOrdinaryResyncKeepsNothing(t *testing.T) {
	t.Parallel()
	all := found(t, 3, 1, "--repl-backlog-size", "16kb")
	m, r := all[0], all[2]
	m.must("SET mine 1")
	r.equals(m)
	r.must("SAVE")
	r.stop()
	for range 40 {
		m.must("SET long " + strings.Repeat("x", 100_000))
	}
	before := m.info("sync_full")
	r = begin(t, r.dir).loadedAsMember()
	r.group("", fmt.Sprintf("FOLLOW g 1 127.0.0.1 %d", m.port))
	r.equals(m)
	if files := r.unused(); len(files) > 0 || m.info("sync_full") == before {
		t.Errorf("the node keeps %q; full resyncs before: %s, now: %s", files, before, m.info("sync_full"))
	}
}

// Outside a group, a replica keeps its data if its master restarts without it. It refuses that master only
// while sentinels are about to choose another.
func TestRestartedMasterDoesNotWipeReplica(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct{ watched, written bool }{
		"empty":                      {},
		"empty, with sentinels":      {watched: true},
		"written to since":           {written: true},
		"written to, with sentinels": {written: true, watched: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			m := begin(t, t.TempDir())
			r := begin(t, t.TempDir(), "--replicaof", fmt.Sprint("127.0.0.1 ", m.port))
			m.must("SET mine 1")
			r.equals(m)
			if c.watched {
				r.group("", "PROBE g 1 0 0")
			}
			m.stop()
			m = begin(t, m.dir, "--port", fmt.Sprint(m.port))
			if c.written {
				m.must("SET theirs 1")
			}
			if c.watched {
				testkit.Eventually(t, "the replica refuses", func() bool { return strings.Contains(r.must("INFO everything").Text, "cannot-rejoin") })
				if got := r.must("GET mine").Text; got != "1" {
					t.Fatalf("the replica has %q", got)
				}
				r.must("HOLDFAST DROPDATA")
			}
			r.equals(m)
			r.keeps()
		})
	}
}

// A replica follows a cache through any number of restarts, without filling its disk or needing one.
func TestReplicaOfRestartingCache(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	for name, want := range map[string]int{"with a disk": 3, "without": 0} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			m := begin(t, t.TempDir())
			r := begin(t, t.TempDir(), "--save", "", "--replicaof", fmt.Sprint("127.0.0.1 ", m.port))
			if want == 0 { // no file can be created under this name
				if err := os.MkdirAll(filepath.Join(r.dir, "temp-unused.rdb", "obstacle"), 0o700); err != nil {
					t.Fatal(err)
				}
			}
			for i := range 5 {
				m.must(fmt.Sprint("SET mine ", i))
				r.equals(m)
				m.stop()
				m = begin(t, m.dir, "--port", fmt.Sprint(m.port))
				r.equals(m)
			}
			if files := r.unused(); len(files) != want {
				t.Errorf("the node keeps %q", files)
			}
		})
	}
}

// A backup that was changed outside the group has the group's epoch, and an offset on either side of the master's.
func TestChangedBackupIsKept(t *testing.T) {
	t.Parallel()
	for _, lengths := range [][2]int{{1, 10000}, {10000, 1}} {
		m := found(t, 2, 1)[0]
		m.must("SAVE")
		outside := begin(t, dirWith(t, filepath.Join(m.dir, "dump.rdb"))).loaded()
		outside.must("SET long " + strings.Repeat("x", lengths[0]))
		m.must("SET long " + strings.Repeat("y", lengths[1]))
		p := begin(t, dirWith(t, snapshotOf(outside)), "--managed", "yes").loadedAsMember()
		p.followIn(1, m)
		p.equals(m)
		p.keeps()
	}
}

// A node without memory for two data sets keeps unrelated data too, before it frees it.
func TestDataIsKeptWithoutRoomInMemory(t *testing.T) {
	t.Parallel()
	for _, full := range []bool{false, true} {
		disk := &spoolDisk{Disk: aof.OS}
		disk.full.Store(full)
		_, r := returningMaster(t, disk, "no")
		r.must("SET mine 1")
		m := managedOn(t, aof.OS, t.TempDir())
		m.leadAlone(3)
		m.must("SET theirs 1")
		r.followIn(3, m)
		if full {
			r.awaitReport("send it HOLDFAST DROPDATA")
			r.must("HOLDFAST DROPDATA")
		}
		r.equals(m)
		if r.keeps(); disk.created.Load() == 0 {
			t.Error("the snapshot was loaded beside the old data")
		}
	}
}

// A snapshot that is put into a member's dir survives the member's saves.
func TestBroughtSnapshotIsKept(t *testing.T) {
	t.Parallel()
	snapshot := snapshotOf(begin(t, t.TempDir()))
	for _, running := range []bool{true, false} {
		p := found(t, 2, 1, "--appendonly", "yes")[0]
		p.must("SAVE")
		if !running {
			p.stop()
		}
		bringSnapshot(t, snapshot, p.dir)
		if err := os.Chtimes(filepath.Join(p.dir, "dump.rdb"), time.Time{}, time.Unix(1e9, 0)); err != nil {
			t.Fatal(err)
		}
		if !running {
			p = begin(t, p.dir, "--appendonly", "yes").loadedAsMember()
		} else {
			p.must("SAVE")
			p.must("SAVE")
		}
		p.keeps()
	}
}

// Members that start with copies of one file report the same history.
func TestSameFileSameHistory(t *testing.T) {
	t.Parallel()
	id := func(snapshot string) string {
		return begin(t, dirWith(t, snapshot), "--managed", "yes").loadedAsMember().fact("g 0 0 0", "replid")
	}
	one, other := snapshotOf(begin(t, t.TempDir())), snapshotOf(begin(t, t.TempDir()))
	if first, copied, different := id(one), id(one), id(other); first != copied || first == different {
		t.Errorf("replication IDs: %s, of a copy %s, of another file %s", first, copied, different)
	}
}
