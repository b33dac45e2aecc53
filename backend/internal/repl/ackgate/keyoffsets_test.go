package ackgate

import "testing"

func TestKeyOffsets(t *testing.T) {
	k := &KeyOffsets{tracks: true}
	a, b := []byte("a"), []byte("b")
	k.Touch(0, a)
	if k.Pending(0) || !k.Touched() {
		t.Error("a unit that has not ended is waited for")
	}
	k.EndUnit(10)
	if k.Of(0, a) != 10 || k.Of(0, b) != 0 || k.Of(1, a) != 0 || k.Latest() != 10 || k.Touched() {
		t.Errorf("after a change of a: %d, %d, in another database %d", k.Of(0, a), k.Of(0, b), k.Of(1, a))
	}
	k.Confirm(5)
	if k.Confirmed() != 5 || !k.Pending(9) || k.Pending(10) {
		t.Errorf("confirmed up to %d", k.Confirmed())
	}
	k.Confirm(1 << 60)
	if k.Confirmed() != 10 || k.Pending(0) || k.Unconfirmed(10) != 0 {
		t.Errorf("what does not exist yet is confirmed: %d", k.Confirmed())
	}
	k.Confirm(0) // the replica left
	if k.Pending(0) {
		t.Error("what was confirmed is waited for again")
	}
	k.Track(false)
	k.Touch(0, b)
	k.EndUnit(20)
	if k.Of(0, a) != 20 {
		t.Errorf("a unit ended at 20 while nothing had to be confirmed: a waits for %d", k.Of(0, a))
	}
	k.Track(true)
	for range len(k.touched) + 1 {
		k.Touch(0, a)
	}
	k.EndUnit(30)
	if k.Of(0, b) != 30 {
		t.Errorf("a unit with too many changes ended at 30: b waits for %d", k.Of(0, b))
	}
	k.Inherit(40, 1)
	if k.Of(3, a) != 40 || !k.Pending(39) {
		t.Errorf("inherited: %d", k.Of(3, a))
	}
	if k.Inherit(50, 0); k.Pending(0) {
		t.Error("what nobody has to confirm is waited for")
	}
}
