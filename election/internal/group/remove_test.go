package group

import (
	"encoding/json"
	"errors"
	"slices"
	"testing"
)

// A group that was removed stays away, whatever the files say, until somebody asks for it.
func TestRemoveAndMonitorAgain(t *testing.T) {
	s := born(t)
	s.said()
	s.do(&Remove{})
	if said := s.said(); s.s.Groups["m"] != nil || !slices.Equal(said, []string{"-monitor master m h 1"}) {
		t.Errorf("said %v, and has %v", said, s.s.Groups["m"])
	}
	b, err := json.Marshal(s.s)
	if err != nil {
		t.Fatal(err)
	}
	state, err := Unmarshal(b)
	if err != nil {
		t.Fatal(err)
	}
	create := func(asked bool) (err error) {
		next, _, err := state.Apply(Encode("m", t0, &Create{Name: "m", ID: "again", Master: "h:2", Asked: asked}))
		state = next
		return err
	}
	if err := create(false); err != nil || state.Groups["m"] != nil {
		t.Errorf("a file brought it back: %v", err)
	}
	if err := create(true); err != nil || state.Groups["m"].Master.Addr != "h:2" || state.Removed["m"] {
		t.Errorf("it was not monitored again: %v", err)
	}
	if err := create(true); !errors.Is(err, ErrDuplicate) {
		t.Errorf("a second one: %v", err)
	}
}
