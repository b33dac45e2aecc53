package group

import (
	"encoding/json"
	"errors"
	"testing"
)

// A state that released sentinels wrote has neither a level nor foundings. Raising the
// level names them, and the state keeps both through a snapshot.
func TestRaise(t *testing.T) {
	s := born(t)
	old := s.s.Groups["m"].clone()
	old.Founding = ""
	s.s.Groups["m"] = old
	next, _, err := s.s.Apply(Encode("", t0, &Raise{Level: 2, Foundings: map[string]string{"m": "f", "gone": "g"}}))
	if err != nil {
		t.Fatal(err)
	}
	b, err := json.Marshal(next)
	if err != nil {
		t.Fatal(err)
	}
	again, err := Unmarshal(b)
	if err != nil || again.Level != 2 || again.Groups["m"].Founding != "f" || len(again.Groups) != 1 || old.Founding != "" {
		t.Errorf("level %d, founding %q, %v", again.Level, again.Groups["m"].Founding, err)
	}
	if _, _, err := next.Apply(Encode("", t0, &Raise{Level: 2})); !errors.Is(err, ErrStale) {
		t.Errorf("raised to the same level: %v", err)
	}
}
