package ackgate

import (
	"bytes"
	"testing"
	"time"
)

func TestRepliesLeaveInOrder(t *testing.T) {
	var p PendingReplies
	if _, n := p.Ready(100, nil); n != 0 || !p.Empty() {
		t.Error("nothing waits, and something leaves")
	}
	p.Add([]byte("one"), 20, 1)
	if got := p.Add([]byte("two"), 10, 2); got != 20 {
		t.Errorf("the second waits for %d, so that it would overtake the first", got)
	}
	p.Add([]byte("three"), 30, 3)
	if _, n := p.Ready(19, nil); n != 0 {
		t.Errorf("%d batches leave before they are confirmed", n)
	}
	out, n := p.Ready(20, nil)
	if string(out) != "onetwo" || n != 2 {
		t.Errorf("%q leaves, of %d batches", out, n)
	}
	var stats WaitStats
	stats.Released(&p, n)
	stats.TimedOut(3, time.Hour)
	if got := stats.Recent(time.Now()); got.Count != stats.Counts().Count+1 || got.Max < time.Hour {
		t.Errorf("the recent waits are %+v", got)
	}
	if w := stats.Waits(); w.Count != 2 || w.Timeouts != 3 {
		t.Errorf("counted %+v", w)
	}
	p.Shift(n)
	if out, offset, replies, _ := p.First(); string(out) != "three" || offset != 30 || replies != 3 || p.Len() != 5 {
		t.Errorf("left: %q at %d, %d replies", out, offset, replies)
	}
	if p.Shift(1); !p.Empty() || p.Len() != 0 {
		t.Error("not empty")
	}
}

// Large replies are held where they were built.
func TestPendingRepliesTakeABuffer(t *testing.T) {
	var p PendingReplies
	large := bytes.Repeat([]byte("x"), 2*keepBuffer)
	p.UseBuffer(large)
	p.Add(large, 1, 1)
	if out, _ := p.Ready(1, nil); &out[0] != &large[0] || len(out) != len(large) {
		t.Error("they were copied")
	}
	if p.Shift(1); p.Cap() != 0 {
		t.Errorf("%d bytes are kept", p.Cap())
	}
}
