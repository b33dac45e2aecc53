package datadir

import (
	"errors"
	"testing"
	"time"
)

func TestAProbeDoesNotTakeANodeThatIsStoringItsFirstPromise(t *testing.T) {
	f, now := new(Founding), time.Now()
	if err := f.Admit(Order{Founding: "first", Epoch: 1, Changes: true}, Promise{}, now); err != nil {
		t.Fatal(err)
	}
	if err := f.Admit(Order{Founding: "second"}, Promise{}, now); err == nil || f.ID() != "first" {
		t.Errorf("the node obeys %q: %v", f.ID(), err)
	}
}

func TestWhichFoundingANodeObeys(t *testing.T) {
	const quiet, talks = Silence, Silence - time.Millisecond
	inGroup := Promise{Group: "g", Epoch: 7}
	for name, c := range map[string]struct {
		knows  string
		silent time.Duration
		Promise
		Order
		takes, refused bool
	}{
		"its own":                               {"old", talks, inGroup, Order{Founding: "old", Changes: true}, false, false},
		"released sentinels name none":          {"old", talks, inGroup, Order{Changes: true}, false, false},
		"no group yet":                          {"", talks, Promise{}, Order{Founding: "new"}, true, false},
		"no founding known, the epoch is":       {"", talks, inGroup, Order{Founding: "new", Epoch: 7}, true, false},
		"no founding known, a later epoch":      {"", talks, inGroup, Order{Founding: "new", Epoch: 8, Changes: true}, true, false},
		"no founding known, nor the epoch":      {"", talks, inGroup, Order{Founding: "new"}, false, true},
		"no founding known, an old epoch":       {"", talks, inGroup, Order{Founding: "new", Epoch: 6}, false, true},
		"another one, while the first asks":     {"old", talks, inGroup, Order{Founding: "new", Epoch: 8, Changes: true}, false, true},
		"another one looks after the silence":   {"old", quiet, inGroup, Order{Founding: "new"}, false, false},
		"another one orders after the silence":  {"old", quiet, inGroup, Order{Founding: "new", Epoch: 8, Changes: true}, true, false},
		"an operator's force":                   {"old", 0, inGroup, Order{Founding: "new", Epoch: 8, Changes: true, Force: true}, true, false},
		"none known, a question in the silence": {"", quiet, inGroup, Order{Founding: "new"}, false, false},
	} {
		t.Run(name, func(t *testing.T) {
			now := time.Now()
			f := &Founding{id: c.knows, heard: now.Add(-c.silent)}
			err := f.Admit(c.Order, c.Promise, now)
			if refused := errors.Is(err, ErrOtherSentinels); refused != c.refused {
				t.Errorf("refused: %v", err)
			}
			if took := f.ID() != c.knows; took != c.takes {
				t.Errorf("obeys %q now", f.id)
			}
			if asked := f.heard.Equal(now); asked != (c.Order.Founding == "" || f.id == c.Order.Founding) {
				t.Errorf("the silence ended: %v", asked)
			}
		})
	}
}
