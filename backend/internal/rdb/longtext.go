package rdb

import (
	"io"

	"holdfast/backend/internal/store"
)

// place is a function that allocates size bytes in the store, or returns nil if there is no space. The
// loader reads a long string directly into that memory, so the string is never held twice.
type place func(size int) []byte

// mayHave reports whether n more bytes can follow in the input, as far as its size is known. The check
// keeps a forged length in a RESTORE payload from allocating memory.
func (r *reader) mayHave(n uint64) bool { return r.end == 0 || r.at+int64(n) <= r.end }

// reserve checks that size bytes of memory are available, and then allocates them with the given
// function.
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

// long reads a string of size bytes directly into memory that the given function allocates.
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

// longCompressed reads an LZF-compressed string and decompresses it incrementally into memory
// allocated by at(size). packed is the compressed length and size the uncompressed length.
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
