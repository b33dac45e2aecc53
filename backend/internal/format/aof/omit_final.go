package aof

import (
	"bytes"
	"strconv"
)

// A program that copies a growing file may read a tally, and later what follows it, although the tally was raised in
// between. Such a copy has correct checksums, but its offset would fall short, and a partial resync would repeat writes.
// The batch after a raised tally therefore begins with the final length that the batch before it has in the stream.
// Earlier releases skip that annotation.
const finalPrefix = "#HF^"

// maxFinal is the greatest length of that annotation.
const maxFinal = len(finalPrefix) + 20 + len("\r\n")

func appendFinal(b []byte, length uint64) []byte {
	return append(strconv.AppendUint(append(b, finalPrefix...), length, 10), "\r\n"...)
}

func (a Annotation) final() (length uint64, ok bool) {
	digits, ok := bytes.CutPrefix(a, []byte(finalPrefix))
	if !ok {
		return 0, false
	}
	length, err := strconv.ParseUint(string(digits), 10, omittedBits)
	return length, err == nil
}

// batchLength adds up the length in the stream of the batch whose units were read last.
type batchLength struct {
	end    int64 // file offset after the batch; 0 unless it was verified
	length uint64
}

// add counts a unit of batch b.
func (l *batchLength) add(b *batch, u *Unit) {
	if !b.verified {
		*l = batchLength{}
		return
	}
	if end := b.end + trailerSize; end != l.end {
		*l = batchLength{end: end}
	}
	l.length += u.Size()
}

// shortfall returns how many omitted bytes the last batch lacks, according to an annotation of batch b.
func (l *batchLength) shortfall(b *batch, note Annotation) uint64 {
	if final, ok := note.final(); ok && b.open() && b.start == l.end && final > l.length {
		return final - l.length
	}
	return 0
}
