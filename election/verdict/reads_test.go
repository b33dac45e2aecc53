package verdict

import (
	"strings"
	"testing"

	"holdfast/backend/resp"
)

func TestReads(t *testing.T) {
	for counts, want := range map[string]string{ // "-" is a silent node, and "" one of 0.3.0
		"1,3,0": "4 in the last 10 s (25% at a, 75% at b, 0% at c)",
		"-,3,1": "4 in the last 10 s (75% at b, 25% at c)",
		"0,0,0": "none in the last 10 s",
		"5,,5":  "unknown (only nodes of 0.4.0 or later report them)",
		"-,-,-": "unknown (no node reports them)",
	} {
		var f Facts
		for i, count := range strings.Split(counts, ",") {
			n := Node{Addr: "abc"[i : i+1], Info: resp.Info{recentReads: count}}
			if count == "-" {
				n.Info, n.Err = nil, errNotAsked
			}
			f.Nodes = append(f.Nodes, n)
		}
		if got := Judge(f).Reads; got.Summary != want || len(got.Shares) != strings.Count(want, "%") {
			t.Errorf("%s: %+v, want %q", counts, got, want)
		}
	}
}
