// Package splice lets replies reference stored values instead of copying them. The reply buffer holds
// only the surrounding bytes, and a List records the data to insert between them.
package splice

import (
	"slices"

	"holdfast/backend/netio/bufpool"
)

// Splice is data that is logically inserted into a buffer at an offset.
type Splice struct {
	At    int
	Data  []byte
	Owner Owner
}

// Owner owns the memory of a Splice's Data, and keeps that data valid and unchanged until Release is
// called.
type Owner interface {
	// Release is called exactly once, when the data was sent, copied or dropped.
	Release()
}

// List holds the splices of one reply buffer, ordered by offset. A splice is data that is sent as part
// of the buffer without being copied into it. The zero List is empty, and has no room for splices
// until Allow sets a byte limit.
type List struct {
	splices []Splice
	bytes   int
	limit   int
}

// Allow sets how many bytes may be spliced until the next Reset.
func (l *List) Allow(bytes int) { l.limit = bytes }

// Room returns how many more bytes may be added.
func (l *List) Room() int { return l.limit - l.bytes }

// Add appends a splice.
func (l *List) Add(s Splice) {
	l.splices = append(l.splices, s)
	l.bytes += len(s.Data)
}

// All returns the splices.
func (l *List) All() []Splice { return l.splices }

// Bytes returns the total size of the spliced data.
func (l *List) Bytes() int { return l.bytes }

// BytesAfter returns the size of the data that is spliced in after the given buffer offset.
func (l *List) BytesAfter(at int) int {
	_, bytes := l.after(at)
	return bytes
}

// Reset empties the list without calling Owner.Release. The caller must have passed the splices on to
// other code that will release them.
func (l *List) Reset() {
	clear(l.splices)
	*l = List{splices: l.splices[:0]}
}

// Shift updates the offsets of the splices after n bytes were inserted into the buffer at the given
// offset.
func (l *List) Shift(at, n int) {
	moved, _ := l.after(at)
	for i := range moved {
		moved[i].At += n
	}
}

// Drop removes the splices located after the given buffer offset, and releases their data.
func (l *List) Drop(at int) {
	dropped, bytes := l.after(at)
	for _, s := range dropped {
		s.Owner.Release()
	}
	clear(dropped)
	l.splices, l.bytes = l.splices[:len(l.splices)-len(dropped)], l.bytes-bytes
}

// Inline copies the splices after an offset into buf, and releases them. Like bufpool.Grow it may
// recycle buf and return another buffer.
func (l *List) Inline(buf []byte, at int) []byte {
	splices, gap := l.after(at)
	end := len(buf)
	buf = bufpool.Grow(buf, gap)[:end+gap]
	for _, s := range slices.Backward(splices) {
		copy(buf[s.At+gap:], buf[s.At:end])
		gap, end = gap-len(s.Data), s.At
		copy(buf[s.At+gap:], s.Data)
	}
	l.Drop(at)
	return buf
}

// after returns the splices after an offset, and their size.
func (l *List) after(at int) (splices []Splice, bytes int) {
	i := len(l.splices)
	for ; i > 0 && l.splices[i-1].At > at; i-- {
		bytes += len(l.splices[i-1].Data)
	}
	return l.splices[i:], bytes
}
