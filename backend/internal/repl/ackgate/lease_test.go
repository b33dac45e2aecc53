package ackgate

import (
	"strings"
	"testing"
	"time"
)

// A lease counts from the issue of its nonce, ends a little early, and is never made shorter
// by one whose nonce is older.
func TestLease(t *testing.T) {
	const second = int64(time.Second)
	var l Lease
	if l.Valid(0) || !l.Over(0) {
		t.Error("a lease that nobody granted")
	}
	if end := EndOf(10*second, 2*time.Second); end != 12*second-int64(100*time.Millisecond) {
		t.Errorf("2 s from 10 s on end at %v", time.Duration(end))
	}
	if end := EndOf(0, 200*time.Millisecond); end != int64(180*time.Millisecond) {
		t.Errorf("200 ms end at %v", time.Duration(end))
	}
	l.Extend(12*second, 11*second, 3*second)
	if !l.Valid(12*second-1) || l.Valid(12*second) || l.Over(4*second-1) || !l.Over(4*second) {
		t.Errorf("%+v, want its end at 12 s, which is 4 s on the other clock", &l)
	}
	if l.Extend(11*second, 11*second, 3*second) || !l.Valid(12*second-1) {
		t.Error("an older lease cut it short")
	}
	l.Extend(Endless, 11*second, 3*second)
	if !l.Valid(Endless-1) || l.Over(Endless-1) || l.Until() != Endless {
		t.Error("without fencing it ends")
	}
	if l.End(); l.Valid(0) {
		t.Error("it outlived its end")
	}
}

func TestNonce(t *testing.T) {
	run, other := strings.Repeat("a", 40), strings.Repeat("b", 40)
	before := Now()
	if at, ok := ParseNonce(NewNonce(run), run); !ok || at < before || at > Now() {
		t.Errorf("issued at %d, %v", at, ok)
	}
	for _, bad := range []string{"", "-", "1", NewNonce(other), "x!-" + run} {
		if _, ok := ParseNonce(bad, run); ok {
			t.Errorf("%q was taken for a nonce", bad)
		}
	}
}
