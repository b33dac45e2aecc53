package engine

import (
	"math"
	"testing"
	"time"
)

func TestOldTimesStayOld(t *testing.T) {
	for _, age := range []time.Duration{1 << 31 * time.Millisecond, 1 << 32 * time.Millisecond, 3653 * 24 * time.Hour} {
		eng := &Engine{clock: newClock()}
		eng.clock.start = eng.clock.start.Add(-time.Second)
		denial, beforeStart := eng.denial(), eng.clock.now()-uint64(age.Milliseconds())
		eng.clock.start = eng.clock.start.Add(-age)
		if since := eng.clock.since(denial.askedAt); since < age || denial.isFresh(eng) {
			t.Errorf("after %v, a cached permission is fresh, or %v old", age, since)
		}
		if since := eng.clock.since(beforeStart); since/age != 2 {
			t.Errorf("a time from a handover is %v old, want %v", since, 2*age)
		}
	}
}

func TestTicketsKeepTheirOrderAcrossTheWrap(t *testing.T) {
	const requests = 3 * minPlaces
	ring := replyRing{head: math.MaxUint32 - 2, tail: math.MaxUint32 - 2}
	for i := range int16(requests) {
		_, p := ring.add()
		p.slot = i
	}
	for i := range requests {
		q := refusedRequest{entry: entry{ticket: ring.head}}
		if int(ring.at(ring.head).slot) != i || ring.len() != requests-i || !q.precedes(ring.tail) || q.precedes(ring.head-1) {
			t.Fatalf("request %d with ticket %d is out of order", i, ring.head)
		}
		ring.pop()
	}
}
