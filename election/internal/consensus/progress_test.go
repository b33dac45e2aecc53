package consensus

import (
	"testing"
	"time"
)

func TestOnlySlowCommitsInARowDelayTheProof(t *testing.T) {
	const fast, slow = time.Millisecond, 2 * time.Second
	for _, tc := range []struct {
		commits []time.Duration
		due     bool
	}{
		{[]time.Duration{fast, fast}, true},
		{[]time.Duration{slow}, true},
		{[]time.Duration{fast, slow}, true},
		{[]time.Duration{slow, fast, slow}, true},
		{[]time.Duration{slow, slow, fast}, true},
		{[]time.Duration{fast, slow, slow}, false},
	} {
		c, now := new(commits), time.Now()
		for _, took := range tc.commits {
			end := c.begin(1, now)
			now = now.Add(took)
			end(true, now)
		}
		if due := c.wantsProof(1, now.Add(5*time.Second)); due != tc.due {
			t.Errorf("5 s after commits that took %v, a proof is due: %t", tc.commits, due)
		}
	}
}

func TestCommitsThatShareAStallCountOnce(t *testing.T) {
	c, began := new(commits), time.Now()
	ended := began.Add(3 * time.Second)
	first, second := c.begin(1, began), c.begin(1, began.Add(time.Millisecond))
	first(true, ended)
	second(true, ended)
	if !c.wantsProof(1, ended.Add(5*time.Second)) {
		t.Error("no proof is due 5 s after the stall")
	}
}
