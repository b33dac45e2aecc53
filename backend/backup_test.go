package backend_test

import (
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"holdfast/backend"
	"holdfast/backend/internal/archive"
	"holdfast/backend/internal/backup/objectstore"
	"holdfast/backend/netio/testkit"
	"holdfast/backend/resp"
)

// backupDir is a backup in a directory. The nodes reach it through a link, which a test can break.
type backupDir struct {
	t         *testing.T
	dir, link string

	mayUndo bool // a master may have uploaded the end of a stream that its successor lacks
}

func newBackupDir(t *testing.T) *backupDir {
	t.Parallel()
	v := &backupDir{t: t, dir: t.TempDir(), link: filepath.Join(t.TempDir(), "link")}
	v.reconnect()
	return v
}

func (v *backupDir) point(to string) {
	if err := os.Symlink(to, v.link+".new"); err != nil {
		v.t.Fatal(err)
	}
	if err := os.Rename(v.link+".new", v.link); err != nil {
		v.t.Fatal(err)
	}
}

func (v *backupDir) disconnect() { v.point(v.link) } // a loop of links fails every call
func (v *backupDir) reconnect()  { v.point(v.dir) }

// flags returns a node's directives for a backup that uploads at once, followed by more.
func (v *backupDir) flags(more ...string) []string {
	return append([]string{"--backup-url", "file://" + v.link + "/b", "--backup-interval", "10ms"}, more...)
}

func (v *backupDir) objects(suffix string) []string {
	names, _ := filepath.Glob(filepath.Join(v.dir, "b", "*", "*", "0*"+suffix))
	return names
}

// timeline returns the group that was written last.
func (v *backupDir) timeline() archive.Timeline {
	v.t.Helper()
	all, err := archive.Open(v.t.Context(), objectstore.Dir(filepath.Join(v.dir, "b")))
	if err != nil || len(all) == 0 {
		v.t.Fatalf("the backup has %d groups: %v", len(all), err)
	}
	return all[len(all)-1]
}

// latest starts a node with the latest state in the backup.
func (v *backupDir) latest() *process {
	v.t.Helper()
	check := func(err error) {
		if v.t.Helper(); err != nil {
			v.t.Fatal(err, v.objects(""))
		}
	}
	line, dir := v.timeline(), v.t.TempDir()
	point, err := line.Resolve(v.t.Context(), archive.Target{})
	check(err)
	stream, err := line.Read(v.t.Context(), point, io.Discard)
	check(err)
	defer stream.Close()
	file, err := os.Create(filepath.Join(dir, "dump.rdb"))
	check(err)
	_, _, err = backend.Rebuild(v.t.Context(), stream, file)
	check(err)
	check(file.Close())
	p := begin(v.t, dir)
	p.awaitInfo("loading", "0")
	return p
}

// expect waits until the store has all of a master's writes, and checks the data and the number of gaps. Without
// a gap, one snapshot must have been enough.
func (v *backupDir) expect(m *process, gaps int) {
	v.t.Helper()
	m.awaitBackup()
	copied := v.latest()
	defer copied.stop()
	if got, want := copied.must("DEBUG DIGEST").Text, m.must("DEBUG DIGEST").Text; got != want {
		v.t.Errorf("the backup has other data than the master: %v", v.objects(""))
	}
	if got := m.info("holdfast_backup_gaps"); got != strconv.Itoa(gaps) {
		v.t.Errorf("%s gaps are reported, want %d", got, gaps)
	}
	ranges := slices.DeleteFunc(v.timeline().Ranges(), func(r archive.Range) bool { return r.Undone && v.mayUndo })
	if gaps == 0 && (len(ranges) != 1 || len(v.objects(".rdb")) != 1) {
		v.t.Errorf("the backup has the ranges %+v and the objects %v", ranges, v.objects(""))
	}
}

func (p *process) awaitInfo(field, want string) {
	p.t.Helper()
	testkit.Eventually(p.t, field+" is "+want, func() bool { return p.info(field) == want })
}

func (p *process) awaitBackup() {
	p.t.Helper()
	testkit.Eventually(p.t, "the backup has every write", func() bool {
		f := resp.ParseInfo(p.must("INFO persistence").Text)
		return f["holdfast_backup_state"] == "ok" && f["holdfast_backup_age_seconds"] == "0"
	})
}

// churn writes the given number of kilobytes to the stream, and little to the data.
func (p *process) churn(kb int) {
	for range kb / 16 {
		p.must("SET filler " + strings.Repeat("x", 16<<10))
	}
	p.must("INCR fills")
}

func (p *process) backlog() int {
	n, _ := strconv.Atoi(p.info("repl_backlog_histlen"))
	return n
}

// pair returns the master of epoch 1, whose backup has begun, and a replica.
func (v *backupDir) pair(master, replica []string) (m, r *process) {
	common := []string{"--managed", "yes", "--repl-backlog-size", "16kb"}
	m, r = begin(v.t, v.t.TempDir(), slices.Concat(common, master)...), begin(v.t, v.t.TempDir(), slices.Concat(common, replica)...)
	m.awaitInfo("loading", "0")
	r.awaitInfo("loading", "0")
	m.leadAlone(1)
	m.awaitBackup()
	r.followIn(1, m)
	settle(v.t, m, r)
	r.awaitCopyOf(m)
	return m, r
}

func TestBackupHasEveryKindOfWrite(t *testing.T) {
	v := newBackupDir(t)
	p := begin(t, t.TempDir(), v.flags("--repl-backlog-ttl", "1")...)
	p.awaitBackup()
	for _, line := range []string{"SET a 1", "SELECT 3", "PUBLISH c m", "RPUSH l x y", "MULTI", "INCR n", "PUBLISH c m", "INCR n", "EXEC",
		"EVAL redis.call('incr','n') 0", "SET gone 1 PX 1"} {
		p.must(line)
	}
	p.awaitInfo("expired_keys", "1")
	v.expect(p, 0)
}

func TestBackupHasNoMessages(t *testing.T) {
	v := newBackupDir(t)
	m, r := v.pair(v.flags(), v.flags())
	proxy := m.counted("aa", 2)
	publish := func(p *process) {
		p.mustAll("PUBLISH Private Private", "SPUBLISH Private Private", "MULTI", "INCR n", "PUBLISH Private Private", "INCR n", "EXEC",
			"EVAL redis.call('publish',ARGV[1],ARGV[1])redis.call('incr','n') 0 Private", "SET last Visible")
	}
	proxy.ask("PUBLISH", "Private", "Private")
	proxy.ask("EVAL", "redis.call('incr','n') return redis.call('spublish',ARGV[1],ARGV[1])", "0", "Private")
	publish(m)
	v.expect(m, 0)

	v.disconnect() // the replica uploads the next messages
	publish(m)
	r.awaitCopyOf(m)
	r.leadAlone(2)
	m.followIn(2, r)
	v.reconnect()
	v.expect(r, 0)
	if stored := string(v.contents("")); strings.Contains(stored, "Private") || !strings.Contains(stored, "Visible") {
		t.Errorf("the backup has %q", stored)
	}
}

func TestIdleMasterUploadsNothing(t *testing.T) {
	v := newBackupDir(t)
	m, r := v.pair(v.flags("--repl-ping-replica-period", "1"), v.flags())
	m.must("SET a 1")
	m.awaitBackup()
	before := v.objects("")
	m.must("PUBLISH c m")
	from := m.offset()
	testkit.Eventually(t, "a heartbeat is written", func() bool { return m.offset() > from })
	if after := v.objects(""); !slices.Equal(before, after) {
		t.Errorf("the objects were %v, and are %v", before, after)
	}
	if got := r.info("holdfast_backup_state"); got != "standby" {
		t.Errorf("the replica's state is %s", got)
	}
	m.must("SET b 2")
	v.expect(m, 0)
}

func TestBackupWaitsForAcknowledgements(t *testing.T) {
	v := newBackupDir(t)
	p := begin(t, t.TempDir(), v.flags("--write-acks", "1")...)
	r := newMute(t, p)
	testkit.Eventually(t, "the backup begins", func() bool { r.ack(p.offset()); return p.info("holdfast_backup_state") == "ok" })
	r.ack(p.offset())
	testkit.DialRaw(t, p.addr()).Inline("SET unconfirmed 1")
	testkit.Eventually(t, "the write is a second old", func() bool {
		age, _ := strconv.Atoi(p.info("holdfast_backup_age_seconds"))
		return age >= 2
	})
	if keys := v.latest().must("DBSIZE").Int; keys != 0 {
		t.Error("the backup has a write that no replica has acknowledged")
	}
	r.ack(p.offset())
	v.expect(p, 0)
}

func TestSealedMasterUploadsExactlyWhatIsConfirmed(t *testing.T) {
	v := newBackupDir(t)
	m := begin(t, t.TempDir(), v.flags("--managed", "yes", "--backup-interval", "1h")...)
	m.awaitInfo("loading", "0")
	m.group("", fmt.Sprintf("PROMOTE g 1 %s 1 1 mute", m.sealFor(1).RunID))
	r := newMuteAs(t, m, "mute")
	testkit.Eventually(t, "the backup begins", func() bool {
		r.ack(m.offset())
		return m.fact("g 1 1 1", "serving") == "1" && m.info("holdfast_backup_state") == "ok"
	})
	writer := testkit.DialRaw(t, m.addr())
	write := func(line, changes string) {
		writer.Inline(line)
		m.awaitInfo("rdb_changes_since_last_save", changes)
	}
	write("SET confirmed 1", "1")
	r.ack(m.offset())
	writer.Expect("+OK\r\n")
	write("SET unconfirmed 1", "2")
	before := len(v.objects(".zst"))
	m.sealFor(2)
	testkit.Eventually(t, "a segment is uploaded", func() bool { return len(v.objects(".zst")) > before })
	if p := v.latest(); p.must("GET confirmed").Text != "1" || p.must("DBSIZE").Int != 1 {
		t.Error("the backup has", p.must("KEYS *"))
	}
}

// The replica retains far more than repl-backlog-size for the backup, and releases it after the upload.
func TestSuccessorContinuesTheBackup(t *testing.T) {
	v := newBackupDir(t)
	m, r := v.pair(v.flags(), v.flags())
	v.disconnect()
	m.churn(512)
	m.awaitInfo("holdfast_backup_state", "failing")
	r.awaitCopyOf(m)
	m.sealFor(2)
	m.stop()
	r.leadAlone(2)
	r.must("SET after 1")
	r.awaitInfo("holdfast_backup_state", "failing")
	v.reconnect()
	v.expect(r, 0)
	if kept := r.backlog(); kept > 64<<10 {
		t.Errorf("%d bytes are retained after the upload", kept)
	}
}

func TestReplicasLearnOfAnUploadWithoutAWrite(t *testing.T) {
	v := newBackupDir(t)
	m, r := v.pair(v.flags("--backup-interval", "1h"), nil)
	m.churn(512)
	r.awaitCopyOf(m)
	if kept := r.backlog(); kept < 512<<10 {
		t.Fatalf("only %d bytes are retained", kept)
	}
	m.must("CONFIG SET backup-interval 10ms")
	testkit.Eventually(t, "the replica releases the stream", func() bool { return r.backlog() < 64<<10 })
}

func TestFlushIsUploadedEarly(t *testing.T) {
	v := newBackupDir(t)
	p := begin(t, t.TempDir(), v.flags("--backup-interval", "1h")...)
	p.awaitBackup()
	for _, lines := range [][]string{{"SET a 1", "FLUSHALL"}, {"MULTI", "FLUSHDB", "SET b 2", "EXEC"}} {
		for _, line := range lines {
			p.must(line)
		}
		v.expect(p, 0)
	}
}

func TestMasterUploadsItsRemainder(t *testing.T) {
	for name, leave := range map[string]func(m *process){
		"drained": func(m *process) { m.group("", "DRAIN g 1") },
		"sealed":  func(m *process) { m.sealFor(2) },
		"stopped": (*process).stop,
	} {
		t.Run(name, func(t *testing.T) {
			v := newBackupDir(t)
			m, _ := v.pair(v.flags("--backup-interval", "1h"), nil)
			m.must("SET last 1")
			before := len(v.objects(".zst"))
			leave(m)
			testkit.Eventually(t, "a segment is uploaded", func() bool { return len(v.objects(".zst")) > before })
			if v.latest().must("GET last").Text != "1" {
				t.Error("the backup lacks the last write")
			}
		})
	}
}

func TestWritesWithoutTimesAreAGap(t *testing.T) {
	for _, kb := range []int{0, 1024} {
		t.Run(fmt.Sprint(kb, "kb"), func(t *testing.T) {
			v := newBackupDir(t)
			m, r := v.pair(v.flags(), nil)
			r.leadAlone(2)
			m.followIn(2, r)
			m.awaitCopyOf(r)
			r.churn(kb)
			m.awaitCopyOf(r)
			testkit.Eventually(t, "nothing is retained for a backup that nobody makes", func() bool { return max(m.backlog(), r.backlog()) <= 64<<10 })
			m.leadAlone(3)
			v.expect(m, 1)
		})
	}
}

func TestBackupContinuesAfterARestart(t *testing.T) {
	testkit.Long(t)
	for _, files := range [][]string{{"--save", "3600 1"}, {"--appendonly", "yes"}} {
		for _, managed := range []string{"yes", "no"} {
			t.Run(files[0][2:]+", managed "+managed, func(t *testing.T) {
				v, dir := newBackupDir(t), t.TempDir()
				for epoch, lines := range [][]string{{"SET a 1"}, {}, {}, {"SELECT 2", "SET b 2"}, {"SET c 3"}} {
					p := begin(t, dir, v.flags(files[0], files[1], "--managed", managed, "--backup-interval", "1h")...)
					if p.awaitInfo("loading", "0"); managed == "yes" {
						p.leadAlone(epoch + 1)
					}
					if v.expect(p, 0); len(lines) == 0 {
						p.must("PUBLISH c m")
					}
					for _, line := range lines {
						p.must(line)
					}
					p.stop()
				}
			})
		}
	}
}

func TestRestartWithoutBackupIsAGap(t *testing.T) {
	for _, files := range [][]string{{"--save", "3600 1"}, {"--appendonly", "yes"}} {
		t.Run(files[0][2:], func(t *testing.T) {
			v, dir := newBackupDir(t), t.TempDir()
			for _, flags := range [][]string{v.flags(files...), files} {
				p := begin(t, dir, flags...)
				p.awaitInfo("loading", "0")
				p.must("INCR n")
				p.stop()
			}
			v.expect(begin(t, dir, v.flags(files...)...), 1)
		})
	}
}

func TestChangeOutsideTheStreamBeginsANewChain(t *testing.T) {
	for _, line := range []string{"DEBUG RELOAD NOSAVE", "DEBUG POPULATE 10", "DEBUG LOADAOF", "DEBUG CHANGE-REPL-ID"} {
		t.Run(line, func(t *testing.T) {
			v := newBackupDir(t)
			p := begin(t, t.TempDir(), v.flags("--appendonly", "yes")...)
			p.awaitBackup()
			p.must("SAVE")
			p.must("INCR n")
			p.awaitBackup()
			p.must(line)
			p.must("INCR n")
			v.expect(p, 1)
		})
	}
}

func TestPromotedReplicaWithOwnWritesBeginsANewChain(t *testing.T) {
	v := newBackupDir(t)
	m := begin(t, t.TempDir(), v.flags()...)
	m.awaitBackup()
	r := begin(t, t.TempDir(), v.flags("--replicaof", "127.0.0.1 "+strconv.Itoa(m.port), "--replica-read-only", "no")...)
	r.awaitInfo("master_link_status", "up")
	r.must("SET own 1")
	m.stop()
	r.must("REPLICAOF NO ONE")
	v.expect(r, 1)
}

func TestNodeWithoutGroupBridgesAnOutage(t *testing.T) {
	v, dir := newBackupDir(t), t.TempDir()
	flags := v.flags("--repl-backlog-size", "16kb", "--appendonly", "yes", "--shutdown-timeout", "0")
	p := begin(t, dir, flags...)
	p.awaitBackup()
	v.disconnect()
	p.churn(512)
	p.stop()
	v.reconnect()
	v.expect(begin(t, dir, flags...), 0)
}

func TestLongOutageIsOneGap(t *testing.T) {
	v := newBackupDir(t)
	p := begin(t, t.TempDir(), v.flags("--repl-backlog-size", "16kb", "--repl-backlog-max-size", "256kb")...)
	p.awaitBackup()
	v.disconnect()
	p.must("SET refused 1")
	p.awaitInfo("holdfast_backup_state", "failing") // the master knows of the outage, so it begins no snapshot during it
	p.churn(1024)
	p.awaitInfo("holdfast_backup_gaps", "1")
	p.churn(1024)
	p.awaitInfo("holdfast_backup_state", "failing")
	if kept := p.backlog(); kept > 300<<10 || p.info("holdfast_backup_error") == "" || p.info("holdfast_backup_age_seconds") == "0" {
		t.Errorf("%d bytes are retained: %s", kept, p.must("INFO persistence").Text)
	}
	v.reconnect()
	v.expect(p, 1)
}

// A burst can overflow the backlog before the master knows of an outage, so a snapshot begins. If the backlog
// overflows again, that is a second gap only if the store still gets this snapshot.
func TestEachGapEndsWithOneSnapshot(t *testing.T) {
	v := newBackupDir(t)
	p := begin(t, t.TempDir(), v.flags("--repl-backlog-size", "16kb", "--repl-backlog-max-size", "256kb")...)
	p.awaitBackup()
	p.must("CONFIG SET rdb-key-save-delay 2000000000")
	v.disconnect()
	p.must("SET filler " + strings.Repeat("x", 1<<20))
	p.awaitInfo("holdfast_backup_gaps", "1")
	p.awaitInfo("holdfast_backup_state", "failing")
	p.churn(1024)
	v.reconnect()
	p.awaitInfo("holdfast_backup_state", "starting")
	p.must("CONFIG SET rdb-key-save-delay 0")
	p.awaitBackup()
	v.expect(p, len(v.objects(".rdb"))-1)
}

func TestEmptiedStoreIsFilledAgain(t *testing.T) {
	v := newBackupDir(t)
	p := begin(t, t.TempDir(), v.flags()...)
	p.must("SET a 1")
	p.awaitBackup()
	v.point(t.TempDir())
	v.dir, _ = os.Readlink(v.link)
	testkit.Eventually(t, "the master notices", func() bool { p.must("INCR n"); return p.info("holdfast_backup_gaps") == "1" })
	v.expect(p, 1)
}

func TestFullResyncOvertakesTheBackupsSnapshot(t *testing.T) {
	v := newBackupDir(t)
	m := begin(t, t.TempDir(), v.flags("--repl-diskless-sync-delay", "0")...)
	m.must("MSET a 1 b 2")
	m.awaitBackup()
	before := len(v.objects(".zst"))
	m.must("CONFIG SET rdb-key-save-delay 2000000000 backup-snapshot-interval 1ms")
	testkit.Eventually(t, "a snapshot begins", func() bool { return len(v.objects(".zst")) > before })
	r := testkit.DialRaw(t, m.addr())
	r.Inline("PSYNC ? -1")
	r.Through("+FULLRESYNC")
	m.must("CONFIG SET rdb-key-save-delay 0 backup-snapshot-interval 1h")
}

func TestSnapshotsAreRepeatedAndPruned(t *testing.T) {
	v := newBackupDir(t)
	p := begin(t, t.TempDir(), v.flags("--backup-snapshot-interval", "300ms", "--backup-retention", "300ms")...)
	p.must("SET a 1")
	p.awaitBackup()
	first := v.objects(".rdb")[0]
	testkit.Eventually(t, "the first snapshot is deleted", func() bool { return !slices.Contains(v.objects(".rdb"), first) })
	p.stop()
	if v.latest().must("GET a").Text != "1" {
		t.Error("the backup lacks the write")
	}
	if left, _ := filepath.Glob(filepath.Join(p.dir, "temp-*")); len(left) > 0 {
		t.Errorf("%v is left", left)
	}
}

// A goroutine begins each term of the backup. The transaction keeps it out, so the flush falls between two terms.
// A restore trusts both fields: it would otherwise take an older flush for the last one.
func TestWritesBetweenTermsAreReported(t *testing.T) {
	for _, endTerm := range []string{"DEBUG CHANGE-REPL-ID", "DEBUG POPULATE 1"} {
		t.Run(endTerm, func(t *testing.T) {
			v := newBackupDir(t)
			p := begin(t, t.TempDir(), v.flags()...)
			p.awaitBackup()
			v.disconnect()
			defer v.reconnect()
			p.must("SET unstored 1") // the transaction's own writes reach the stream only after its INFO
			for _, line := range []string{"MULTI", endTerm, "FLUSHALL", "INFO persistence"} {
				p.must(line)
			}
			wantPendingFlush(t, p.must("EXEC").Elems[2].Text)
			p.awaitInfo("holdfast_backup_state", "failing")
			wantPendingFlush(t, p.must("INFO persistence").Text)
		})
	}
}

func TestSuccessorReportsAnInheritedFlush(t *testing.T) {
	v := newBackupDir(t)
	m, r := v.pair(v.flags(), v.flags())
	v.disconnect()
	m.must("FLUSHALL")
	r.awaitCopyOf(m)
	m.sealFor(2)
	r.leadAlone(2)
	r.awaitInfo("holdfast_backup_state", "failing")
	wantPendingFlush(t, r.must("INFO persistence").Text)
	if got := r.info("holdfast_backup_last_snapshot_time"); got != "0" {
		t.Errorf("the successor has not listed the store, but reports a snapshot of %s", got)
	}
	v.reconnect()
	r.awaitInfo("holdfast_backup_flush_pending", "0")
}

func wantPendingFlush(t *testing.T, info string) {
	t.Helper()
	f := resp.ParseInfo(info)
	if age, pending := f["holdfast_backup_age_seconds"], f["holdfast_backup_flush_pending"]; age == "0" || pending != "1" {
		t.Errorf("the store lacks a flush, but the age is %s and flush_pending is %s", age, pending)
	}
}

func TestSilentStoreHoldsUpNothing(t *testing.T) {
	t.Parallel()
	silent, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer silent.Close()
	keys := filepath.Join(t.TempDir(), "keys")
	if err := os.WriteFile(keys, []byte("[default]\naws_access_key_id = a\naws_secret_access_key = b\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	p := begin(t, t.TempDir(), "--managed", "yes", "--shutdown-timeout", "1", "--backup-credentials", keys,
		"--backup-url", "s3://bucket/p?endpoint=http://"+silent.Addr().String())
	p.awaitInfo("loading", "0")
	p.leadAlone(1)
	conn, err := silent.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	p.leadAlone(2)
	p.must("SET a 1")
	if p.info("holdfast_backup_state") == "ok" || p.info("holdfast_backup_age_seconds") == "0" || p.info("holdfast_backup_bytes") != "0" {
		t.Error(p.must("INFO persistence").Text)
	}
	p.stop()
}
