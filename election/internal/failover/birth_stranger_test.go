package failover

import (
	"strings"
	"testing"

	"holdfast/backend/resp"
)

// New sentinels learn the ID while addresses lead to nodes of another group. Their group was
// created with the ID "new", and has taken up "ID" since.
func TestLearningTheIDBesideStrangers(t *testing.T) {
	for name, c := range map[string]struct {
		groups []string // of the nodes that answer
		want   string
	}{
		"a majority decides":                   {[]string{"id", "ours", "ours"}, "belong ours"},
		"the majority obeys other sentinels":   {[]string{"id", "id", "ours"}, "different groups"},
		"a tie does not":                       {[]string{"id", "ours"}, "different groups: a (id id), b (id ours)"},
		"new nodes do not get a stranger's id": {[]string{"", "", ""}, "belong new"},
	} {
		g, a, now := newborn(0)
		for i, id := range c.groups {
			a.answer(g.Addrs()[i], id, "", resp.Error("OTHERSENTINELS"), now)
		}
		if _, err := Planned(g, a, true, now); err == nil {
			t.Errorf("%s: FORCE begins an epoch under the wrong id", name)
		}
		if got := decided(Step(g, a, now)); !strings.Contains(got, c.want) {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestFirstEpochWithoutTheStranger(t *testing.T) {
	g, a, now := newborn(2)
	a.answer("a", "theirs", "", resp.Error("WRONGGROUP"), now)
	a.answer("b", "id", "9:1:ib,ic", nil, now)
	a.answer("c", "id", "9:1:ib,ic", nil, now)
	if got := decided(Step(g, a, now)); got != "holders 1 of [ib ic]" {
		t.Errorf("the sentinels do not continue with their own nodes: %q", got)
	}
}
