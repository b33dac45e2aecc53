package freshness

import "testing"

func TestReserve(t *testing.T) {
	kinds := map[rune]Standing{
		'f': {Holder: true, Free: true, Offered: true},
		'l': {Holder: true, Long: true, Offered: true},
		'h': {Holder: true, Free: true},    // hidden
		'p': {Free: true, Offered: true},   // priority 0
		'd': {Holder: true, Offered: true}, // down
	}
	for _, c := range []struct {
		replicas     string
		writeAcks    int
		replicasOnly bool
		want         string // R: reserved
	}{
		{"ff", 1, false, "-R"},
		{"ff", 0, false, "--"},
		{"fl", 1, false, "R-"},
		{"df", 1, false, "-R"},
		{"hf", 1, false, "R-"},
		{"fp", 1, false, "R-"},
		{"ffff", 2, false, "--RR"},
		{"ffld", 2, false, "RR--"},
		{"ff", 1, true, "-R"},
		{"lf", 1, true, "-R"},
		{"df", 1, true, "--"},
		{"f", 1, true, "-"},
	} {
		var replicas []Standing
		for _, kind := range c.replicas {
			replicas = append(replicas, kinds[kind])
		}
		got := ""
		for _, reserved := range Reserve(replicas, c.writeAcks, c.replicasOnly) {
			got += map[bool]string{true: "R", false: "-"}[reserved]
		}
		if got != c.want {
			t.Errorf("%+v: got %s", c, got)
		}
	}
}
