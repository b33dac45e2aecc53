package rdb

import (
	"math"
	"slices"
)

// Piece is an encoded part of a snapshot, in which strings are not compressed yet: compressing
// takes longer than encoding, and needs no lock.
type Piece struct {
	Bytes []byte
	texts []span
}

// span is the place of a string in a piece, after the length of the string.
type span struct{ from, to uint32 }

// packFrom is the length from which on strings are compressed (rdb.c, rdbSaveRawString).
const packFrom = 21

// Empty returns the piece without its content, for reuse.
func (p Piece) Empty() Piece { return Piece{p.Bytes[:0], p.texts[:0]} }

// Clone returns a copy of the piece that has no more memory than it needs.
func (p Piece) Clone() Piece { return Piece{slices.Clone(p.Bytes), slices.Clone(p.texts)} }

// note records that the last size bytes of the buffer are a string.
func (w *Writer) note(size int) {
	if to := len(w.buf); w.packer != nil && size >= packFrom && to <= math.MaxUint32 {
		w.texts = append(w.texts, span{uint32(to - size), uint32(to)})
	}
}

// pack compresses the strings of a piece in place and returns the result.
func (w *Writer) pack(p Piece) []byte {
	at, done := 0, 0 // end of the result, and of the bytes that it was made from
	for _, s := range p.texts {
		text := p.Bytes[s.from:s.to]
		packed := w.packer.pack(text)
		if 1+lengthSize(len(packed))+len(packed) >= len(text) {
			continue // compression does not make it shorter
		}
		head := int(s.from) - lengthSize(len(text))
		at += copy(p.Bytes[at:], p.Bytes[done:head])
		// It is shorter than what it stands for, so that nothing is overwritten
		// that was not read.
		form := append(p.Bytes[:at], encoded|encLZF)
		form = appendLength(form, uint64(len(packed)))
		form = appendLength(form, uint64(len(text)))
		at, done = len(append(form, packed...)), int(s.to)
	}
	at += copy(p.Bytes[at:], p.Bytes[done:])
	return p.Bytes[:at]
}

// lengthSize returns how many bytes appendLength appends.
func lengthSize(n int) int {
	switch {
	case n < 1<<6:
		return 1
	case n < 1<<14:
		return 2
	case n <= math.MaxUint32:
		return 5
	}
	return 9
}
