package aof

import (
	"errors"
	"fmt"
)

// Reasons why reading a file cannot continue. Both are wrapped in a *Fault.
var (
	// ErrTruncated means that the file ends in the middle of a command or transaction.
	ErrTruncated = errors.New("unexpected end of file")
	// ErrFormat means that the file contains invalid data where a command should begin.
	ErrFormat = errors.New("bad file format")
)

// Fault is an error that locates the damage in a file.
type Fault struct {
	File string // file name; "" if unknown
	Good int64  // file offset after the last complete command or transaction, where the file can be truncated
	At   int64  // offset of the fault
	Err  error
}

func (f *Fault) Error() string {
	s := fmt.Sprintf("%v at offset %d", f.Err, f.At)
	if f.File != "" {
		s = f.File + ": " + s
	}
	return s
}

// Unwrap returns ErrTruncated, ErrFormat, or the error of the disk.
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
		"Restore the previous file from a backup, or remove this file and all later ones from the manifest to continue without their data",
		h.Begin-h.End, h.Begin, h.End)
}
