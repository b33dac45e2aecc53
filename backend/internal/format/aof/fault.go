package aof

import (
	"errors"
	"fmt"
	"slices"

	"holdfast/backend/internal/format/damage"
)

// Reasons why reading a file cannot continue. They are wrapped in a *Fault.
var (
	// ErrTruncated means that the file ends in the middle of a command or transaction.
	ErrTruncated = errors.New("unexpected end of file")
	// ErrFormat means that the file contains invalid data where a command should begin.
	ErrFormat = errors.New("bad file format")
	// ErrChecksum means that a batch has its original length, but other contents.
	ErrChecksum = errors.New("wrong checksum of the batch")
	// ErrEdited means that the file is well-formed, but bytes were removed or inserted. A disk does not do that.
	ErrEdited = errors.New("the file was edited")
	// ErrSize means that a closed file does not have the size that the manifest records.
	ErrSize = errors.New("the manifest has another size for the file, which ends")
)

// isDamage reports whether err, from reading a file, is about the file's contents.
func isDamage(err error) bool {
	is := func(kind error) bool { return errors.Is(err, kind) }
	return slices.ContainsFunc([]error{ErrTruncated, ErrFormat, ErrChecksum, ErrEdited, ErrSize, ErrBase}, is) ||
		errors.As(err, new(*Gap)) || errors.As(err, new(*damage.Error))
}

// AcceptAdvice returns a sentence to append to err if an edit may have caused it, and otherwise "".
func AcceptAdvice(err error, manifest string) string {
	if !errors.Is(err, ErrEdited) && !errors.Is(err, ErrChecksum) && !errors.Is(err, ErrSize) {
		return ""
	}
	return ". If you changed the file on purpose, run holdfast check-aof --accept-edits " + manifest
}

// Fault is an error that locates the damage in a file.
type Fault struct {
	File string // file name; "" if unknown
	Good int64  // file offset after the last complete command or transaction, where the file can be truncated
	At   int64  // offset of the fault
	Err  error

	from int64 // for cutFrom
	tear Tear  // with ErrTruncated
}

func (f *Fault) Error() string {
	s := fmt.Sprintf("%v at offset %d", f.Err, f.At)
	if f.File != "" {
		s = f.File + ": " + s
	}
	return s
}

// Unwrap returns one of the reasons above, a *Gap, or the error of the disk.
func (f *Fault) Unwrap() error { return f.Err }

// Gap is the error for a part of the replication stream that is missing between two files. Either a
// file between them is gone, or the earlier file was truncated exactly between two commands and so
// looks complete by itself.
type Gap struct {
	End   uint64 // replication offset at which the earlier files end
	Begin uint64 // replication offset at which the next file begins
}

func (h *Gap) Error() string {
	return fmt.Sprintf("%d bytes of the stream are missing: the next data starts at offset %d, but the previous data ends at %d. "+
		"Restore the previous file from a backup, or remove this file and all later ones from the manifest, with its checksum line, to continue without their data",
		h.Begin-h.End, h.Begin, h.End)
}
