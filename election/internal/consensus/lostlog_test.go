package consensus

import (
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"holdfast/backend/netio/testkit"
)

func TestHearing(t *testing.T) {
	var h hearing
	for _, c := range []struct {
		second      int64
		term, index uint64
		want        bool
	}{
		{0, 1, 1, true},
		{0, 2, 22, false}, {1, 2, 25, false}, {4, 2, 22, false}, {4, 1, 30, false}, {4, 1, 1, false}, {5, 2, 25, true},
		{44, 2, 22, false}, {46, 2, 22, false}, {50, 2, 22, true}, // the best candidate is gone
		{51, 1, 1, false}, {90, 2, 22, true}, {91, 1, 1, false}, {92, 1, 1, true}, // it keeps asking, and never wins
		{93, 2, 25, true}, {94, 2, 22, false}, {130, 2, 25, true}, {135, 2, 22, true}, // a better one returns
	} {
		if h.supports(c.term, c.index, time.Unix(c.second, 0), time.Second) != c.want {
			t.Errorf("wrong answer to %+v", c)
		}
	}
}

// loseLeadersLog leaves a committed entry on only one member, which is cut off from the one that lacks it.
func loseLeadersLog(t *testing.T, fail func(error)) (c *trio, emptied, complete, behind string) {
	c = emptyTrio(t)
	for _, m := range c.members {
		c.open(m.ID, func(cfg *Config) { cfg.Fail = fail })
	}
	emptied = c.leader().ID()
	others := slices.DeleteFunc([]string{"s1", "s2", "s3"}, func(id string) bool { return id == emptied })
	complete, behind = others[0], others[1]
	c.commitOn(behind, "shared")
	c.stop(behind)
	c.commitOn(complete, "rare")
	c.stop(emptied)
	c.network.Cut(complete+":1", behind+":1")
	c.start(behind)
	c.dirs[emptied] = t.TempDir()
	return c, emptied, complete, behind
}

// commitOn returns the entries of a member once it has applied a new one.
func (c *trio) commitOn(id, entry string) (all []string) {
	testkit.Eventually(c.t, "the entry is committed", func() bool { return propose(c.leader(), entry) == nil })
	testkit.Eventually(c.t, id+" has applied it", func() bool { all, _ = c.lists[id].get(); return slices.Contains(all, entry) })
	return all
}

func TestEmptiedMemberElectsTheCompleteLog(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	c, emptied, complete, behind := loseLeadersLog(t, func(err error) { t.Error(err) })
	c.network.Cut(complete+":1", emptied+":1")
	c.start(emptied)
	testkit.Eventually(t, "the worse candidate has asked first", func() bool { return !c.nodes[behind].Heard(emptied).IsZero() })
	c.network.Heal(complete+":1", emptied+":1")
	if got := c.commitOn(emptied, "later"); !slices.Contains(got, "rare") {
		t.Errorf("a committed entry is lost: %q", got)
	}
}

func TestMemberWithReplacedEntriesStartsAgain(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	var failed atomic.Bool
	c, emptied, complete, behind := loseLeadersLog(t, func(error) { failed.Store(true) })
	c.network.Cut(complete+":1", emptied+":1")
	c.start(emptied)
	c.commitOn(emptied, "other")
	c.network.Heal(complete+":1", emptied+":1")
	c.network.Heal(complete+":1", behind+":1")
	testkit.Eventually(t, "the member notices", failed.Load)
	c.stop(complete)
	c.open(complete, func(cfg *Config) { cfg.Fail = func(err error) { t.Error(err) } })
	if got := c.commitOn(complete, "later"); !slices.Equal(slices.Compact(got), []string{"shared", "other", "later"}) {
		t.Errorf("it has applied %q", got)
	}
}
