package bufpool

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestClassesWasteAtMostAnEighth(t *testing.T) {
	for class := range classes - 1 {
		size, next := classSize(class), classSize(class+1)
		if classOf(size) != class || classOf(size-1) != class-1 || next <= size || next > size+size/steps {
			t.Errorf("class %d has %d bytes, the next one %d", class, size, next)
		}
	}
}

func TestTakeReturnsOnlyASuitableBuffer(t *testing.T) {
	const kept = 1_000_000
	for size, want := range map[int]bool{0: false, kept / 3: false, kept * 2 / 3: true, kept: true, kept + 1: false, MaxSize: false, MaxSize + 1: false} {
		p := pool{limit: maxBytes}
		p.put(make([]byte, 1, kept))
		if b := p.take(size, steps); (b != nil) != want || len(b) > 0 || p.take(size, steps) != nil {
			t.Errorf("for %d bytes: got length %d and capacity %d, or the same buffer twice", size, len(b), cap(b))
		}
	}
}

func TestPoolIsBounded(t *testing.T) {
	p := pool{limit: 3 * MinSize}
	for range 5 {
		p.put(make([]byte, MinSize))
	}
	if kept := p.drain(); kept != 3*MinSize || p.take(MinSize, 1) != nil {
		t.Errorf("kept %d bytes, or some after drain", kept)
	}
	p.put(make([]byte, MinSize))
	if p.setLimit(0); p.take(MinSize, 1) != nil {
		t.Error("kept a buffer beyond the new limit")
	}
}

func TestPoolKeepsOnlyWhatIsUsed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := pool{limit: maxBytes}
		for range 4 {
			p.put(make([]byte, MinSize))
		}
		for range 10 {
			time.Sleep(trimPeriod / 3)
			p.put(p.take(MinSize, 1))
		}
		if a, b := p.take(MinSize, 1), p.take(MinSize, 1); a == nil || b != nil {
			t.Error("want exactly the one buffer that was in use")
		}
		p.put(make([]byte, MinSize))
		time.Sleep(3 * trimPeriod)
		if p.take(MinSize, 1) != nil || p.trimming {
			t.Error("an idle pool keeps a buffer or a timer")
		}
	})
}
