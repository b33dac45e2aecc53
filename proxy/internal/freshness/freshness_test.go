package freshness

import (
	"testing"
	"time"

	"holdfast/backend/protocol"
)

// Poll intervals of a busy and an idle proxy.
const busyPoll, idlePoll = 250 * time.Millisecond, 10 * time.Second

func TestAnsweredPositions(t *testing.T) {
	a := NewTable()
	position := func(k Bucket) protocol.Position {
		var n Requirement
		n.add(a, k)
		return n.Position
	}
	expect := func(k Bucket, epoch, offset uint64) {
		t.Helper()
		if got := position(k); got != (protocol.Position{Epoch: epoch, Offset: offset}) {
			t.Errorf("bucket %d: %v, want %d %d", k, got, epoch, offset)
		}
	}
	expect(1, 0, 0)
	a.inEpoch(2).raise(1, 10)
	a.inEpoch(2).raise(1, 5)
	expect(1, 2, 10)
	expect(2, 2, 0)
	expect(AnyKey, 2, 10)
	a.inEpoch(2).raise(AnyKey, 7)
	expect(1, 2, 10)
	expect(2, 2, 7)
	a.inEpoch(3).raise(2, 1) // whoever is in epoch 3 has all of epoch 2
	expect(1, 3, 0)
	if a.inEpoch(2) != nil {
		t.Error("a late reply of an old epoch counts")
	}
}

func TestCovers(t *testing.T) {
	at := func(epoch, offset uint64) protocol.Position { return protocol.Position{Epoch: epoch, Offset: offset} }
	for _, x := range []struct {
		known, token protocol.Position
		epoch        uint64
		want         bool
	}{
		{protocol.Position{}, protocol.Position{}, 0, false}, // nothing is known of it
		{at(1, 10), protocol.Position{}, 1, true},            // a session that has seen nothing
		{at(1, 10), at(1, 10), 1, true},                      // exactly there
		{at(1, 9), at(1, 10), 1, false},                      // behind
		{at(2, 1), at(1, 10), 2, true},                       // a newer epoch has all of the older one
		{at(1, 99), at(1, 10), 2, false},                     // it has not followed to the new epoch
		{at(2, 99), at(3, 1), 2, false},                      // the session has seen more than the topology knows
		{at(5, 10), at(5, 10), 0, true},                      // no sentinels
		{at(5, 10), at(5, 11), 0, false},
	} {
		if got := covers(x.known, x.token, x.epoch); got != x.want {
			t.Errorf("covers(%v, %v, %d) = %v", x.known, x.token, x.epoch, got)
		}
	}
}

func TestSlowness(t *testing.T) {
	took := map[rune][2]time.Duration{ // of the replica and of the master, in ms
		'.': {1, 1}, 'l': {40, 1}, 'L': {400, 1}, 'o': {400, 200},
	}
	for answers, want := range map[string]bool{
		"L...l..L...l": false, "oooooooo": false, "lll": true, "LL": true, "L.L.L": true,
		"LLLLLL.....": true, "LLLLLL......": false, "LL......LL......": true, "LL......LL............": false,
	} {
		var s Slowness
		now := time.Now()
		for _, a := range answers {
			now = now.Add(busyPoll)
			s.Observe(took[a][0]*time.Millisecond, took[a][1]*time.Millisecond, now)
		}
		if s.IsSlow != want {
			t.Errorf("after %s: slow is %v", answers, s.IsSlow)
		}
	}
}

func TestFreshness(t *testing.T) {
	for _, x := range []struct {
		period  time.Duration
		reached int64 // of the master's offsets 1 to 10
		want    Health
	}{
		{busyPoll, 10, Healthy}, {busyPoll, 6, Healthy}, {busyPoll, 5, Stale}, {busyPoll, 0, Stale},
		{idlePoll, 10, Healthy}, {idlePoll, 9, Unchecked}, {idlePoll, 8, Stale},
	} {
		var b LagTracker
		for i := range int64(10) {
			b.NoteMaster(Replication{ReplID: "r", Offset: i + 1, At: time.Unix(0, i*int64(x.period))})
		}
		at := b.CompleteAt(Replication{ReplID: "r", LinkUp: true, Offset: x.reached})
		if got := b.Health(at, time.Second); got != x.want {
			t.Errorf("%+v: %v", x, got)
		}
	}
}
