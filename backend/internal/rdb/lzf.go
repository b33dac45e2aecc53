package rdb

import (
	"encoding/binary"
	"slices"

	"holdfast/backend/netio/bufpool"
)

// LZF is the compression that redis-server uses for long strings. Its output is a sequence of tokens.
// A token whose first byte b is below 32 holds b+1 literal bytes. Any other token repeats earlier
// output, and has 3 bits of length and 13 bits of distance. If all 3 length bits are set, an extra
// byte adds to the length.
const (
	lzfLiterals = 32      // maximum length of a run of literal bytes
	lzfLeast    = 3       // minimum length of a back-reference
	lzfMost     = 264     // maximum length of a back-reference
	lzfBack     = 1 << 13 // maximum distance of a back-reference
)

// packHash is the width in bits of the hash by which the compressor finds repeated three-byte
// sequences.
const packHash = 13

// packer compresses strings with LZF. It reuses its hash table and output buffer from one string to
// the next.
type packer struct {
	// seen maps each hash of three bytes to the position of their last occurrence. Positions start at 1
	// and continue across strings, so that seen need not be cleared in between.
	seen  [1 << packHash]uint32
	start uint32 // position at which the current string begins
	out   []byte // output of the last call of pack; reused by the next call

	misses [33]int // for each bit length of a size, recent strings that did not become shorter
}

// pack compresses one string; the result is valid until the next call.
func (p *packer) pack(in []byte) []byte {
	p.begin(len(in))
	out, literal := p.out[:0], 0 // in[literal:] has not been emitted yet
	for i := 0; i+lzfLeast <= len(in); {
		var n, back int
		if from := p.previous(in, i); from >= 0 && i-from <= lzfBack {
			n, back = commonPrefix(in[from:], in[i:min(len(in), i+lzfMost)]), i-from
		}
		if n < lzfLeast {
			i += 1 + (i-literal)>>6 // skip ahead faster in incompressible data
			continue
		}
		out = appendLiterals(out, in[literal:i])
		out = appendCopy(out, n, back)
		i += n
		literal = i
	}
	p.out = appendLiterals(out, in[literal:])
	p.start += uint32(len(in))
	return p.out
}

// begin prepares to compress a string of size bytes. It clears the hash table p.seen if the positions
// could overflow, and allocates the output buffer.
func (p *packer) begin(size int) {
	const mostAhead = 4 << 20 // preallocation limit, since a long string may compress to a fraction of its size

	if p.start > 1<<31 {
		clear(p.seen[:])
		p.start = 0
	}
	if cap(p.out) > step {
		bufpool.Put(p.out)
		p.out = nil
	}
	size = min(size, mostAhead)
	p.out = bufpool.Grow(p.out[:0], size+size/lzfLiterals+1)
}

// previous returns where the three bytes at i may have occurred last, or a negative number. It is short enough to be
// inlined.
func (p *packer) previous(in []byte, i int) int {
	slot := &p.seen[(uint32(in[i])<<16|uint32(in[i+1])<<8|uint32(in[i+2]))*0x9e3779b1>>(32-packHash)]
	last := *slot
	*slot = p.start + uint32(i) + 1
	return int(last) - int(p.start) - 1
}

// commonPrefix returns how many leading bytes of b are also those of a, which is not shorter.
func commonPrefix(a, b []byte) (n int) {
	for n+8 <= len(b) && binary.LittleEndian.Uint64(a[n:]) == binary.LittleEndian.Uint64(b[n:]) {
		n += 8
	}
	for n < len(b) && a[n] == b[n] {
		n++
	}
	return n
}

func appendLiterals(out, b []byte) []byte {
	for len(b) > 0 {
		n := min(len(b), lzfLiterals)
		out = append(append(out, byte(n-1)), b[:n]...)
		b = b[n:]
	}
	return out
}

func appendCopy(out []byte, n, back int) []byte {
	n, back = n-2, back-1
	if n < 7 {
		return append(out, byte(n<<5|back>>8), byte(back))
	}
	return append(out, byte(7<<5|back>>8), byte(n-7), byte(back))
}

// unpackLZF decompresses LZF input, reusing dst if that is large enough. ok is false unless the result
// has exactly size bytes.
func unpackLZF(dst, in []byte, size int) (out []byte, ok bool) {
	out, used := appendUnpacked(slices.Grow(dst[:0], size), in, size)
	return out, used == len(in) && len(out) == size
}

// appendUnpacked decompresses LZF input and appends the result to out. It stops before the first token
// that is incomplete, is invalid or would make the output longer than size. It also returns the number
// of input bytes consumed.
func appendUnpacked(out, in []byte, size int) (_ []byte, used int) {
	for i := 0; i < len(in); used = i {
		token := int(in[i])
		i++
		if token < lzfLiterals {
			n := token + 1
			if i+n > len(in) || len(out)+n > size {
				return out, used
			}
			out = append(out, in[i:i+n]...)
			i += n
			continue
		}
		n := token >> 5
		if n == 7 {
			if i >= len(in) {
				return out, used
			}
			n += int(in[i])
			i++
		}
		if i >= len(in) {
			return out, used
		}
		from := len(out) - (token&31<<8 | int(in[i])) - 1
		i++
		n += 2
		if from < 0 || len(out)+n > size {
			return out, used
		}
		for n > 0 { // the source may overlap the destination; the new bytes are then copied again
			more := min(n, len(out)-from)
			out = append(out, out[from:from+more]...)
			n -= more
		}
	}
	return out, used
}
