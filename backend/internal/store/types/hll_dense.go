package types

import "encoding/binary"

// A dense HLL packs its 6-bit registers consecutively, least significant bit first.

// register returns register i of a dense HLL.
func (h HLL) register(i int) byte {
	at, shift := hllHeader+i*hllRegisterBits/8, i*hllRegisterBits%8
	v := h[at] >> shift
	if shift > 8-hllRegisterBits {
		v |= h[at+1] << (8 - shift)
	}
	return v & hllRegisterMax
}

// setRegister sets register i of a dense HLL.
func (h HLL) setRegister(i int, v byte) {
	at, shift := hllHeader+i*hllRegisterBits/8, i*hllRegisterBits%8
	h[at] = h[at]&^(hllRegisterMax<<shift) | v<<shift
	if shift > 8-hllRegisterBits {
		h[at+1] = h[at+1]&^(hllRegisterMax>>(8-shift)) | v>>(8-shift)
	}
}

// eachGroup calls visit for each group of four registers (three bytes) of a dense HLL, with the index
// of the group's first register and the four values.
func (h HLL) eachGroup(visit func(first int, a, b, c, d byte)) {
	at := 0
	for r := h[hllHeader:]; len(r) >= 3; r = r[3:] {
		visit(at, r[0]&63, (r[0]>>6|r[1]<<2)&63, (r[1]>>4|r[2]<<4)&63, r[2]>>2)
		at += 4
	}
}

// Dense returns h if it is already dense, and otherwise a dense copy with the same cached cardinality.
func (h HLL) Dense() (HLL, error) {
	if !h.Sparse() {
		return h, nil
	}
	dense := make(HLL, hllDenseSize)
	copy(dense, h[:hllHeader])
	dense[hllEncodingAt] = hllDense
	err := h.eachRun(func(first, n int, value byte) {
		for i := first; i < first+n && value > 0; i++ {
			dense.setRegister(i, value)
		}
	})
	return dense, err
}

// Merge sets each into[i] to the maximum of its current value and register i of h.
func (h HLL) Merge(into *[HLLRegisters]byte) error {
	if h.Sparse() {
		return h.eachRun(func(first, n int, value byte) {
			for i := first; i < first+n && value > 0; i++ {
				into[i] = max(into[i], value)
			}
		})
	}
	h.eachGroup(func(i int, a, b, c, d byte) {
		r := into[i : i+4 : i+4]
		r[0], r[1], r[2], r[3] = max(r[0], a), max(r[1], b), max(r[2], c), max(r[3], d)
	})
	return nil
}

// EachWord visits the registers eight at a time, packed into 48 bits, in the same way for both encodings.
// It skips the words that are 0.
func (h HLL) EachWord(visit func(index int, word uint64)) error {
	if !h.Sparse() {
		for i := range HLLRegisters / 8 {
			if word := binary.LittleEndian.Uint64(h[hllHeader-2+i*hllRegisterBits:]) >> 16; word != 0 {
				visit(i, word)
			}
		}
		return nil
	}
	index, word := 0, uint64(0)
	err := h.eachRun(func(first, n int, value byte) {
		for i := first; i < first+n && value > 0; i++ {
			if i/8 != index && word != 0 {
				visit(index, word)
				word = 0
			}
			index, word = i/8, word|uint64(value)<<(i%8*hllRegisterBits)
		}
	})
	if word != 0 {
		visit(index, word)
	}
	return err
}
