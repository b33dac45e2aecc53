package aof

import (
	"bytes"
	"io"
	"strconv"
)

// omittedPrefix begins the annotation that gives the number of bytes of the stream that the file omits here.
const omittedPrefix = "#HF+"

const (
	omittedBits   = 56 // limit of the number, so that a damaged one cannot make the offset overflow
	omittedDigits = 16 // every number of this length is within the limit
	sector        = 512
)

// AppendOmitted appends the annotation for size omitted bytes of the stream.
func AppendOmitted(b []byte, size uint64) []byte { return appendOmitted(b, size, 0) }

// appendOmitted pads the number with zeros to width digits.
func appendOmitted(b []byte, size uint64, width int) []byte {
	var room [20]byte
	digits := strconv.AppendUint(room[:0], size, 10)
	b = append(b, omittedPrefix...)
	for range width - len(digits) {
		b = append(b, '0')
	}
	return append(append(b, digits...), "\r\n"...)
}

func (a Annotation) omitted() (size uint64, ok bool) {
	digits, ok := bytes.CutPrefix(a, []byte(omittedPrefix))
	if !ok {
		return 0, false
	}
	size, err := strconv.ParseUint(string(digits), 10, omittedBits)
	return size, err == nil
}

// tally is an annotation of omitted bytes at the end of the file. While only messages follow, the Log
// raises its number in place, so the file does not grow. The zero tally is no such annotation.
type tally struct {
	at    int64 // offset in the file
	size  uint64
	width int // number of digits
}

// raise adds size to the number in file, and reports false if that needs another annotation. The annotation
// must share one sector with the byte after it: a power failure then leaves the old or the new number, and
// never the old one before later commands.
func (t *tally) raise(file File, size uint64, scratch []byte) (bool, error) {
	w, ok := file.(io.WriterAt)
	line := appendOmitted(scratch[:0], t.size+size, t.width)
	if !ok || len(line) != t.length() || t.at%sector+int64(len(line)) >= sector {
		return false, nil
	}
	if _, err := w.WriteAt(line, t.at); err != nil {
		return false, err
	}
	t.size += size
	return true, nil
}

func (t *tally) length() int { return len(omittedPrefix) + t.width + len("\r\n") }

// next returns the tally that follows t. Each in a row is wider than the one before, so a row stays short.
func (t *tally) next(size uint64) tally {
	var room [20]byte
	return tally{size: size, width: max(len(strconv.AppendUint(room[:0], size, 10)), min(2*t.width, omittedDigits))}
}
