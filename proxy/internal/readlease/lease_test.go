package readlease

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"holdfast/backend/protocol"
)

// Each story begins with a Lease of epoch 2. Times are in ms, and a grant is for 200 ms.
func TestLease(t *testing.T) {
	const held = "ask, grant 2 10, "
	for name, story := range map[string]string{
		"it needs a grant":                  "invalid, observe 2 5, ask, invalid, grant 2 10, valid 10",
		"it ends a twentieth early":         held + "wait 189, valid 10, wait 1, invalid",
		"it counts from the request":        "ask, wait 189, grant 2 10, valid 10, wait 1, invalid",
		"a renewal extends it":              held + "wait 100, ask, valid 10, grant 2 20, wait 189, valid 20, wait 1, invalid",
		"the position never falls":          held + "observe 2 30, observe 2 20, valid 30, ask, grant 2 25, valid 30",
		"output may overtake the grant":     "ask, observe 2 30, grant 2 10, valid 30",
		"an earlier epoch is ignored":       held + "observe 1 99, valid 10",
		"a later epoch suspends it":         held + "observe 3 1, invalid",
		"grants of other epochs are void":   "ask, grant 1 10, invalid, ask, grant 3 10, invalid",
		"a doubt lasts until a renewal":     held + "doubt, invalid, ask, invalid, grant 2 20, valid 20",
		"a doubt voids a renewal under way": held + "ask, doubt, grant 2 20, invalid, ask, grant 2 30, valid 30",
	} {
		l, now := &Lease{epoch: 2}, time.Now()
		var take func(protocol.ReadLease)
		for i, step := range strings.Split(story, ", ") {
			var verb string
			var a, b uint64
			switch fmt.Sscan(step, &verb, &a, &b); verb {
			case "ask":
				take = l.beginRenewal(now)
			case "grant":
				take(protocol.ReadLease{Head: protocol.Position{Epoch: a, Offset: b}, Length: 200 * time.Millisecond})
			case "observe":
				l.Observe(protocol.Position{Epoch: a, Offset: b})
			case "doubt":
				l.Doubt()
			case "wait":
				now = now.Add(time.Duration(a) * time.Millisecond)
			default:
				if at, valid := l.Position(now); valid != (verb == "valid") || valid && at != (protocol.Position{Epoch: 2, Offset: a}) {
					t.Errorf("%s, step %d: got %v, %v; want %s", name, i+1, at, valid, step)
				}
			}
		}
	}
}

func TestNilLeaseIsNeverValid(t *testing.T) {
	var l *Lease
	l.Observe(protocol.Position{Epoch: 1})
	l.Doubt()
	if _, valid := l.Position(time.Now()); valid {
		t.Error("it is valid")
	}
}
