package accesslog

import (
	"encoding/binary"
	"math"
)

// Report lists accesses that one process has seen within one second. It has three little-endian 64-bit numbers:
// the origin, which identifies the process, its serial number for the report, and the time. The Records follow.
type Report []byte

const headerSize = 3 * 8

// Time returns the time of the accesses in Unix ms, by the clock that the group's keys expire by.
func (r Report) Time() int64 { return int64(binary.LittleEndian.Uint64(r[16:])) }

// Records returns the accesses.
func (r Report) Records() Records { return Records(r[headerSize:]) }

// id identifies a report.
type id struct{ origin, serial uint64 }

const idSize = 2 * 8

func parseID(b []byte) id {
	return id{binary.LittleEndian.Uint64(b), binary.LittleEndian.Uint64(b[8:])}
}

func (i id) appendTo(b []byte) []byte {
	return binary.LittleEndian.AppendUint64(binary.LittleEndian.AppendUint64(b, i.origin), i.serial)
}

// Records is a list of accesses. Each has the database and the key's length as varints, then the key, and one byte
// with the value to which the access has raised the key's LFU counter, or 0.
type Records []byte

func (r Records) add(db int, key []byte, counter uint8) Records {
	r = binary.AppendUvarint(binary.AppendUvarint(r, uint64(db)), uint64(len(key)))
	return append(append(r, key...), counter)
}

// Next removes the first access from the list. ok is false at the end of the list, and a malformed record ends it.
func (r *Records) Next() (db int, key []byte, counter uint8, ok bool) {
	b := *r
	index, n := binary.Uvarint(b)
	b = b[max(n, 0):]
	size, n := binary.Uvarint(b)
	if n <= 0 || index > math.MaxInt32 || size >= uint64(len(b)-n) {
		*r = nil
		return 0, nil, 0, false
	}
	b = b[n:]
	*r = b[size+1:]
	return int(index), b[:size], b[size], true
}

// cut removes and returns the accesses that begin within the first size bytes.
func (r *Records) cut(size int) Records {
	all := *r
	if len(all) <= size {
		*r = nil
	}
	for len(*r) > max(len(all)-size, 0) {
		r.Next()
	}
	return all[:len(all)-len(*r)]
}
