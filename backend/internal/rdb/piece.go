package rdb

import (
	"math"
	"math/bits"
	"slices"
)

// Piece is an encoded part of a snapshot whose strings are not compressed yet. Compression is slower
// than encoding and does not access the store, so Writer.Seal does it later, without the engine lock.
type Piece struct {
	Bytes []byte
	texts []span
}

// span locates a string's bytes in a piece, excluding the length prefix.
type span struct{ from, to uint32 }

// packFrom is the minimum length of a string that is compressed (rdb.c, rdbSaveRawString).
const packFrom = 21

// Trying to compress tokens, hashes or compressed data would take a quarter of a snapshot's time. So after maxMisses
// such strings, only a sample of those of similar size is tried. One that becomes shorter cancels hitWorth misses.
const maxMisses, sampleEvery, hitWorth = 256, 31, 16

// Empty returns the piece without its content, for reuse.
func (p Piece) Empty() Piece { return Piece{p.Bytes[:0], p.texts[:0]} }

// Clone returns a copy of the piece that has no more memory than it needs.
func (p Piece) Clone() Piece { return Piece{slices.Clone(p.Bytes), slices.Clone(p.texts)} }

// note records the position of the string just appended to the buffer, which is size bytes long, so
// that Writer.Seal can compress it later.
func (w *Writer) note(size int) {
	if to := len(w.buf); w.packer != nil && size >= packFrom && to <= math.MaxUint32 {
		w.texts = append(w.texts, span{uint32(to - size), uint32(to)})
	}
}

// pack compresses the strings of a piece in place and returns the result.
func (w *Writer) pack(p Piece) []byte {
	at, done := 0, 0 // write offset and read offset
	for _, s := range p.texts {
		text := p.Bytes[s.from:s.to]
		misses := &w.packer.misses[bits.Len32(s.to-s.from)]
		if *misses++; *misses > maxMisses && *misses%sampleEvery != 0 {
			continue
		}
		packed := w.packer.pack(text)
		if 1+lengthSize(len(packed))+len(packed) >= len(text) {
			continue // compression does not make it shorter
		}
		*misses = max(min(*misses, maxMisses)-hitWorth, 0)
		head := int(s.from) - lengthSize(len(text))
		at += copy(p.Bytes[at:], p.Bytes[done:head])
		// The compressed form is shorter than the original, so it overwrites no unread bytes.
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
