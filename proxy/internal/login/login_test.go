package login

import (
	"math"
	"testing"
)

// The tests run at the proxy's start, and across the moment at which its clock exceeds 32 bits.
var starts = []uint64{10, math.MaxUint32 - 50}

func TestRefusal(t *testing.T) {
	for _, at := range starts {
		var s Status
		if s.RefusedAt() != 0 || !s.MayTry(at) || s.RefusedAfter(at, at+100) != nil {
			t.Errorf("a new status has a refusal: %+v", s)
		}
		s.Refuse([]byte("-WRONGPASS"), at)
		if s.RefusedAfter(at-5, at+100) == nil || s.RefusedAfter(at-1, at) == nil || s.RefusedAfter(at, at+100) != nil {
			t.Errorf("the refusal at %d is found in the wrong periods", at)
		}
		if s.MayTry(at+refusedPause) || !s.MayTry(at+refusedPause+1) {
			t.Errorf("the pause after %d does not end in time", at)
		}
	}
}

func TestUserMayBeDeleted(t *testing.T) {
	for _, c := range []struct {
		cut, open Deletions
		want      bool
	}{
		{Deletions{"a", 0}, Deletions{"a", 1}, true},
		{Deletions{"a", 5}, Deletions{"a", 1}, true}, // CONFIG RESETSTAT came between
		{Deletions{"a", 5}, Deletions{"a", 0}, false},
		{Deletions{"a", 1}, Deletions{"a", 1}, false},
		{Deletions{"a", 0}, Deletions{"b", 1}, false},
		{Deletions{}, Deletions{"", 1}, false},
	} {
		var s Status
		s.Cut(c.cut)
		if s.Lose(true); !s.Doubted() {
			t.Error("a lost connection casts no doubt on its user")
		}
		if got := s.Open(c.open); got != c.want || s.Doubted() || s.Open(c.open) {
			t.Errorf("%+v: %t, and then %+v", c, got, s)
		}
	}
}

func TestComparison(t *testing.T) {
	for _, at := range starts {
		var c Comparison
		check := func(when string, changes uint64, after uint64, due, allows bool) {
			t.Helper()
			if d, a := c.Due(changes, at+after), c.Allows(at+after); d != due || a != allows {
				t.Errorf("%s: due %t, allows %t", when, d, a)
			}
		}
		check("at first", 0, 0, true, false)
		late := c.Ask(at)
		check("just asked", 0, compareRetry-1, false, false)
		check("unanswered", 0, compareRetry, true, false)
		check("unanswered for long", 0, compareTimeout, true, true)
		c.Ask(at + compareTimeout)(false)
		late(true)
		check("different", 0, compareTimeout+compareEvery-1, false, false)
		if !c.Differs() {
			t.Error("an outdated answer hides a difference")
		}
		check("a second later", 0, compareTimeout+compareEvery, true, false)
		c.Ask(at + 2000)(true)
		check("equal", 0, 2001, false, true)
		check("after an ACL change", 1, 2002, true, false)
	}
}
