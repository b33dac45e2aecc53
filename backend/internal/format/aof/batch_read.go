package aof

import (
	"bufio"
	"errors"
	"io"
	"math/bits"
)

// batch is the batch that a unitReader is in. The zero batch stands for none.
type batch struct {
	start, body, end int64 // file offsets of the header, the contents and the announced trailer

	sum      checksum // of the contents so far; it stays the seed if the batch is verified
	verified bool
}

func (b *batch) open() bool { return b.end > 0 }

func (b *batch) add(contents []byte) {
	if b.open() && !b.verified {
		b.sum = b.sum.with(contents)
	}
}

// frame handles an annotation line that began at start, if it is a header or a trailer, and reports whether it is.
func (r *unitReader) frame(line []byte, start int64) (bool, error) {
	switch mark, b := line[1], &r.batch; {
	case mark != headerMark && mark != trailerMark && mark != cutMark:
		_, isHeader := parseHeader(line)
		if isHeader && bits.OnesCount8(mark^headerMark) == 1 || b.open() && trailerSum(line) == int64(b.sum) {
			return true, r.badly(start) // only the mark is damaged
		}
		return false, nil
	case len(r.raw) > 0: // within a transaction
		return true, r.badly(start)
	case r.unchecked:
		return true, nil
	case mark == headerMark:
		return true, r.beginBatch(line, start)
	}
	return true, r.endBatch(line, start)
}

func (r *unitReader) beginBatch(line []byte, start int64) error {
	h, ok := parseHeader(line)
	if !ok {
		return r.badly(start)
	}
	if shift := h.shift(start); shift != r.shift && !r.stream {
		if r.shift = shift; !r.edited(start) {
			return r.fault(ErrEdited, start)
		}
	}
	r.batch = batch{start: start, body: r.at, end: r.at + h.length, sum: seed(h.offset)}
	if r.file == nil {
		return nil
	}
	return r.verify()
}

func (r *unitReader) endBatch(line []byte, start int64) error {
	switch b := &r.batch; {
	case b.verified:
	case !isTrailer(line):
		return r.badly(start)
	case b.open() && trailerSum(line) == int64(b.sum):
	case b.open() && (start == b.end || line[1] == cutMark):
		return r.fault(ErrChecksum, b.start)
	case !r.edited(start):
		return r.fault(ErrEdited, start)
	}
	r.leaveBatch()
	return nil
}

func (r *unitReader) leaveBatch() { r.batch, r.good, r.afterBatch = batch{}, r.at, r.at }

// verify checks the batch that has just begun, before any of its units is read. If the batch is torn, it arranges
// that reading stops after the last unit that can be trusted.
func (r *unitReader) verify() error {
	b := &r.batch
	sum, trailer, err := r.lookAhead()
	if err != nil {
		return r.fault(err, r.at)
	}
	if b.verified = trailerSum(trailer) == int64(sum) && trailer[1] == trailerMark; b.verified {
		return nil
	}
	size, complete := r.file.Size(), isTrailer(trailer)
	if complete {
		size = b.end + trailerSize
	}
	f := r.rehearse(b.start, size, complete)
	if f == nil {
		return nil
	}
	if f = r.diagnose(f, b.start); f.Err != ErrTruncated || r.closed {
		f.Good = b.start
		return f
	}
	r.torn = f
	return nil
}

// lookAhead returns the checksum of the announced contents, and the bytes in the place of the trailer.
func (r *unitReader) lookAhead() (sum checksum, trailer []byte, err error) {
	b := &r.batch
	length := b.end - b.body
	switch {
	case b.end+trailerSize > r.file.Size():
		return 0, nil, nil
	case length+trailerSize > int64(r.in.Size()):
		return r.sumUpTo(b.end)
	}
	ahead, err := r.in.Peek(int(length) + trailerSize)
	if err != nil {
		return 0, nil, err
	}
	return b.sum.with(ahead[:length]), ahead[length:], nil
}

// sumUpTo is like lookAhead for contents that end at a file offset. It needs no memory for them.
func (r *unitReader) sumUpTo(end int64) (checksum, []byte, error) {
	sum, trailer := r.batch.sum, make([]byte, trailerSize)
	_, err := io.Copy(&sum, r.section(r.batch.body, end))
	if err == nil {
		_, err = r.file.ReadAt(trailer, end)
	}
	return sum, trailer, err
}

func (r *unitReader) section(from, to int64) *bufio.Reader {
	return bufio.NewReaderSize(io.NewSectionReader(r.file, from, to-from), maxLine)
}

// rehearse parses the batch or unit at start as if the file had the given size, and applies nothing. It returns nil
// for a batch that was cut after a unit, if the file has since been continued or closed. complete says that a
// trailer is where the header announces it.
func (r *unitReader) rehearse(start, size int64, complete bool) *Fault {
	ahead := newUnitReader(r.section(start, size), start)
	ahead.shift, ahead.edited = r.shift, r.edited
	placed, continued := false, false
	for {
		u, note, err := ahead.next()
		short := err == io.EOF || errors.Is(err, ErrTruncated)
		switch {
		case complete && (short || errors.Is(err, ErrFormat) || u != nil && ahead.at == size):
			return &Fault{Good: start, At: start, Err: ErrChecksum}
		case continued && (short || errors.Is(err, ErrFormat)), err == io.EOF && r.closed:
			return nil
		case err == io.EOF:
			return &Fault{Good: ahead.good, At: ahead.at, Err: ErrTruncated}
		case err != nil:
			f, _ := errors.AsType[*Fault](err)
			return f
		case !ahead.batch.open() || ahead.batch.start != start:
			return nil
		}
		// A Log puts no command into the batch of a Place, so another process has written these.
		p, ok := note.place()
		placed = placed || ok && p.For != EarlierReleases
		continued = continued || placed && u != nil && len(u.Commands) > 0
	}
}
