package history

import (
	"fmt"
	"log/slog"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"holdfast/backend/protocol"
	"holdfast/conf"
	"holdfast/election/internal/group"
)

func TestEventsSurviveFloodsRestartsAndReplays(t *testing.T) {
	dir, log := t.TempDir(), slog.New(slog.DiscardHandler)
	state := func(node string, acks int) *group.State {
		return &group.State{Groups: map[string]*group.Group{"g": {Nodes: map[string]group.Node{node: {}},
			Settings: group.Settings{WriteAcks: 1}, Holders: group.Holders{N: acks}, Degraded: acks == 0}}}
	}
	apply := func(l *Log) {
		l.Committed(start, state("a:1", 1), state("b:1", 0), []group.Event{{Group: "g", Name: "-sentinel", Text: "sentinel id ::1 2 @ g a 1"}})
		l.Committed(start, state("b:1", 0), state("b:1", 1), []group.Event{{Group: "g", Name: "+floating-address", Text: "g ip - #why"}})
	}
	l := Open(dir, log)
	apply(l)
	for i := range 2 * keptOfKind {
		at := start.Add(time.Duration(i+1) * time.Second)
		l.Add("g", Event{At: at, Kind: "node", Subject: "flapping", Text: "down"})
		l.Add("g", Event{At: at, Kind: "proxy", Subject: fmt.Sprint(i), Text: "joined"})
	}
	l.Close()
	want := []string{"[::1]:2 removed", "a:1 removed", "b:1 joined", " lowered to 0 instead of 1", "ip given to no machine (why)", " restored to 1"}
	l = Open(dir, log)
	defer l.Close()
	for range 2 {
		var got []string
		for _, e := range l.Events("g") {
			got = append(got, e.Subject+" "+e.Text)
		}
		if len(got) != len(want)+keptOfSubject+keptOfKind || !slices.Equal(got[:len(want)], want) {
			t.Fatalf("got %d events: %q", len(got), got)
		}
		apply(l)
	}
}

func TestSettingChangedWhileTheSentinelWasDown(t *testing.T) {
	dir := t.TempDir()
	var got []Event
	for i, value := range []string{"1", "2", "2"} {
		l := Open(dir, slog.New(slog.DiscardHandler))
		l.Outlined("g", conf.Node, "a", "a", "") // the node is loading
		l.Outlined("g", conf.Node, "a", "a", conf.Outline{Started: start.AddDate(0, 0, i), Values: map[string]string{"hz": value}}.String())
		got = l.Events("g")
		l.Close()
	}
	if want := []Event{{At: start.AddDate(0, 0, 1).UTC(), Kind: "setting", Subject: "node a", Text: "started with hz set to 2"}}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestUsersChangedByARestart(t *testing.T) {
	dir := t.TempDir()
	var got []string
	for i, users := range []map[string]string{{"a": "1", "b": "1", "c": "1"}, {"a": "1", "b": "2", "d": "1"}, nil, {"a": "1"}} {
		l, at := Open(dir, quiet()), start.AddDate(0, 0, i).UTC()
		l.Journaled("g", protocol.Journal{Led: start, Users: map[string]string{"stale": "1"}}, false)
		l.Journaled("g", protocol.Journal{Led: at, UsersAt: at, Users: users}, true)
		got = nil
		for _, e := range l.Events("g") {
			got = append(got, e.Subject+" "+e.Text)
		}
		l.Close()
	}
	if want := []string{"b changed", "c deleted", "d created"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestLastAliveSurvivesACrashAndAFailedStart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		age := func() time.Duration {
			l := Open(dir, quiet())
			defer l.Close()
			return time.Since(l.LastAlive)
		}
		l := Open(dir, quiet())
		for range 150 {
			time.Sleep(time.Second)
			l.Alive(time.Now())
		}
		running := age()
		l.Close()
		time.Sleep(time.Hour)
		if first, second := age(), age(); running > time.Minute || first != time.Hour || second != time.Hour {
			t.Errorf("the ages are %v, %v and %v", running, first, second)
		}
	})
}

func TestEventThatIsTooOldToKeepIsNoChange(t *testing.T) {
	if all, changed := (Event{At: start}).AddTo([]Event{{At: start.Add(time.Second)}}, 1, 1); changed {
		t.Errorf("changed to %v", all)
	}
}
