package netio

import (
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
