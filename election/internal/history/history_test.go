package history

import (
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"holdfast/backend/netio/testkit"
	"holdfast/election/internal/group"
)

var start = time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)

// story applies phases of a group one after the other, a second apart.
type story struct {
	l   *Log
	now *group.Group
}

func tell(l *Log, epoch uint64) *story {
	return &story{l, &group.Group{Name: "g", ID: "id", Phase: group.Stable, Epoch: epoch, Since: start, Master: group.Master{Addr: "a", Epoch: epoch}, Opened: group.Master{Addr: "a", Epoch: epoch}}}
}

func (s *story) then(phase group.Phase, change func(g *group.Group), events ...group.Event) *story {
	next := *s.now
	next.Phase, next.Since = phase, s.now.Since.Add(time.Second)
	if change != nil {
		change(&next)
	}
	if phase == group.Stable {
		next.Opened = next.Master
	}
	s.l.Changed(s.now, &next, events)
	s.now = &next
	return s
}

func sealFor(c group.Cause) func(*group.Group) {
	return func(g *group.Group) { g.Epoch, g.Attempt.Cause, g.Reason = g.Epoch+1, c, "" }
}

func choose(addr string) func(*group.Group) {
	return func(g *group.Group) { g.Master = group.Master{Addr: addr, Epoch: g.Epoch} }
}

func quiet() *slog.Logger { return slog.New(slog.DiscardHandler) }

func TestWhatBeganAFailover(t *testing.T) {
	const disk = "the disk of the master a fails (no space left on device); b takes over"
	reason := func(text string) func(*group.Group) { return func(g *group.Group) { g.Reason = text } }
	for name, tc := range map[string]struct {
		before string // reason
		phases func(s *story)
		want   Cause
		took   time.Duration
	}{
		"the master dies": {"", func(s *story) { s.then(group.Sealing, sealFor(group.ForODown)) }, Down, 2 * time.Second},
		"a second attempt": {"", func(s *story) {
			s.then(group.Sealing, sealFor(group.ForODown)).then(group.Sealing, sealFor(group.ForRetry))
		}, Down, 3 * time.Second},
		"SENTINEL FAILOVER":    {"", func(s *story) { s.then(group.Switching, nil).then(group.Sealing, sealFor(group.ForSwitch)) }, Asked, 3 * time.Second},
		"… beside a reason":    {"replica disks are failing: b", func(s *story) { s.then(group.Switching, nil).then(group.Sealing, sealFor(group.ForSwitch)) }, Asked, 3 * time.Second},
		"… of a dead master":   {"", func(s *story) { s.then(group.Sealing, sealFor(group.ForAsked)) }, Asked, 2 * time.Second},
		"the disk fails":       {disk, func(s *story) { s.then(group.Switching, nil).then(group.Sealing, sealFor(group.ForSwitch)) }, Disk, 3 * time.Second},
		"a script":             {"the master a runs a script that does not end; another node takes over", func(s *story) { s.then(group.Sealing, sealFor(group.ForAsked)) }, Script, 2 * time.Second},
		"the role is lost":     {"", func(s *story) { s.then(group.Sealing, sealFor(group.ForRetry)) }, Restart, 2 * time.Second},
		"an outdated raft log": {"", func(s *story) { s.then(group.Sealing, sealFor(group.ForPromise)) }, Promise, 2 * time.Second},
	} {
		l := Open(t.TempDir(), quiet())
		s := tell(l, 3).then(group.Stable, reason(tc.before))
		tc.phases(s)
		s.then(group.Promoting, choose("b"), group.Event{Name: "+possible-loss", Text: "master g a 1 #why"}).then(group.Stable, nil)
		l.Close()
		got := l.Failovers("g")
		if len(got) != 1 || got[0].Cause != tc.want || got[0].Took() != tc.took || got[0].From != "a" || got[0].To != "b" || got[0].Loss != "why" || got[0].Reason == "" {
			t.Errorf("%s: %+v", name, got)
		}
		if sum := l.Summary("g"); sum.Causes[tc.want].N != 1 || sum.Losses.N != 1 {
			t.Errorf("%s: %+v", name, sum)
		}
	}
}

// A sentinel applies entries again when it starts. The history has each failover once, and more in
// its counts than in its list.
func TestHistorySurvivesARestart(t *testing.T) {
	dir := t.TempDir()
	fail := func(l *Log, from uint64, times int) {
		s := tell(l, from)
		for range times {
			s.then(group.Sealing, sealFor(group.ForODown)).then(group.Promoting, choose("b")).then(group.Stable, nil)
		}
		l.Close()
	}
	fail(Open(dir, quiet()), 1, kept+10)
	l := Open(dir, quiet())
	fail(l, kept, 12) // 10 of these are known
	got, sum := l.Failovers("g"), l.Summary("g")
	if len(got) != kept || got[0].Epoch != kept+12 || sum.Causes[Down].N != kept+11 {
		t.Errorf("%d failovers up to epoch %d, %+v", len(got), got[0].Epoch, sum)
	}
	if other := Open(dir, quiet()); len(other.Failovers("other")) != 0 {
		t.Error("another group has a history")
	} else {
		other.Close()
	}
}

func TestFilesThatCannotBeRead(t *testing.T) {
	for content, keeps := range map[string]bool{"": false, "{": false, `{"version":1,"groups":null}`: false, `{"version":2,"groups":[]}`: true, `{"version":2,"failovers":[{}]}`: true} {
		dir := t.TempDir()
		file := filepath.Join(dir, FileName)
		if err := os.WriteFile(file, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
		l := Open(dir, quiet())
		tell(l, 1).then(group.Sealing, sealFor(group.ForODown)).then(group.Promoting, choose("b")).then(group.Stable, nil)
		l.Close()
		if got := l.Failovers("g"); len(got) != 1 {
			t.Errorf("after %q: %+v", content, got)
		}
		raw, err := os.ReadFile(file)
		if kept := string(raw) == content; err != nil || kept != keeps || !kept && !strings.Contains(string(raw), `"epoch":2`) {
			t.Errorf("%q became %q, %v", content, raw, err)
		}
	}
}

// A group that is removed during a failover leaves nothing to a later one of its name.
func TestRemovedGroup(t *testing.T) {
	l := Open(t.TempDir(), quiet())
	defer l.Close()
	tell(l, 1).then(group.Sealing, sealFor(group.ForODown))
	next := tell(l, 1)
	l.Changed(nil, next.now, nil)
	next.then(group.Stable, nil)
	if got := l.Failovers("g"); len(got) != 0 {
		t.Errorf("%+v", got)
	}
}

func TestDamagedHistoryIsDropped(t *testing.T) {
	dir := t.TempDir()
	want := Open(dir, quiet())
	tell(want, 1).then(group.Sealing, sealFor(group.ForODown)).then(group.Promoting, choose("b")).then(group.Stable, nil)
	want.Close()
	testkit.EachDamage(t, want.path, func(damage string) {
		l := Open(dir, quiet())
		defer l.Close()
		if got := l.Failovers("g"); l.foreign || len(got) > 0 && got[0] != want.Failovers("g")[0] {
			t.Errorf("%s: %+v", damage, got)
		}
	})
}
