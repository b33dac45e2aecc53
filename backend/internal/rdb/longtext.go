package rdb

import (
	"io"

	"holdfast/backend/internal/store"
)

// place returns the memory in the store that a long string of this size is read into, nil if there is
// no space. The string is then in memory only once.
type place func(size int) []byte

// mayHave reports whether the source can have n more bytes. A forged length in a client's payload must
// reserve nothing.
func (r *reader) mayHave(n uint64) bool { return r.end == 0 || r.at+int64(n) <= r.end }

// reserve asks the Watch for memory, and then the place.
func (r *reader) reserve(at place, size int) ([]byte, error) {
	if err := r.ask(int64(size)); err != nil {
		return nil, err
	}
	b := at(size)
	if b == nil {
		r.denied = store.ErrNoSpace
	}
	return b, r.denied
}

// long reads a string of this size into its place.
func (r *reader) long(at place, size int) ([]byte, error) {
	b, err := r.reserve(at, size)
	if err != nil {
		return nil, err
	}
	got, err := io.ReadFull(r.in, b)
	if r.at += int64(got); err != nil {
		return nil, r.cut(err)
	}
	r.passed(b)
	return b, nil
}

// longCompressed decompresses so many packed bytes into their place as they arrive.
func (r *reader) longCompressed(at place, packed, size int) ([]byte, error) {
	b, err := r.reserve(at, size)
	if err != nil {
		return nil, err
	}
	for b = b[:0]; packed > 0; {
		in, err := r.in.Peek(min(packed, r.in.Size()))
		if err != nil {
			return nil, r.cut(err)
		}
		var used int
		if b, used = appendUnpacked(b, in, size); used == 0 {
			break
		}
		if _, err := r.full(used); err != nil {
			return nil, err
		}
		packed -= used
	}
	if packed > 0 || len(b) != size {
		return nil, r.failf(corruptLZF)
	}
	return b, nil
}
