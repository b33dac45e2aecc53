package route

import (
	"slices"
	"testing"
	"time"
)

func TestOrderOfNodes(t *testing.T) {
	near, far := Place{roundTrip: 300 * time.Microsecond}, Place{roundTrip: 5 * time.Millisecond}
	local, inZone := Place{Local: true, roundTrip: far.roundTrip}, Place{InZone: true, roundTrip: 2 * near.roundTrip}
	for name, c := range map[string]struct {
		places []Place // the master is last
		want   []int
	}{
		"nothing is known":     {[]Place{{}, {}, {}}, []int{0, 1, 2}},
		"a replica is local":   {[]Place{near, local, near}, []int{1, 0, 2}},
		"the master is local":  {[]Place{near, near, local}, []int{2, 0, 1}},
		"all are local":        {[]Place{local, local, local}, []int{0, 1, 2}},
		"zones":                {[]Place{near, inZone, inZone}, []int{1, 0, 2}},
		"a replica is distant": {[]Place{far, near, near}, []int{1, 2, 0}},
		"all are distant":      {[]Place{far, far, far}, []int{0, 1, 2}},
	} {
		if got := Order(c.places); !slices.Equal(got, c.want) {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}

func TestWhenANodeIsTheLimit(t *testing.T) {
	const ms = time.Millisecond
	prompt := func(n int) []time.Duration { return slices.Repeat([]time.Duration{ms / 5}, n) }
	for name, c := range map[string]struct {
		roundTrip, idle time.Duration
		took            []time.Duration // repeated
		want            bool
	}{
		"prompt":           {ms / 10, 0, prompt(1), false},
		"distant":          {30 * ms, 0, []time.Duration{35 * ms}, false},
		"one slow command": {ms / 10, 0, append(prompt(2000), 500*ms), false},
		"slow, and idle":   {ms / 10, 40 * ms, []time.Duration{5 * ms}, false},
		"saturated":        {ms / 10, 0, []time.Duration{5 * ms}, true},
		"throttled":        {ms / 10, 0, append(prompt(10), 18*ms), true},
	} {
		var l Load
		began := time.Now()
		now := began
		for now.Sub(began) < 2*time.Second {
			for _, took := range c.took {
				now = now.Add(c.idle + took)
				l.Note(took, Place{roundTrip: c.roundTrip}, now)
			}
		}
		if l.IsLimit(now) != c.want || l.IsLimit(now.Add(limitLasts)) {
			t.Errorf("%s: %+v", name, l)
		}
	}
}
