package backend_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"holdfast/backend/internal/standby/site"
	"holdfast/backend/netio/testkit"
	"holdfast/backend/protocol"
)

// beginCopy does what holdfast follow --replace does, for a source that was promoted at the given point.
func (p *process) beginCopy(old protocol.StreamPoint) {
	r := protocol.SiteRequest{Peer: fedPeer, Replace: true}
	r.From.Promotion = protocol.SitePromotion{Forced: true, Old: old}
	p.node.ChangeSite(func(s *protocol.Site) { *s, _ = site.Follow(protocol.SiteReport{Site: *s}, r, true) })
}

func (p *process) wantKept(text string, files int) string {
	p.t.Helper()
	kept, err := p.node.KeepReplaced(p.t.Context())
	lost, _ := filepath.Glob(filepath.Join(p.dir, "*lost-*"))
	if err != nil || !strings.Contains(kept, text) || len(lost)+len(p.unused()) != files {
		p.t.Fatalf("got %q, %v, %v, %v; want %q and %d files", kept, err, lost, p.unused(), text, files)
	}
	return kept
}

func TestCopyKeepsExactlyTheLostWrites(t *testing.T) {
	t.Parallel()
	all := found(t, 2, 1, smallBacklog...)
	m := all[0]
	m.putSite(protocol.Site{Peer: fedPeer})
	m.feed("other", fromNil).reply("+FULLRESYNC").Close()
	m.must("SELECT 3")
	m.must("INCRBY n 100")
	old := m.streamEnd()
	m.must("INCR n")
	m.must("PUBLISH channel " + strings.Repeat("m", 100))
	m.churn(256) // 17 writes
	restartGroup(t, all, 2)
	m = all[0]
	m.must("INCRBY n 5")
	m.putSite(protocol.Site{Peer: fedPeer, State: protocol.SiteFenced, Promotion: protocol.SitePromotion{Forced: true, Old: old}})
	m.beginCopy(old)
	restartGroup(t, all, 3)
	m = all[0]
	file := filepath.Join(m.dir, "lost-1.aof")
	kept := m.wantKept("19 writes that the source lacks in "+file+" on ", 2)

	m.beginCopy(old)
	m.wantKept(kept, 2)
	settle(t, m, all[1])
	takesOver(t, all[1], 4, m)
	all[1].wantKept("keys, in "+all[1].dir, 2) // the first master's disk may be lost
	all[1].node.ChangeSite(func(s *protocol.Site) { s.Replacing, s.Kept = true, "elsewhere" })
	all[1].wantKept("elsewhere", 2)

	dir := t.TempDir()
	if err := os.Rename(file, filepath.Join(dir, "appendonly.aof")); err != nil {
		t.Fatal(err)
	}
	replayed := begin(t, dir, "--appendonly", "yes").loaded()
	for db, want := range map[int]string{0: "5", 3: "1"} {
		replayed.must(fmt.Sprint("SELECT ", db))
		if got := replayed.must("GET n").Text; got != want {
			t.Errorf("the file adds %q in database %d, want %s", got, db, want)
		}
	}
}

func TestCopyKeepsTheDataUnlessTheLostWritesAreKnown(t *testing.T) {
	t.Parallel()
	type point = protocol.StreamPoint
	for name, spoil := range map[string]func(*process, *point){
		"no promotion":    func(_ *process, old *point) { *old = point{} },
		"another history": func(_ *process, old *point) { old.ID = strings.Repeat("a", 40) },
		"another epoch":   func(_ *process, old *point) { old.Epoch++ },
		"past the end":    func(_ *process, old *point) { old.Offset += mb },
		"trimmed":         func(m *process, _ *point) { m.churn(256) },
		"followed since":  func(m *process, _ *point) { m.putSite(protocol.Site{State: protocol.SiteFollowing}) },
		"copied since": func(m *process, old *point) {
			m.beginCopy(*old)
			m.node.ChangeSite(func(s *protocol.Site) { s.Replacing = true })
			m.putSite(protocol.Site{})
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			m := loneSource(t, "--repl-backlog-size", "16kb")
			m.churn(16)
			old := m.streamEnd()
			spoil(m, &old)
			for range 2 {
				m.beginCopy(old)
				m.wantKept("2 keys, in "+filepath.Join(m.dir, "unused-data-"), 1)
			}
		})
	}
}

func TestCopyKeepsNothingOfAnEmptyGroup(t *testing.T) {
	t.Parallel()
	m := loneSource(t)
	m.beginCopy(protocol.StreamPoint{})
	m.wantKept("", 0)
}

// The group takes writes again while its data is being saved, so that file does not allow the next copy to flush.
func TestCopyKeepsWritesBetweenTwoAttempts(t *testing.T) {
	t.Parallel()
	m := loneSource(t)
	m.must("MSET a 1 b 2 c 3")
	m.must("CONFIG SET rdb-key-save-delay 60000000")
	m.beginCopy(protocol.StreamPoint{})
	first := make(chan error, 1)
	go func() { _, err := m.node.KeepReplaced(t.Context()); first <- err }()
	testkit.Eventually(t, "the save has begun", func() bool { _, err := os.Stat(filepath.Join(m.dir, "temp-unused.rdb")); return err == nil })
	m.putSite(protocol.Site{})
	m.must("SET d 4")
	m.beginCopy(protocol.StreamPoint{})
	m.must("CONFIG SET rdb-key-save-delay 0")
	if <-first == nil {
		t.Fatal("the copy may flush")
	}
	m.wantKept("4 keys", 2)
}
