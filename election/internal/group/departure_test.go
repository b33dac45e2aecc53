package group

import (
	"fmt"
	"testing"
	"time"
)

func TestLeaveIsRememberedUntilJoin(t *testing.T) {
	s := NewState()
	apply := func(name string, c Command) {
		t.Helper()
		var err error
		if s, _, err = s.Apply(Encode(name, time.Now(), c)); err != nil {
			t.Fatal(err)
		}
	}
	expect := func(want string) {
		t.Helper()
		if got := fmt.Sprint(s.Departed, s.Groups["m"].Retired); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
	apply("", &Create{Name: "m", ID: "g", Master: "a:1"})
	apply("m", &See{Nodes: []Node{{Addr: "b:1", ID: "node-b"}, {Addr: "c:1", ID: "node-c"}}})
	machine, separate := Sentinel{ID: "b", Addr: "b:2"}, Sentinel{ID: "s3", Addr: "c:2"}
	for _, one := range []Sentinel{machine, separate} {
		apply("", &Join{one})
		apply("", &Leave{one.ID})
	}
	expect("[b s3] map[b:1:node-b]")
	apply("", &Join{machine})
	expect("[s3] map[]")
	for i := range maxDeparted {
		apply("", &Join{Sentinel{ID: fmt.Sprint(i)}})
		apply("", &Leave{fmt.Sprint(i)})
	}
	if len(s.Departed) != maxDeparted || s.HasDeparted("s3") {
		t.Errorf("%d departures are remembered", len(s.Departed))
	}
}
