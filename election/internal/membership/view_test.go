package membership

import (
	"strings"
	"testing"

	"holdfast/election/internal/consensus"
)

// The rules of memberchange.go, without a group.
func TestMemberRules(t *testing.T) {
	all := []consensus.Member{{ID: "a", Addr: "h:1"}, {ID: "b", Addr: "h:2"}, {ID: "c", Addr: "h:3"}}
	v := func(heard ...string) *View { return &View{Voters: all, Heard: heard} }
	for name, c := range map[string]struct {
		err  error
		want string
	}{
		"remove a dead one":              {v("a", "b").mayRemove("c"), ""},
		"remove one of two living":       {v("a", "b").mayRemove("b"), "raft cannot reach c"},
		"remove the last one":            {(&View{Voters: all[:1], Heard: []string{"a"}}).mayRemove("a"), "is the only sentinel"},
		"fewer than the quorum":          {(&View{Voters: all, Quorums: map[string]int{"m": 3}}).checkQuorums("a"), "SENTINEL SET m quorum 1"},
		"beside an earlier release":      {(&View{Outdated: []string{"b", "c"}}).checkVersions(), "upgrade and start b, c first"},
		"all report the present release": {v().checkVersions(), ""},
	} {
		if c.want == "" && c.err != nil || c.want != "" && (c.err == nil || !strings.Contains(c.err.Error(), c.want)) {
			t.Errorf("%s: %v", name, c.err)
		}
	}
}
