package aof

import (
	"bytes"
	"errors"
	"io"
)

// endsInZeros reports whether the only damage after offset good is that the file ends in zeros. After a loss of
// power, ext4 and XFS may have stored a file's new size, but not the data that was appended. Such a file is
// merely truncated. Zeros that are followed by data are damage of another kind.
func (d *Dir) endsInZeros(p Part, good int64) bool {
	var written lastNonZero
	if d.readFrom(p, good, func(rest io.Reader) error { _, err := io.Copy(&written, rest); return err }) != nil {
		return false
	}
	err := d.readFrom(p, good, func(rest io.Reader) error {
		return Units(io.LimitReader(rest, written.end), 0, func(*Unit) error { return ErrFormat })
	})
	return written.end < written.size && (err == nil || errors.Is(err, ErrTruncated))
}

// readFrom passes the contents of a file after an offset to read.
func (d *Dir) readFrom(p Part, offset int64, read func(io.Reader) error) error {
	f, _, err := d.disk.Open(d.file(p.Name))
	if err != nil {
		return err
	}
	defer f.Close()
	if _, err := io.CopyN(io.Discard, f, offset); err != nil {
		return err
	}
	return read(f)
}

// lastNonZero is a writer that finds the offset after the last byte that is not zero.
type lastNonZero struct{ end, size int64 }

func (l *lastNonZero) Write(b []byte) (int, error) {
	if n := len(bytes.TrimRight(b, "\x00")); n > 0 {
		l.end = l.size + int64(n)
	}
	l.size += int64(len(b))
	return len(b), nil
}
