package election

import (
	"strings"
	"testing"
	"time"
)

func TestMuchNearerSentinel(t *testing.T) {
	type links map[string]int // round trips in milliseconds, by both ends; "a" leads, and "x" sends no distances
	for name, c := range map[string]struct {
		voters, candidates string
		links              links
		want               string
	}{
		"fast network":          {"abc", "bc", links{"ab": 0, "ac": 0, "bc": 0}, ""},
		"all far apart":         {"abc", "bc", links{"ab": 200, "ac": 210, "bc": 195}, ""},
		"distant leader":        {"abc", "bc", links{"ab": 530, "ac": 530, "bc": 0}, "b"},
		"only one may lead":     {"abc", "c", links{"ab": 530, "ac": 530, "bc": 0}, "c"},
		"distant follower":      {"abc", "bc", links{"ab": 0, "ac": 530, "bc": 530}, ""},
		"small gain":            {"abc", "bc", links{"ab": 90, "ac": 90, "bc": 0}, ""},
		"less than half":        {"abc", "bc", links{"ab": 500, "ac": 500, "bc": 300}, ""},
		"one is down":           {"abc", "b", links{"ab": 530}, ""},
		"followers are cut":     {"abc", "bc", links{"ab": 530, "ac": 530}, ""},
		"no reports":            {"abc", "bc", links{"bc": 0}, ""},
		"alone":                 {"a", "", nil, ""},
		"neighbor has no vote":  {"abc", "bc", links{"ab": 530, "ac": 530, "bc": 530, "bd": 0}, ""},
		"one does not report":   {"abdex", "bde", links{"ab": 0, "ad": 200, "ae": 200, "bd": 200, "be": 200, "de": 0, "bx": 0}, ""},
		"two of five are close": {"abcde", "bcde", links{"ab": 300, "ac": 300, "ad": 300, "ae": 300, "bc": 0, "bd": 300}, ""},
		"leader's site of two":  {"abcde", "bcde", links{"ab": 0, "ac": 300, "ad": 300, "ae": 300, "cd": 40, "ce": 20, "de": 10}, "e"},
	} {
		d := distances{"a": {}, "b": {}, "c": {}, "d": {}, "e": {}}
		for ends, ms := range c.links {
			trip := time.Duration(ms) * time.Millisecond
			d[ends[:1]][ends[1:]] = trip
			if back := d[ends[1:]]; back != nil {
				back[ends[:1]] = trip
			}
		}
		if got := d.muchNearer("a", strings.Split(c.candidates, ""), strings.Split(c.voters, "")); got != c.want {
			t.Errorf("%s: the successor is %q, want %q", name, got, c.want)
		}
	}
}
