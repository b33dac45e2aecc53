// Package bufpool recycles the large byte buffers of a process.
//
// A new buffer costs more than the data that passes through it: the runtime clears it, the kernel
// faults its pages in, and the collector runs more often. Unlike a sync.Pool, this pool has a limit in
// bytes, survives collections under load, and empties itself in an idle process.
//
// All functions are safe for concurrent use. Buffers under MinSize bypass the pool and its lock.
package bufpool

import (
	"math/bits"
	"slices"
	"sync"
	"time"
)

// The pool keeps buffers with a capacity from MinSize to MaxSize bytes.
const (
	MinSize = 1 << minShift
	MaxSize = 1 << maxShift
)

const (
	minShift, maxShift = 15, 25

	steps   = 8 // size classes per power of two
	classes = (maxShift-minShift)*steps + 1

	maxBytes   = 64 << 20
	trimPeriod = time.Second
)

var shared = pool{limit: maxBytes}

// Get returns an empty buffer with a capacity of at least size. Its spare capacity holds old data.
func Get(size int) []byte {
	if size < MinSize || size > MaxSize {
		return make([]byte, 0, size)
	}
	if b := shared.take(size, steps/2); b != nil { // accept only a close fit, because a buffer's whole capacity counts as client memory
		return b
	}
	return make([]byte, 0, classSize(classOf(size-1)+1))
}

// Reuse is like Get, for callers that can only guess the size they need. It returns a pooled buffer of
// up to four times that size, or nil; it never allocates.
func Reuse(size int) []byte { return shared.take(size, 2*steps) }

// Put offers b, which need not come from Get, for reuse. The caller must own all of b's array and keep
// no reference to it. A buffer that is never put back is ordinary garbage.
func Put(b []byte) {
	if cap(b) >= MinSize && cap(b) <= MaxSize {
		shared.put(b)
	}
}

// Grow returns b's contents in a buffer with room for n more bytes. If b is too small, Grow copies it
// to a larger buffer and recycles b, so the caller must not use b afterwards.
func Grow(b []byte, n int) []byte {
	if n <= cap(b)-len(b) {
		return b
	}
	return regrow(b, n)
}

func regrow(b []byte, n int) []byte {
	const doubleUpTo = 2 << 20
	grown := append(Get(len(b)+max(n, min(len(b), doubleUpTo), len(b)/4)), b...)
	Put(b)
	return grown
}

// SetLimit bounds the bytes that the pool keeps. The bound never exceeds 64 MiB.
func SetLimit(bytes int64) { shared.setLimit(int(min(bytes, maxBytes))) }

// Drain leaves all pooled buffers to the garbage collector and returns their size in bytes.
func Drain() int { return shared.drain() }

// Idle returns how many bytes the pool keeps.
func Idle() int {
	shared.mu.Lock()
	defer shared.mu.Unlock()
	return shared.bytes
}

// classOf returns the index of the largest size class that does not exceed size. For a size just below
// MinSize it returns -1.
func classOf(size int) int {
	shift := bits.Len(uint(size)) - 1
	return (shift-minShift)*steps + size*steps>>shift - steps
}

func classSize(class int) int { return (MinSize << (class / steps)) / steps * (steps + class%steps) }

type pool struct {
	mu       sync.Mutex
	classes  [classes]stack
	bytes    int
	limit    int
	trimming bool // a timer will call trim
}

// stack holds the pooled buffers of one size class. The most recently returned buffer is reused first,
// because it is the most likely to be in the CPU cache.
type stack struct {
	buffers [][]byte
	unused  int // number of buffers at the bottom of the stack that have not been used since the last trim
}

// take removes and returns a pooled buffer of at least size bytes, or nil if it finds none. nearest is
// the number of size classes to search, starting with the class of size.
func (p *pool) take(size, nearest int) []byte {
	if size < MinSize || size > MaxSize {
		return nil
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	first := classOf(size)
	for class := first; class < min(first+nearest, classes); class++ {
		s := &p.classes[class]
		if top := len(s.buffers) - 1; top >= 0 && cap(s.buffers[top]) >= size {
			b := s.buffers[top]
			s.buffers, s.unused = slices.Delete(s.buffers, top, top+1), min(s.unused, top)
			p.bytes -= cap(b)
			return b
		}
	}
	return nil
}

func (p *pool) put(b []byte) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.bytes+cap(b) > p.limit {
		return
	}
	s := &p.classes[classOf(cap(b))]
	s.buffers = append(s.buffers, b[:0])
	p.bytes += cap(b)
	if !p.trimming {
		p.trimming = true
		time.AfterFunc(trimPeriod, p.trim)
	}
}

// trim drops the buffers that have not been used for a whole trimPeriod, and schedules itself again
// unless the pool is empty.
func (p *pool) trim() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for i := range p.classes {
		s := &p.classes[i]
		for _, b := range s.buffers[:s.unused] {
			p.bytes -= cap(b)
		}
		s.buffers = slices.Delete(s.buffers, 0, s.unused)
		s.unused = len(s.buffers)
	}
	if p.trimming = p.bytes > 0; p.trimming {
		time.AfterFunc(trimPeriod, p.trim)
	}
}

func (p *pool) setLimit(bytes int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.limit = bytes; p.bytes > bytes {
		p.classes, p.bytes = [classes]stack{}, 0
	}
}

func (p *pool) drain() (bytes int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	bytes, p.classes, p.bytes = p.bytes, [classes]stack{}, 0
	return bytes
}
