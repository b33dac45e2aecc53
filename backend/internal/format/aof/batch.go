package aof

import (
	"hash/crc32"
	"io"
	"math/bits"
)

// A batch is what one write appends to a file: whole units and annotations, between a header and a trailer.
//
//	#[<length><offset><check>
//	#]<CRC-32C of the contents, seeded with the offset>
//
// The length comes first, so that a damaged length in a command cannot pass for a torn end. The checksum comes
// last, so that whoever cuts a batch also removes its checksum: 0.4.0 and Redis cut inside batches, and append
// to what is left. A tally can change together with it, and Cut can supply a new one without overwriting anything.
//
// Numbers are in base 64, with the digits from '0' to 'o'. The marks differ in at least two bits.
const (
	headerMark  = '['
	trailerMark = ']'
	cutMark     = '|' // of a trailer that Cut has put before the end that the header announces

	lengthDigits = 7 // at most
	offsetDigits = 3
	checkDigits  = 2
	sumDigits    = 6
	frameSize    = 4 // '#', the mark and CRLF
	maxHeader    = frameSize + lengthDigits + offsetDigits + checkDigits
	trailerSize  = frameSize + sumDigits

	// The moduli are primes, so that a shift by whole sectors changes the offset, and any wrong digit the check.
	offsetModulus = 262139
	checkModulus  = 4093
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// checksum is the CRC-32C of what has been written to it.
type checksum uint32

// seed returns the initial checksum of a batch at a file offset.
func seed(at int64) checksum { return checksum(at % offsetModulus) }

func (c checksum) with(b []byte) checksum { return checksum(crc32.Update(uint32(c), castagnoli, b)) }

func (c *checksum) Write(b []byte) (int, error) {
	*c = c.with(b)
	return len(b), nil
}

// header is the first line of a batch.
type header struct {
	length int64 // of the contents
	offset int64 // of the header in its file, modulo offsetModulus
}

func (h header) check() int64 { return (h.length<<(6*offsetDigits) + h.offset + 1) % checkModulus }

// shift returns how far a header that was found at a file offset has moved, modulo offsetModulus.
func (h header) shift(at int64) int64 { return (at + offsetModulus - h.offset) % offsetModulus }

// appendHeader appends the header for a batch at a file offset. The length gets at least width digits.
func appendHeader(b []byte, at, length int64, width int) []byte {
	h := header{length, at % offsetModulus}
	b = appendDigits(append(b, '#', headerMark), length, max(width, (bits.Len64(uint64(length))+5)/6))
	return append(appendDigits(appendDigits(b, h.offset, offsetDigits), h.check(), checkDigits), "\r\n"...)
}

func appendTrailer(b []byte, mark byte, sum checksum) []byte {
	return append(appendDigits(append(b, '#', mark), int64(sum), sumDigits), "\r\n"...)
}

// AppendBatch appends contents, which are whole units and annotations, as a batch for the file offset at.
func AppendBatch(b []byte, at int64, contents []byte) []byte {
	b = append(appendHeader(b, at, int64(len(contents)), 1), contents...)
	return appendTrailer(b, trailerMark, seed(at).with(contents))
}

// parseHeader parses a whole line, and ignores its mark.
func parseHeader(line []byte) (h header, ok bool) {
	d := digitsOf(line)
	n := len(d) - offsetDigits - checkDigits
	if n < 1 || n > lengthDigits {
		return h, false
	}
	h = header{parseDigits(d[:n]), parseDigits(d[n : n+offsetDigits])}
	return h, h.length >= 0 && h.offset >= 0 && h.check() == parseDigits(d[n+offsetDigits:])
}

// trailerSum returns the number in a whole line that has the form of a trailer with any mark, or -1.
func trailerSum(line []byte) int64 {
	if d := digitsOf(line); len(d) == sumDigits {
		return parseDigits(d)
	}
	return -1
}

func isTrailer(line []byte) bool {
	return trailerSum(line) >= 0 && (line[1] == trailerMark || line[1] == cutMark)
}

func digitsOf(line []byte) []byte {
	if n := len(line); n > frameSize && line[0] == '#' && string(line[n-2:]) == "\r\n" {
		return line[2 : n-2]
	}
	return nil
}

func appendDigits(b []byte, n int64, width int) []byte {
	for i := width - 1; i >= 0; i-- {
		b = append(b, '0'+byte(n>>(6*i)&63))
	}
	return b
}

// parseDigits returns -1 if a byte is no digit.
func parseDigits(digits []byte) (n int64) {
	for _, c := range digits {
		if c -= '0'; c > 63 {
			return -1
		}
		n = n<<6 | int64(c)
	}
	return n
}

// WriteBatch fills an empty file with one batch, whose contents come from write. out appends to file. A base of
// commands is one batch, because its encoder hands over pieces that end within commands.
func WriteBatch(file io.WriterAt, out io.Writer, write func(io.Writer) error) error {
	if _, err := out.Write(make([]byte, maxHeader)); err != nil {
		return err
	}
	sum := seed(0)
	var length byteCount
	if err := write(io.MultiWriter(out, &sum, &length)); err != nil {
		return err
	}
	if _, err := file.WriteAt(appendHeader(nil, 0, int64(length), lengthDigits), 0); err != nil {
		return err
	}
	_, err := out.Write(appendTrailer(nil, trailerMark, sum))
	return err
}

type byteCount int64

func (c *byteCount) Write(b []byte) (int, error) {
	*c += byteCount(len(b))
	return len(b), nil
}
