package rdb

import (
	"context"
	"errors"
	"io"
	"io/fs"
)

// formatError is an error for bytes that are not valid in a snapshot.
type formatError struct{ error }

// IsMalformed reports whether err says that a snapshot is invalid or incomplete.
func IsMalformed(err error) bool {
	return errors.As(err, new(formatError)) || errors.Is(err, io.ErrUnexpectedEOF)
}

// Diagnose examines a file that has only a snapshot, and could not be loaded because of err. It returns an error that
// describes the damage, or nil if the file is not known to be damaged.
//
// The checksum decides, because a flipped bit can look like a newer format, or like a need for more memory or
// databases. Only for a file without a checksum does err decide.
func Diagnose(file *io.SectionReader, err error) error {
	if errors.Is(err, context.Canceled) || errors.As(err, new(*fs.PathError)) {
		return nil
	}
	intact, damaged := VerifySum(file)
	switch {
	case !intact && IsMalformed(err):
		return err
	case damaged:
		return errors.New("RDB CRC error: the contents of the file do not match its checksum")
	}
	return nil
}

// VerifySum compares a snapshot with the checksum at the end of its file, without decoding it. Both results are
// false if the file has no checksum or cannot be read.
func VerifySum(file *io.SectionReader) (intact, damaged bool) {
	l := &loader{reader: newReader(io.NewSectionReader(file, 0, file.Size()), readAhead)}
	err := l.header()
	for err == nil && !l.own {
		if next, _ := l.in.Peek(1); len(next) == 0 || next[0] != opAux {
			break
		}
		if _, err = l.byte(); err == nil {
			err = l.aux()
		}
	}
	if err == nil {
		err = l.skipToChecksum()
	}
	return err == nil && l.summed, IsMalformed(err) && (l.own || l.info.Version == 0 || l.info.Version >= checksumVersion)
}
