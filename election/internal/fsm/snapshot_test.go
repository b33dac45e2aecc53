package fsm

import (
	"log/slog"
	"reflect"
	"testing"
	"time"

	"holdfast/election/internal/group"
	"holdfast/election/internal/history"
)

func newMachine(t *testing.T) *Machine {
	h := history.Open(t.TempDir(), slog.New(slog.DiscardHandler))
	t.Cleanup(h.Close)
	return New(nil, h)
}

func failOver(m *Machine, epoch uint64) {
	at := time.Unix(int64(epoch), 0).UTC()
	before := &group.Group{Name: "g", ID: "id", Phase: group.Sealing, Epoch: epoch, Opened: group.Master{Addr: "a", Epoch: epoch - 1}}
	sealed, opened := *before, *before
	opened.Phase, opened.Since, sealed.Since = group.Stable, at, at
	m.history.Changed(before, &sealed, nil)
	m.history.Changed(&sealed, &opened, nil)
	m.history.Add("g", history.Event{At: at, Kind: "node", Subject: at.String(), Text: "restarted"})
}

func TestSnapshotCarriesTheHistory(t *testing.T) {
	leader, away := newMachine(t), newMachine(t)
	failOver(away, 2)
	for epoch := range uint64(3) {
		failOver(leader, 2+epoch)
	}
	snapshot, err := leader.Snapshot()
	if err != nil {
		t.Fatal(err)
	}
	want := leader.history.Failovers("g")
	for name, m := range map[string]*Machine{"a new sentinel": newMachine(t), "one that was away": away, "the same after a restart": leader} {
		if err := m.Restore(snapshot); err != nil {
			t.Fatal(err)
		}
		got, count := m.history.Failovers("g"), m.history.Summary("g").Causes[history.Down].N
		if !reflect.DeepEqual(got, want) || count != 3 || len(m.history.Events("g")) != 3 {
			t.Errorf("%s has the failovers %v, counted as %d, and the events %v", name, got, count, m.history.Events("g"))
		}
	}
	if err := away.Restore([]byte("{}")); err != nil || len(away.history.Failovers("g")) != 3 {
		t.Errorf("a snapshot without a history has changed it, or failed with %v", err)
	}
}

func TestSnapshotChangesNoObservation(t *testing.T) {
	leader, other, at := newMachine(t), newMachine(t), time.Unix(1, 0).UTC()
	outage := history.Event{At: at, Until: at, Kind: "writes", Text: "refused"}
	leader.history.Add("g", outage)
	leader.history.Add("g", history.Event{At: at, Kind: "node", Text: "down", Seen: true})
	snapshot, err := leader.Snapshot()
	if err != nil {
		t.Fatal(err)
	}
	outage.Until = at.Add(time.Hour)
	leader.history.Add("g", outage)
	for name, m := range map[string]*Machine{"the same after a restart": leader, "another": other} {
		want := m.history.Events("g")
		if err := m.Restore(snapshot); err != nil || !reflect.DeepEqual(m.history.Events("g"), want) {
			t.Errorf("%s has the events %v, want %v (%v)", name, m.history.Events("g"), want, err)
		}
	}
}
