package backend_test

import (
	"fmt"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"holdfast/backend/internal/archive"
	"holdfast/backend/netio/testkit"
	"holdfast/backend/resp"
)

// view returns the way of another machine to the same directory.
func (v *backupDir) view() *backupDir {
	other := &backupDir{t: v.t, dir: v.dir, link: filepath.Join(v.t.TempDir(), "link")}
	other.reconnect()
	return other
}

// backUpNow returns the position of a new snapshot.
func (p *process) backUpNow() string {
	reply := resp.Value{Int: math.MaxInt64}
	testkit.Eventually(p.t, "the snapshot is stored", func() bool {
		reply = p.must(fmt.Sprint("BGSAVE BACKUP ", reply.Int))
		return reply.Kind == '+'
	})
	_, position, _ := strings.Cut(reply.Text, "position ")
	return position
}

func TestIdleNodesCheckTheStore(t *testing.T) {
	v := newBackupDir(t)
	own := v.view()
	m, r := v.pair(v.flags(), own.flags())
	for says, spoil := range map[string]func(){"symbolic links": own.disconnect, "does not see": func() { own.point(t.TempDir()) }} {
		spoil()
		testkit.Eventually(t, "the replica says "+says, func() bool { return strings.Contains(r.info("holdfast_backup_check_error"), says) })
		own.reconnect()
		r.awaitInfo("holdfast_backup_check_error", "")
	}
	v.disconnect()
	m.awaitInfo("holdfast_backup_state", "failing")
	v.reconnect()
	v.expect(m, 0)
}

func TestSuccessorWithAnEmptyStoreCountsAGap(t *testing.T) {
	v := newBackupDir(t)
	own := v.view()
	own.dir = t.TempDir()
	own.reconnect()
	m, r := v.pair(v.flags(), own.flags())
	m.sealFor(2)
	r.leadAlone(2)
	own.expect(r, 1)
}

func TestIdleMasterHealsAHole(t *testing.T) {
	for name, lost := range map[string]struct {
		suffix  string
		fromEnd int
	}{"the snapshot": {".rdb", 1}, "the last segment": {".zst", 1}, "an earlier segment": {".zst", 2}} {
		t.Run(name, func(t *testing.T) {
			v := newBackupDir(t)
			p := begin(t, t.TempDir(), v.flags()...)
			p.awaitBackup()
			for range 2 {
				p.must("INCR n")
				p.awaitBackup()
			}
			names := v.objects(lost.suffix)
			if err := os.Remove(names[len(names)-lost.fromEnd]); err != nil {
				t.Fatal(err)
			}
			p.awaitInfo("holdfast_backup_gaps", "1")
			v.expect(p, 1)
		})
	}
}

func TestSnapshotOnRequest(t *testing.T) {
	v := newBackupDir(t)
	p := begin(t, t.TempDir(), v.flags("--backup-interval", "1h")...)
	p.awaitBackup()
	p.must("SET a 1")
	first, second := p.backUpNow(), p.backUpNow()
	if _, err := v.timeline().Resolve(t.Context(), archive.Target{Position: second}); err != nil || first == second || len(v.objects(".rdb")) != 3 {
		t.Errorf("the positions are %s and %s, and the snapshots %v: %v", first, second, v.objects(".rdb"), err)
	}
}

// A file in the place of the successor's directory fails its uploads, and leaves listings and deletions alone.
func TestStoreThatTakesNothingIsPruned(t *testing.T) {
	v := newBackupDir(t)
	own := v.view()
	m, r := v.pair(v.flags(), own.flags())
	m.backUpNow()
	m.must("SET a 1")
	m.awaitBackup()
	r.awaitCopyOf(m)
	m.stop()
	own.disconnect()
	r.leadAlone(2)
	snapshots, obstacle := v.objects(".rdb"), filepath.Join(v.dir, "b", "g", "2-"+r.info("master_replid"))
	if err := os.WriteFile(obstacle, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	own.reconnect()
	r.must("CONFIG SET backup-retention 1ms")
	testkit.Eventually(t, "only the newest snapshot is left", func() bool { return slices.Equal(v.objects(".rdb"), snapshots[1:]) })
	if err := os.Remove(obstacle); err != nil {
		t.Fatal(err)
	}
	v.expect(r, 0)
}

// Otherwise every listing would download megabytes once the first segments have expired.
func TestSmallSegmentFollowsEachSnapshot(t *testing.T) {
	v := newBackupDir(t)
	p := begin(t, t.TempDir(), v.flags("--backup-interval", "1h")...)
	p.awaitBackup()
	for range 2 {
		before := len(v.objects(".zst"))
		for range 40 {
			p.must("SET k " + strings.Repeat("x", 10<<10))
		}
		p.backUpNow()
		var from, to int
		name := filepath.Base(v.objects(".zst")[before])
		if _, err := fmt.Sscanf(name, "%d-%d", &from, &to); err != nil || to-from > 150<<10 {
			t.Errorf("the segment %s has %d bytes: %v", name, to-from, err)
		}
	}
}
