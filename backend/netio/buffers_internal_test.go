package netio

import (
	"container/heap"
	"testing"

	"holdfast/backend/netio/bufpool"
)

func TestLongOutputsFindLargeBuffers(t *testing.T) {
	bufpool.Drain()
	l := new(Loop)
	l.returnBuffer(make([]byte, 10, 100<<10))
	if b := l.takeBuffer(10); cap(b) != bufferSize {
		t.Errorf("a short output got %d bytes", cap(b))
	}
	if b := l.takeBuffer(80 << 10); cap(b) != 100<<10 || len(b) != 0 {
		t.Errorf("a long output got %d of %d bytes", len(b), cap(b))
	}
	if b := l.takeBuffer(80 << 10); cap(b) != bufferSize {
		t.Errorf("the second long output got %d bytes, which the first one has", cap(b))
	}
}

func TestBuffersLeaveWithTheirConnections(t *testing.T) {
	l := &Loop{poller: &poller{count: 10}}
	for range freeList {
		l.returnBuffer(make([]byte, 0, bufferSize))
	}
	if len(l.free) != 10 {
		t.Errorf("10 connections have %d buffers", len(l.free))
	}
	l.poller.count = 3
	l.trimFree()
	if len(l.free) != 3 || l.free[:4][3] != nil {
		t.Errorf("3 connections have %d buffers, or the list still refers to another", len(l.free))
	}
}

func TestTimerHeapShrinks(t *testing.T) {
	var all timers
	for range 100 * keptTimers {
		heap.Push(&all, new(Timer))
	}
	for len(all) > 1 {
		heap.Pop(&all)
	}
	if cap(all) > keptTimers {
		t.Errorf("one timer has room for %d", cap(all))
	}
}
