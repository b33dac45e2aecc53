package datadir

import (
	"testing"
	"time"
)

func TestSoleSentinelKeepsItsNode(t *testing.T) {
	var s SoleSentinel
	now := time.Now()
	expect := func(when, conn string, sentinels int, admitted bool) {
		t.Helper()
		if err := s.Admit(conn, sentinels, now); (err == nil) != admitted {
			t.Errorf("%s: got %v", when, err)
		}
	}
	expect("first connection", "a", 1, true)
	expect("second connection", "b", 1, false)
	s.Closed("b")
	expect("after the end of a refused one", "c", 1, false)
	s.Closed("a")
	expect("after the end of the first", "c", 1, true)
	now = now.Add(soleSilence)
	expect("after silence", "d", 1, true)
	expect("after the group has grown", "e", 2, true)
}
