package aof

import (
	"bytes"
	"errors"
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

// lull is a part of the stream that has only messages and hf:confirmed records. A master may write such a
// record for every message. The file needs only the last one, unless it directly follows another (see
// repl.CommitInfo on series of reports).
type lull struct {
	before uint64 // bytes omitted before the report
	report string // the last hf:confirmed record; "" if there is none
	after  uint64 // bytes omitted after the report
}

func (l lull) omitted() uint64 { return l.before + l.after }

// join returns l followed by next, or false if the file needs the reports of both.
func (l lull) join(next lull) (lull, bool) {
	switch {
	case l.report == "":
		next.before += l.before
		return next, true
	case next.report == "":
		l.after += next.before
		return l, true
	}
	between := l.after + next.before
	next.before = l.before + uint64(len(l.report)) + between
	return next, between > 0
}

// appendTo appends the text of l. With a width, its length does not depend on the numbers while they fit.
func (l lull) appendTo(b []byte, width int) []byte {
	if l.before > 0 || width > 0 {
		b = appendOmitted(b, l.before, width)
	}
	b = append(b, l.report...)
	if l.after > 0 || width > 0 && l.report != "" {
		b = appendOmitted(b, l.after, width)
	}
	return b
}

// tally is a lull at the end of the file. While the lull lasts, the Log updates its text in place, so the
// file does not grow. The zero tally stands for a file that ends otherwise.
type tally struct {
	lull
	width  int      // number of digits of each annotation
	length int      // of the text and the trailer after it, in bytes
	sum    checksum // of the batch before the text

	covers uint64 // length in the stream of the whole batch
	raised bool   // the text has changed since it was appended

	torn bool // a write in place has failed, so the file may have any part of its text
}

// raise extends the tally at the end of a file of the given size, and reports false if that needs another
// tally. The text must share one sector with the byte after it: a power failure then leaves the old or the
// new text, and never the old one before later commands.
func (t *tally) raise(file File, size int64, by lull, scratch []byte) (bool, error) {
	joined, ok := t.join(by)
	text, at := t.ending(joined, scratch), size-int64(t.length)
	if !ok || len(text) != t.length || at/sector != size/sector {
		return false, nil
	}
	_, err := file.WriteAt(text, at)
	if t.torn = err != nil; t.torn {
		return false, errors.Join(err, t.repair(file, size, scratch))
	}
	t.lull = joined
	return true, nil
}

// ending returns the end of the file if the tally stands for l: its text, and the trailer of the batch.
func (t *tally) ending(l lull, scratch []byte) []byte {
	text := l.appendTo(scratch[:0], t.width)
	return appendTrailer(text, trailerMark, t.sum.with(text))
}

// repair undoes a failed raise. Nothing may be appended before it has succeeded, because the file could then
// count messages twice.
func (t *tally) repair(file File, size int64, scratch []byte) error {
	if !t.torn {
		return nil
	}
	_, err := file.WriteAt(t.ending(t.lull, scratch), size-int64(t.length))
	t.torn = err != nil
	return err
}

// next returns the tally that follows t, and its text. Each in a row is wider than the one before, so a
// row stays short.
func (t *tally) next(l lull, scratch []byte) (tally, []byte) {
	width := max(len(strconv.AppendUint(scratch[:0], l.omitted(), 10)), min(2*t.width, omittedDigits))
	text := l.appendTo(scratch[:0], width)
	return tally{lull: l, width: width, length: len(text) + trailerSize}, text
}
