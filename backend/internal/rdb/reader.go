package rdb

import (
	"bufio"
	"encoding/binary"
	"fmt"
	"io"
	"math"
	"runtime"
	"slices"
	"strconv"

	"holdfast/backend/resp"
)

// maxText is the longest string of a snapshot in bytes.
const maxText = resp.MaxStored

// step is the number of bytes by which a buffer grows at a time while a string is read. Memory is thus
// allocated only as data arrives, and a forged length cannot exhaust it.
const step = 1 << 20

// faultAt is the prefix of snapshot format errors, as in Redis (rdb.c, rdbReportError).
const faultAt = "Internal error in RDB reading offset %d"

// reader decodes a snapshot. All of its errors name the offset.
type reader struct {
	in  *bufio.Reader
	at  int64
	end int64 // size of a DUMP payload in bytes; 0 for a snapshot
	sum uint64
	buf []byte // holds the string that was read last

	plain []byte // holds the string that was decompressed last

	watch  Watch
	untold int64 // bytes allocated but not yet reported to watch.Take
	denied error // the error from a refused memory request, or nil

	tape *tape // records the raw bytes of a value in case it proves corrupt; nil if not needed
}

// copiesOfText is the estimated number of copies of a string in memory while it is loaded: one in the
// read buffer, one in the smaller buffer that it has outgrown, and one in the store. For a short
// string the same factor covers the per-element overhead.
const copiesOfText = 3

// take accounts for the memory needed to read a string of the given size. Every few MiB it checks with
// the Watch.Take hook that the memory is available.
func (r *reader) take(bytes int64) error {
	const often = 4 << 20
	if r.untold += copiesOfText * bytes; r.untold < often {
		return nil
	}
	bytes, r.untold = r.untold, 0
	return r.ask(bytes)
}

// ask calls the Watch.Take hook to check that the given amount of memory is available. If it is not,
// ask frees r.tape, provided that it is large, and tries again. r.tape is a raw copy of the value
// being read, and is needed only if that value turns out to be corrupt.
func (r *reader) ask(bytes int64) error {
	if r.watch.Take == nil {
		return nil
	}
	if r.denied = r.watch.Take(bytes); r.denied != nil && r.tape != nil && r.tape.size > step {
		r.tape.discard()
		r.denied = r.watch.Take(bytes)
	}
	return r.denied
}

func newReader(r io.Reader, ahead int) *reader {
	return &reader{in: bufio.NewReaderSize(r, ahead)}
}

func (r *reader) failf(format string, args ...any) error {
	return formatError{fmt.Errorf(faultAt+": %s", r.at, fmt.Sprintf(format, args...))}
}

func (r *reader) cut(err error) error {
	if err == io.EOF {
		err = io.ErrUnexpectedEOF
	}
	return fmt.Errorf(faultAt+": %w", r.at, err)
}

func (r *reader) byte() (byte, error) {
	b, err := r.in.ReadByte()
	if err != nil {
		return 0, r.cut(err)
	}
	r.at++
	r.sum = r.sum>>8 ^ crcTables[0][byte(r.sum)^b]
	if r.tape != nil {
		r.tape.record(b)
	}
	return b, nil
}

// full reads n bytes into the reader's own buffer, valid until the next read.
func (r *reader) full(n int) ([]byte, error) {
	r.buf = r.buf[:0]
	for n > 0 {
		from, more := len(r.buf), min(n, step)
		if cap(r.buf) < from+more {
			r.buf = appendInSteps(make([]byte, 0, from+min(n, max(from, step))), r.buf)
		}
		r.buf = r.buf[:from+more]
		got, err := io.ReadFull(r.in, r.buf[from:])
		r.at += int64(got)
		if err != nil {
			return nil, r.cut(err)
		}
		n -= more
	}
	r.passed(r.buf)
	return r.buf, nil
}

// appendInSteps is like append. The Go runtime cannot interrupt one long copy, so a garbage collection would stop the
// whole process until its end, and the sentinels could take the node for dead.
func appendInSteps(to, b []byte) []byte {
	for to = slices.Grow(to, len(b)); len(b) > step; b = b[step:] {
		to = append(to, b[:step]...)
		runtime.Gosched()
	}
	return append(to, b...)
}

// passed adds bytes that were just read to the checksum and, if the value's raw bytes are being
// recorded, to r.tape.
func (r *reader) passed(b []byte) {
	if r.end == 0 { // unseal has checked a payload
		r.sum = crc64(r.sum, b)
	}
	if r.tape != nil {
		r.tape.record(b...)
	}
}

func (r *reader) uint64() (uint64, error) {
	b, err := r.full(8)
	if err != nil {
		return 0, err
	}
	return binary.LittleEndian.Uint64(b), nil
}

// length reads an RDB length. If special is true, n is not a length but the encoding (integer or LZF)
// of the string that follows.
func (r *reader) length() (n uint64, special bool, err error) {
	first, err := r.byte()
	if err != nil {
		return 0, false, err
	}
	var b []byte
	switch {
	case first&0xc0 == len6:
		return uint64(first), false, nil
	case first&0xc0 == len14:
		low, err := r.byte()
		return uint64(first&0x3f)<<8 | uint64(low), false, err
	case first&0xc0 == encoded:
		return uint64(first & 0x3f), true, nil
	case first == len32:
		if b, err = r.full(4); err != nil {
			return 0, false, err
		}
		return uint64(binary.BigEndian.Uint32(b)), false, nil
	case first == len64:
		if b, err = r.full(8); err != nil {
			return 0, false, err
		}
		return binary.BigEndian.Uint64(b), false, nil
	}
	return 0, false, r.failf("unknown length encoding %#x", first)
}

// count reads the number of elements that follow.
func (r *reader) count() (int, error) {
	n, special, err := r.length()
	if err == nil && (special || n > math.MaxInt32) {
		err = r.failf("invalid number of elements")
	}
	return int(n), err
}

// text reads a string, valid until the next read.
func (r *reader) text() ([]byte, error) { return r.textAt(nil) }

// textAt reads an RDB string. If the allocator "at" is not nil, a string of more than 1 MiB (the
// constant step) is read directly into memory from that allocator. Any other result is valid only
// until the next read.
func (r *reader) textAt(at place) ([]byte, error) {
	n, special, err := r.length()
	switch {
	case err != nil:
		return nil, err
	case special && n == encLZF:
		return r.compressed(at)
	case special:
		return r.special(n)
	case n > maxText:
		return nil, r.failf("invalid string length of %d bytes", n)
	case n > step && at != nil && r.mayHave(n):
		return r.long(at, int(n))
	}
	if err := r.take(int64(n)); err != nil {
		return nil, err
	}
	return r.full(int(n))
}

func (r *reader) special(kind uint64) ([]byte, error) {
	if kind > encInt32 {
		return nil, r.failf("unknown string encoding %d", kind)
	}
	b, err := r.full(1 << kind)
	if err != nil {
		return nil, err
	}
	var v int64
	switch kind {
	case encInt8:
		v = int64(int8(b[0]))
	case encInt16:
		v = int64(int16(binary.LittleEndian.Uint16(b)))
	case encInt32:
		v = int64(int32(binary.LittleEndian.Uint32(b)))
	}
	r.buf = strconv.AppendInt(r.buf[:0], v, 10)
	return r.buf, nil
}

const corruptLZF = "a compressed string is corrupt"

func (r *reader) compressed(at place) ([]byte, error) {
	packed, special, err := r.length()
	if err != nil {
		return nil, err
	}
	size, special2, err := r.length()
	switch {
	case err != nil:
		return nil, err
	case special || special2 || packed > maxText || size > maxText:
		return nil, r.failf("invalid size of a compressed string")
	case size > 264*packed: // a 3-byte LZF token expands to at most 264 bytes
		return nil, r.failf("a compressed string of %d bytes cannot expand to %d bytes", packed, size)
	case size > step && at != nil && r.mayHave(packed):
		return r.longCompressed(at, int(packed), int(size))
	}
	if err := r.take(int64(size + packed)); err != nil {
		return nil, err
	}
	b, err := r.full(int(packed))
	if err != nil {
		return nil, err
	}
	out, ok := unpackLZF(r.plain, b, int(size))
	if !ok {
		return nil, r.failf(corruptLZF)
	}
	r.plain = out
	return out, nil
}
