package rdb

import "slices"

// LZF is the compression that redis-server uses for long strings. A token is
// either a run of literal bytes (below 32: one less than their number) or a copy
// of what stands before: three bits of length, thirteen of distance, with one
// more byte of length when the three are all set.
const (
	lzfLiterals = 32      // most bytes in one run
	lzfLeast    = 3       // fewest bytes in one copy
	lzfMost     = 264     // most bytes in one copy
	lzfBack     = 1 << 13 // a copy may begin so many bytes earlier at most
)

// packHash is the number of bits of the hash of three bytes.
const packHash = 13

// packer compresses strings one after the other.
type packer struct {
	// seen has, for each hash of three bytes, where such bytes stood last. The positions count from
	// 1 on through all strings, so that seen need not be cleared between two strings.
	seen  [1 << packHash]uint32
	start uint32 // position at which the present string begins
	out   []byte // the last result
}

// pack compresses one string; the result is valid until the next call.
func (p *packer) pack(in []byte) []byte {
	p.begin()
	out, literal := p.out[:0], 0 // from literal on nothing was written yet
	for i := 0; i+lzfLeast <= len(in); {
		n, back := p.match(in, i)
		if n < lzfLeast {
			i += 1 + (i-literal)>>6 // the longer nothing repeats, the less it is looked for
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

// begin clears seen if the positions would overflow within the next string.
func (p *packer) begin() {
	if p.start > 1<<31 {
		clear(p.seen[:])
		p.start = 0
	}
	if cap(p.out) > step {
		p.out = nil
	}
}

// match returns how many bytes at i also stood earlier, and how far back.
func (p *packer) match(in []byte, i int) (n, back int) {
	three := uint32(in[i])<<16 | uint32(in[i+1])<<8 | uint32(in[i+2])
	slot := &p.seen[three*0x9e3779b1>>(32-packHash)]
	last := *slot
	*slot = p.start + uint32(i) + 1
	if last <= p.start {
		return 0, 0 // in an earlier string, or nowhere
	}
	from := int(last-p.start) - 1
	if back = i - from; back > lzfBack {
		return 0, 0
	}
	most := min(len(in)-i, lzfMost)
	for n < most && in[from+n] == in[i+n] {
		n++
	}
	return n, back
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

// unpackLZF decompresses in, into dst if that is large enough. ok is false unless the result has
// exactly size bytes.
func unpackLZF(dst, in []byte, size int) (out []byte, ok bool) {
	out, used := appendUnpacked(slices.Grow(dst[:0], size), in, size)
	return out, used == len(in) && len(out) == size
}

// appendUnpacked decompresses in up to the first token that is incomplete, is invalid or would make
// out longer than size. It returns how many bytes of in it has used.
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
