package floating

import (
	"testing"
	"time"

	"holdfast/backend/protocol"
)

func TestGrantsOfNewClients(t *testing.T) {
	grant := func(epoch, generation uint64, holder string) protocol.Grant {
		return protocol.Grant{Epoch: epoch, Generation: generation, Holder: holder}
	}
	var gs Grants
	gs.await()
	began, early := time.Now(), gs.At(time.Now())
	if _, known := gs.Resolve(early); known {
		t.Error("a grant is known before the sentinels have named one")
	}
	for _, step := range []struct {
		event      string
		told, want protocol.Grant
		admitted   bool
	}{
		{"the start", grant(1, 1, "a"), grant(1, 1, "a"), true},
		{"a failover", grant(2, 1, "a"), grant(1, 1, "a"), true},
		{"a move", grant(2, 2, "b"), grant(1, 1, "a"), false},
		{"a rollback of the log", grant(2, 1, "a"), grant(2, 1, "a"), false},
		{"the epoch that follows it", grant(3, 1, "a"), grant(3, 1, "a"), true},
		{"two moves that the proxy has missed", grant(3, 3, "a"), grant(3, 3, "a"), true},
	} {
		if gs.note(step.told, step.told.Holder == "a"); gs.At(time.Now()) != step.want {
			t.Errorf("after %s, clients get %v, want %v", step.event, gs.At(time.Now()), step.want)
		}
		if step.admitted {
			gs.NoteAdmission(step.want)
		}
	}
	if got, _ := gs.Resolve(early); got != grant(1, 1, "a") {
		t.Errorf("a client from before the first grant has %v", got)
	}
	if got := gs.At(began); got != ungranted {
		t.Errorf("a client whose handshake has outlasted a move gets %v", got)
	}
	gs.note(grant(4, 3, "a"), true)
	if gs.NoteRefusal(grant(3, 3, "a")); gs.At(time.Now()) != grant(4, 3, "a") || gs.IsAdmitted(grant(4, 3, "a")) {
		t.Errorf("after a refusal, clients get %v, or do not wait for its admission", gs.At(time.Now()))
	}
}
