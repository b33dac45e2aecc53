package backend_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"holdfast/backend/internal/format/aof"
	"holdfast/backend/netio/testkit"
	"holdfast/backend/protocol"
)

// spoolDisk is the machine's disk, with faults in the file that receives a snapshot.
type spoolDisk struct {
	aof.Disk
	full    atomic.Bool
	created atomic.Int32
	load    chan error // the load from the file waits for its result here; nil: it does not
}

func isSpool(name string) bool { return strings.Contains(name, "temp-resync-") }

func (d *spoolDisk) Create(name string) (aof.File, error) {
	f, err := d.Disk.Create(name)
	if err == nil && isSpool(name) {
		if d.created.Add(1); d.full.Load() {
			f = fullFile{f}
		}
	}
	return f, err
}

type fullFile struct{ aof.File }

func (fullFile) Write([]byte) (int, error) { return 0, syscall.ENOSPC }

func (d *spoolDisk) Open(name string) (aof.Contents, int64, error) {
	f, size, err := d.Disk.Open(name)
	if err == nil && isSpool(name) && d.load != nil {
		f = &heldFile{Contents: f, result: d.load}
	}
	return f, size, err
}

type heldFile struct {
	aof.Contents
	result chan error
	err    error
}

func (f *heldFile) Read(p []byte) (int, error) {
	if f.result != nil {
		f.err, f.result = <-f.result, nil
	}
	if f.err != nil {
		return 0, f.err
	}
	return f.Contents.Read(p)
}

// asCurrentSentinel makes the connection to the control port that of a sentinel of this version.
func (p *process) asCurrentSentinel() {
	p.group("", strings.Join(protocol.DeclareArgs()[1:], " "))
}

func (p *process) sealFor(epoch int) protocol.SealReply {
	p.t.Helper()
	reply, err := protocol.ParseSealReply(p.group("", fmt.Sprint("SEAL g ", epoch)))
	if err != nil {
		p.t.Fatal(err)
	}
	return reply
}

// awaitReport waits until INFO replication contains text.
func (p *process) awaitReport(text string) {
	p.t.Helper()
	testkit.Eventually(p.t, "INFO says "+text, func() bool { return strings.Contains(p.must("INFO replication").Text, text) })
}

func (p *process) refusesRead(code string) {
	p.t.Helper()
	if v, err := ask(p.t, p.dial(p.port), "GET", "key"); err == nil || !strings.HasPrefix(err.Error(), code) {
		p.t.Errorf("GET: %q, %v; want %s", v.Text, err, code)
	}
}

// awaitCopyOf waits until the node streams from m and has its data.
func (p *process) awaitCopyOf(m *process) {
	p.t.Helper()
	written := m.offset() // equal data does not show that a write which changed nothing has arrived
	testkit.Eventually(p.t, "the replica has its master's data", func() bool {
		return p.info("master_link_status") == "up" && p.offset() >= written && p.must("DEBUG DIGEST").Text == m.must("DEBUG DIGEST").Text
	})
	if text := p.must("INFO replication").Text; strings.Contains(text, "holdfast_problem") {
		p.t.Errorf("a problem remains: %s", text)
	}
}

func managedOn(t *testing.T, disk aof.Disk, dir string, flags ...string) *process {
	t.Helper()
	p := beginOn(t, disk, dir, append([]string{"--managed", "yes"}, flags...)...)
	testkit.Eventually(t, "it is loaded", func() bool { return p.fact("g 0 0 0", "loading") == "0" })
	return p
}

// leadAlone makes the node the master of an epoch in which nobody has to confirm writes.
func (p *process) leadAlone(epoch int) {
	p.t.Helper()
	probe := fmt.Sprintf("g 1 %d %[1]d", epoch)
	p.group("", fmt.Sprintf("PROMOTE g %d %s %[1]d 0", epoch, p.sealFor(epoch).RunID))
	testkit.Eventually(p.t, "the master serves", func() bool { return p.fact(probe, "serving") == "1" })
	p.group("", fmt.Sprintf("PROBE %s %s 3600000", probe, p.fact(probe, "nonce")))
}

func (p *process) followIn(epoch int, m *process) {
	p.t.Helper()
	p.group("", fmt.Sprintf("FOLLOW g %d 127.0.0.1 %d", epoch, m.port))
}

// returningMaster returns the master of epoch 2, and that of epoch 1, which has a write of its own and so
// needs a full resync. Its memory has no room for that. key is "old" in its files and "new" at the master.
func returningMaster(t *testing.T, disk aof.Disk, appendOnly string) (m, old *process) {
	t.Helper()
	old, m = managedOn(t, disk, t.TempDir(), "--appendonly", appendOnly), managedOn(t, aof.OS, t.TempDir())
	old.leadAlone(1)
	m.followIn(1, old)
	m.awaitCopyOf(old)
	m.leadAlone(2)
	old.must("SET key old")
	old.must("SAVE")
	if appendOnly == "yes" {
		old.must("WAITAOF 1 0 0")
	}
	m.must("SET key new")
	old.node.Crowd()
	return m, old
}

// keyInFiles returns the value that a node would have if it crashed now.
func (p *process) keyInFiles(appendOnly string) string {
	p.t.Helper()
	restarted := managedOn(p.t, aof.OS, crashed(p.t, p.dir), "--appendonly", appendOnly)
	defer restarted.stop()
	restarted.leadAlone(9)
	return restarted.must("GET key").Text
}

func (p *process) awaitNewBase() {
	p.t.Helper()
	testkit.Eventually(p.t, "the append-only file is rewritten", func() bool { return p.info("aof_rewrites") != "0" && p.info("aof_rewrite_in_progress") == "0" })
}

func withAndWithoutLog(t *testing.T, test func(t *testing.T, appendOnly string)) {
	t.Parallel()
	for _, appendOnly := range []string{"yes", "no"} {
		t.Run("appendonly "+appendOnly, func(t *testing.T) { t.Parallel(); test(t, appendOnly) })
	}
}

// A replica whose data takes most of its memory gets through a full resync.
func TestHalfFullReplicaRejoins(t *testing.T) {
	testkit.Long(t)
	if ranInSubprocess(t) {
		return
	}
	fill := func(p *process, mark string) {
		for i := range 192 {
			p.must(fmt.Sprintf("SETRANGE key%d %d %s", i, mb/2-100, mark))
		}
	}
	m := begin(t, t.TempDir())
	fill(m, "new")
	r := beginWithin(t, 128*mb, t.TempDir())
	fill(r, "old")
	r.must(fmt.Sprint("REPLICAOF 127.0.0.1 ", m.port))
	r.awaitReport("master_link_status:up")
	if got, full := r.must("GETRANGE key191 -3 -1").Text, m.info("sync_full"); got != "new" || full != "1" {
		t.Errorf("the replica has %q after %s full resyncs", got, full)
	}
}

// While a node loads a snapshot from disk, it answers SEAL with that snapshot's position and keeps its old
// files. The load outlives the epoch, and the node continues from it.
func TestLoadFromDiskOutlivesAFailover(t *testing.T) {
	withAndWithoutLog(t, func(t *testing.T, appendOnly string) {
		disk := &spoolDisk{Disk: aof.OS, load: make(chan error)}
		defer close(disk.load)
		m, r := returningMaster(t, disk, appendOnly)
		name, written := r.incarnation(), m.offset()
		r.followIn(2, m)
		r.awaitReport("from disk, 0% of")
		r.refusesRead("LOADING")
		r.group("LOADING", "SEAL g 3") // a released sentinel would choose it
		r.asCurrentSentinel()
		sealed := r.sealFor(3)
		if !sealed.Recovering || sealed.DataEpoch != 2 || sealed.Offset < int64(written) || sealed.Incarnation != name {
			t.Errorf("sealed as %+v", sealed)
		}
		r.group("LOADING", "PROMOTE g 3 "+sealed.RunID+" 3 0")
		if got := r.keyInFiles(appendOnly); got != "old" || len(lostFiles(t, r)) != 1 {
			t.Errorf("its files have %q; lost files: %v", got, lostFiles(t, r))
		}
		m.leadAlone(3)
		m.must("SET later 1")
		r.followIn(3, m)
		disk.load <- nil
		r.awaitCopyOf(m)
		if full := m.info("sync_full"); full != "1" || r.incarnation() != name {
			t.Errorf("%s full resyncs; incarnation %s, was %s", full, r.incarnation(), name)
		}
		if appendOnly == "yes" {
			if r.awaitNewBase(); r.keyInFiles(appendOnly) != "new" {
				t.Error("the append-only file does not have the new data")
			}
		}
	})
}

// After a failed load a node claims nothing, keeps its files even from an empty master, and gets back in.
func TestFailedLoadClaimsNothing(t *testing.T) {
	withAndWithoutLog(t, func(t *testing.T, appendOnly string) {
		disk := &spoolDisk{Disk: aof.OS, load: make(chan error)}
		defer close(disk.load)
		m, r := returningMaster(t, disk, appendOnly)
		name := r.incarnation()
		r.asCurrentSentinel()
		r.followIn(2, m)
		r.awaitReport("from disk")
		r.sealFor(3)
		disk.load <- syscall.EIO
		r.awaitReport("could not load the snapshot")
		if s := r.sealFor(3); s.Unfit == "" || s.Incarnation == name || s.DataEpoch != 0 || s.Offset != 0 {
			t.Errorf("sealed as %+v", s)
		}
		r.refusesRead("MASTERDOWN")
		r.followIn(3, managedOn(t, aof.OS, t.TempDir(), "--managed", "no"))
		testkit.Eventually(t, "it refuses the empty master", func() bool { return r.node.LinkError() != "" })
		r.must("CONFIG SET shutdown-on-sigterm save")
		r.stop()
		if got := r.keyInFiles(appendOnly); got != "old" {
			t.Errorf("its files have %q", got)
		}
		r = managedOn(t, aof.OS, r.dir, "--appendonly", appendOnly)
		m.leadAlone(4)
		r.followIn(4, m)
		r.awaitCopyOf(m)
	})
}

// Without room on disk a node keeps its data until it is no holder and two complete copies exist.
func TestDataIsDroppedOnlyWhenOthersHaveIt(t *testing.T) {
	testkit.Slow(t)
	withAndWithoutLog(t, func(t *testing.T, appendOnly string) {
		disk := &spoolDisk{Disk: aof.OS}
		disk.full.Store(true)
		m, r := returningMaster(t, disk, appendOnly)
		name, other := r.incarnation(), managedOn(t, aof.OS, t.TempDir())
		holders := func(version int, members string) {
			m.group("", fmt.Sprintf("HOLDERS g 2 %d 1 %s", version, members))
		}
		holders(3, name)
		r.followIn(2, m)
		r.awaitReport("no other replica has a complete copy")
		other.followIn(2, m)
		r.awaitReport("still one of the holders")
		if r.info("db0") == "" || r.incarnation() != name {
			t.Fatal("it has given up its data or its incarnation")
		}
		holders(4, other.incarnation())
		if r.awaitCopyOf(m); r.incarnation() == name {
			t.Error("it has kept its incarnation")
		}
		if appendOnly == "yes" {
			if r.awaitNewBase(); r.keyInFiles(appendOnly) != "new" {
				t.Error("the append-only file does not have the new data")
			}
		}
	})
}

func TestOperatorAllowsToDropData(t *testing.T) {
	t.Parallel()
	disk := &spoolDisk{Disk: aof.OS}
	disk.full.Store(true)
	m, r := returningMaster(t, disk, "no")
	if _, err := ask(t, m.data, "HOLDFAST", "DROPDATA"); err == nil {
		t.Error("a master accepts DROPDATA")
	}
	name := r.incarnation()
	r.followIn(2, m)
	r.awaitReport("send it HOLDFAST DROPDATA")
	r.must("HOLDFAST DROPDATA")
	if r.awaitCopyOf(m); r.incarnation() == name {
		t.Error("it has kept its incarnation")
	}
}

// A permission that was not used does not cover the writes that the node later takes as a master.
func TestPermissionToDropEndsWithPromotion(t *testing.T) {
	t.Parallel()
	disk := &spoolDisk{Disk: aof.OS}
	disk.full.Store(true)
	m, r := returningMaster(t, disk, "no")
	r.followIn(2, m)
	r.awaitReport("send it HOLDFAST DROPDATA")
	m.stop()
	r.must("HOLDFAST DROPDATA")
	r.leadAlone(3)
	m = managedOn(t, aof.OS, t.TempDir())
	m.leadAlone(4)
	r.node.Crowd()
	r.followIn(4, m)
	r.awaitReport("The node keeps its data")
}

// The permission outlasts partial resyncs that only lead to the unit that the replica refuses.
func TestStalledReplicaMayDropData(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	disk := &spoolDisk{Disk: aof.OS}
	disk.full.Store(true)
	m := newScriptedMaster(t, emptySnapshot)
	r := beginOn(t, disk, t.TempDir(), "--replicaof", fmt.Sprint("127.0.0.1 ", m.port))
	r.awaitReport("master_link_status:up")
	offset := m.send("SET key 1")
	m.await("the write is acknowledged", func() bool { return m.acked == offset })
	m.locked(func() { m.down, m.next = false, "*1\r\n$x\r\n"; m.conn.Close() })
	r.awaitReport("cannot-rejoin")
	r.node.Crowd()
	r.must("HOLDFAST DROPDATA")
	testkit.Eventually(t, "the old data is gone", func() bool { return !strings.Contains(r.must("INFO keyspace").Text, "db0") })
	r.awaitReport("master_link_status:up")
	if disk.created.Load() == 0 {
		t.Error("a partial resync made it forget what it had learned")
	}
}

// A snapshot that cannot be loaded is found out before the old data is freed, and is not requested again at once.
func TestRefusedSnapshot(t *testing.T) {
	t.Parallel()
	for reason, snapshot := range map[string]string{
		`key "k"`:        "REDIS0020\xfe\x00\x3c\x01k\x01v" + snapshotEnd,
		"wrong checksum": "REDIS0010\xff12345678",
		"database 63":    "REDIS0010\xfe\x3f" + snapshotEnd,
		"unexpected EOF": "REDIS0010\xfe\x00\x00\x01k",
	} {
		t.Run(reason, func(t *testing.T) {
			t.Parallel()
			disk := &spoolDisk{Disk: aof.OS}
			m, r := newScriptedMaster(t, snapshot), beginOn(t, disk, t.TempDir())
			r.must("SET key own")
			r.must(fmt.Sprint("REPLICAOF 127.0.0.1 ", m.port))
			r.awaitReport(reason)
			r.node.Crowd()
			testkit.Eventually(t, "it has tried by way of the disk", func() bool { return disk.created.Load() > 0 && r.info("master_sync_in_progress") == "0" })
			r.awaitReport(reason)
			m.checkBackoff()
			left, _ := filepath.Glob(filepath.Join(r.dir, "temp-*"))
			if got := r.must("GET key").Text; got != "own" || len(left) > 0 {
				t.Errorf("the replica has %q, and the files %v", got, left)
			}
		})
	}
}

// A node that ended cleanly knows its position while it still loads its files.
func TestSealWhileLoadingFiles(t *testing.T) {
	t.Parallel()
	p := managedOn(t, aof.OS, t.TempDir(), "--save", "3600 1")
	p.leadAlone(1)
	p.must("SET key value")
	want := p.sealFor(2)
	p.stop()
	for _, proved := range []bool{true, false} { // the first start uses up the proof
		if _, err := os.Stat(filepath.Join(p.dir, "incarnation")); proved != (err == nil) {
			t.Fatalf("the proof: %v", err)
		}
		p = begin(t, p.dir, "--key-load-delay", "600000000")
		p.awaitReport("loading its files")
		p.asCurrentSentinel()
		if !proved {
			p.group("LOADING", "SEAL g 4")
		} else if got := p.sealFor(3); !got.Recovering || got.Incarnation != want.Incarnation || got.Offset != want.Offset {
			t.Errorf("sealed as %+v, before as %+v", got, want)
		}
		p.stop()
	}
}

// A restarted old master that is more than half full cuts its append-only file, and needs no full resync.
func TestHalfFullOldMasterRewinds(t *testing.T) {
	testkit.Long(t)
	if ranInSubprocess(t) {
		return
	}
	flags := []string{"--managed", "yes", "--appendonly", "yes"}
	old, m := managedOn(t, aof.OS, t.TempDir(), flags...), managedOn(t, aof.OS, t.TempDir())
	old.leadAlone(1)
	m.followIn(1, old)
	m.awaitCopyOf(old)
	for i := range 192 {
		old.must(fmt.Sprintf("SETRANGE key%d %d x", i, mb/2-100))
	}
	old.must("WAIT 1 0")
	m.leadAlone(2)
	old.must("SET only old")
	old.stop()
	old = beginWithin(t, 128*mb, old.dir, flags...)
	testkit.Eventually(t, "it is loaded", func() bool { return old.fact("g 0 0 0", "loading") == "0" })
	whole := old.offset()
	old.must("CONFIG SET key-load-delay 600000000")
	old.followIn(2, m)
	old.awaitReport("loading its files")
	testkit.Eventually(t, "the cut waits in its first read", func() bool { return !strings.Contains(old.must("INFO keyspace").Text, "db0") })
	old.must("CONFIG SET key-load-delay 0")
	// SEAL calls the cut off: the next master may need the end of the file.
	testkit.Eventually(t, "it seals", func() bool { _, err := ask(t, old.ctl, "HOLDFAST", "SEAL", "g", "3"); return err == nil })
	if old.offset() != whole && len(lostFiles(t, old)) == 0 {
		t.Errorf("it is at offset %d, not %d, and has saved nothing", old.offset(), whole)
	}
	m.leadAlone(3)
	old.followIn(3, m)
	old.awaitReport("master_link_status:up")
	if keys, full := old.must("DBSIZE").Int, m.info("sync_full"); keys != 192 || full != "0" || len(lostFiles(t, old)) != 1 {
		t.Errorf("%d keys, %s full resyncs, lost files %v", keys, full, lostFiles(t, old))
	}
}
