package aof

import (
	"bytes"
	"hash/crc32"
	"io"
	"math/bits"
)

// diagnose decides whether f, a fault in the batch or unit that begins at start, is a torn end. If so, it returns a
// Fault with ErrTruncated. A power failure may keep any of the sectors of the last write, and any part of the new
// size; the other sectors read as zeros. So the end is torn if all of these hold:
//
//  1. No batch follows.
//  2. Up to the first zeros, the file is merely short. Only the units before them are kept.
//  3. If data follows the zeros, it belongs to the same batch.
//  4. One flipped bit does not explain the fault. The zeros may be part of a value.
func (r *unitReader) diagnose(f *Fault, start int64) *Fault {
	if r.closed || f.Err != ErrTruncated && f.Err != ErrFormat && f.Err != ErrChecksum {
		return f
	}
	t, err := r.readTail(start)
	torn, inBatch := !t.followed, r.batch.open() && r.batch.start == start
	switch {
	case err != nil || !torn:
	case t.zeros == t.end, !inBatch && f.Err == ErrTruncated:
		torn = !t.trailer
	case inBatch:
		if torn = t.end <= r.batch.end+trailerSize; torn && t.end >= r.batch.body+trailerSize {
			var flipped bool
			flipped, err = r.oneBitWrong(t.end - trailerSize)
			torn = !flipped
		}
	case t.zeros < start+maxHeader && (t.trailer || start > 0 && start == r.afterBatch): // the header is lost
	default: // without a batch, only the zeros at the end count
		t.zeros, torn = t.end, !t.trailer
	}
	if err != nil {
		return &Fault{Good: start, At: start, Err: err}
	}
	if torn {
		if short := r.rehearse(start, t.zeros, false); short != nil && (short.Err == ErrTruncated || !isDamage(short)) {
			if short.from = start; r.batch.open() {
				short.from = r.batch.start
			}
			short.tear = r.tearOf(t, start)
			return short
		}
	}
	if f.Err == ErrTruncated {
		f.Err = ErrFormat
	}
	return f
}

// Tear describes a torn end. Damage can look the same, so a node compares it with what it knows about its last run.
type Tear struct {
	Odd     bool // the end of a process does not explain it: it has zeros, or a batch ends within a sector
	Long    bool // it spans several batches, which appendfsync always rules out
	Remains bool // data follows the zeros
}

// TearSink is a Sink that is asked before a torn end is cut off.
type TearSink interface {
	Sink
	// OnTear reports whether the file may be cut. If not, it counts as damaged.
	OnTear(file string, t Tear) bool
}

func (r *unitReader) tearOf(t tail, start int64) Tear {
	const usualBatch = 4096 // stands in for the length in a header that is lost
	size, b := r.file.Size(), r.batch
	own := b.open() && b.start == start
	// Damage zeroes whole sectors, whereas a lost write begins wherever the batch before it ends.
	headless := !b.open() && start == r.afterBatch && (t.zeros > start || start%sector == 0)
	return Tear{
		Odd:     t.zeros < size || own && size%sector != 0,
		Long:    own && t.zeros < b.end+trailerSize && b.end+trailerSize < size || headless && size-t.zeros > usualBatch,
		Remains: t.zeros < t.end,
	}
}

// tail describes a file from some offset on.
type tail struct {
	followed bool  // a later batch begins in it; the other fields are then unset
	end      int64 // file offset after the last byte that is not zero
	zeros    int64 // file offset of the first sector whose part of the tail is all zeros; at most end
	trailer  bool  // a trailer precedes end
}

func (r *unitReader) readTail(start int64) (tail, error) {
	size := r.file.Size()
	t, in := tail{end: start, zeros: size}, r.section(start, size)
	for at := start; at < size; {
		n := int(min(sector-at%sector, size-at))
		ahead, err := in.Peek(n + maxHeader)
		if len(ahead) < n || err != nil && err != io.EOF {
			return t, err
		}
		for i, c := range ahead[:n] {
			if here := at + int64(i); c == '#' && here > start && r.beginsBatch(ahead[i:], here) {
				return tail{followed: true}, nil
			}
		}
		if used := len(bytes.TrimRight(ahead[:n], "\x00")); used > 0 {
			t.end = at + int64(used)
		} else {
			t.zeros = min(t.zeros, at)
		}
		_, _ = in.Discard(n) // cannot fail after Peek
		at += int64(n)
	}
	last, err := io.ReadAll(r.section(max(start, t.end-trailerSize), t.end))
	t.zeros, t.trailer = min(t.zeros, t.end), isTrailer(last)
	return t, err
}

// beginsBatch reports whether b begins with a header for the file offset at, unlike one that is part of a value.
func (r *unitReader) beginsBatch(b []byte, at int64) bool {
	h, ok := parseHeader(b[:bytes.IndexByte(b, '\n')+1])
	return ok && b[1] == headerMark && (h.shift(at) == 0 || h.shift(at) == r.shift)
}

// oneBitWrong reports whether the flip of one bit would give the batch a matching trailer at the file offset end.
func (r *unitReader) oneBitWrong(end int64) (bool, error) {
	sum, trailer, err := r.sumUpTo(end)
	mark, wrong := byte(cutMark), 0
	if end == r.batch.end {
		mark = trailerMark
	}
	for i, c := range appendTrailer(nil, mark, sum) {
		wrong += bits.OnesCount8(c ^ trailer[i])
	}
	if wrong == 1 || !isTrailer(trailer) {
		return wrong == 1, err
	}
	// A CRC is linear: what a flip does to it depends only on the bit's distance from the end.
	difference, effect := uint32(trailerSum(trailer))^uint32(sum), uint32(1)
	for range 8 * (end - r.batch.body) {
		if effect = effect>>1 ^ crc32.Castagnoli*(effect&1); effect == difference {
			return true, err
		}
	}
	return false, err
}
