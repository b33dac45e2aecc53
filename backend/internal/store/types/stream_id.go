package types

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"math"
	"strconv"
)

// StreamID identifies an entry of a stream: a time in Unix ms, and a sequence number among the entries
// of that millisecond. Entries of a stream are in the order of their IDs.
type StreamID struct{ Ms, Seq uint64 }

// MaxStreamID is the largest possible ID. The smallest is the zero value.
var MaxStreamID = StreamID{math.MaxUint64, math.MaxUint64}

// MaxStreamIDLen is the length of the longest ID as text, in bytes.
const MaxStreamIDLen = 20 + 1 + 20

// Compare returns -1, 0 or 1 if a is less than, equal to or greater than b.
func (a StreamID) Compare(b StreamID) int {
	if a.Ms != b.Ms {
		return cmp.Compare(a.Ms, b.Ms)
	}
	return cmp.Compare(a.Seq, b.Seq)
}

// Less reports whether a lies before b.
func (a StreamID) Less(b StreamID) bool {
	return a.Ms < b.Ms || a.Ms == b.Ms && a.Seq < b.Seq
}

// IsZero reports whether the ID is 0-0, which no entry has.
func (a StreamID) IsZero() bool { return a == StreamID{} }

// Next returns the ID after a. ok is false if a is MaxStreamID.
func (a StreamID) Next() (id StreamID, ok bool) {
	if a.Seq++; a.Seq == 0 {
		a.Ms++
	}
	return a, !a.IsZero()
}

// Prev returns the ID before a. Before 0-0 there is none, and ok is false.
func (a StreamID) Prev() (id StreamID, ok bool) {
	ok = !a.IsZero()
	if a.Seq--; a.Seq == math.MaxUint64 {
		a.Ms--
	}
	return a, ok
}

// Append appends the ID in text form: 1526919030474-55.
func (a StreamID) Append(dst []byte) []byte {
	dst = strconv.AppendUint(dst, a.Ms, 10)
	dst = append(dst, '-')
	return strconv.AppendUint(dst, a.Seq, 10)
}

// String returns the ID in text form.
func (a StreamID) String() string { return string(a.Append(nil)) }

// StreamIDSize is the size of an ID in files, in bytes.
const StreamIDSize = 16

// AppendRaw appends the ID in its RDB encoding: two big-endian numbers, so that the order of the bytes
// is that of the IDs.
func (a StreamID) AppendRaw(dst []byte) []byte {
	return binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(dst, a.Ms), a.Seq)
}

// RawStreamID decodes an ID from its 16-byte RDB encoding.
func RawStreamID(b []byte) StreamID {
	return StreamID{binary.BigEndian.Uint64(b), binary.BigEndian.Uint64(b[8:])}
}

// ParseStreamID parses an ID of the form "ms-seq" or "ms", as leniently as Redis does. In the second
// form, the argument "missing" supplies the sequence number.
func ParseStreamID(text []byte, missing uint64) (id StreamID, ok bool) {
	const longest = 127 // Redis rejects longer IDs, which do not fit in its parsing buffer
	if len(text) > longest {
		return id, false
	}
	ms, seq, full := bytes.Cut(text, []byte{'-'})
	if id.Ms, ok = parseUnsigned(ms); !ok {
		return id, false
	}
	if id.Seq = missing; full {
		id.Seq, ok = parseUnsigned(seq)
	}
	return id, ok
}

// parseUnsigned parses a number as Redis's string2ull does. Text that ParseInt accepts is valid only
// if it is not negative. Any other text is parsed as by C's strtoull, which skips leading whitespace,
// accepts a sign, and wraps negative numbers around.
func parseUnsigned(text []byte) (uint64, bool) {
	if n, exact := ParseInt(text); exact {
		return uint64(n), n >= 0
	}
	text = bytes.TrimLeft(text, " \t\n\v\f\r")
	negative := len(text) > 0 && text[0] == '-'
	if negative || len(text) > 0 && text[0] == '+' {
		text = text[1:]
	}
	if len(text) == 0 {
		return 0, false
	}
	var n uint64
	for _, c := range text {
		digit := uint64(c - '0')
		if digit > 9 || n > math.MaxUint64/10 || n == math.MaxUint64/10 && digit > math.MaxUint64%10 {
			return 0, false
		}
		n = n*10 + digit
	}
	if negative {
		n = -n
	}
	return n, true
}
