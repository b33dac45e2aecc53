package check

import (
	"fmt"
	"io"

	"holdfast/backend/internal/rdb"
)

// WarnOfDisputes wraps a function that writes a snapshot, so that it also prints a warning to warnings for each key
// that some servers cannot read from that snapshot, if Holdfast has encoded it.
func WarnOfDisputes(fill func(io.Writer) error, warnings io.Writer) func(io.Writer) error {
	return func(w io.Writer) error {
		in, copied := io.Pipe()
		go func() { copied.CloseWithError(fill(io.MultiWriter(w, copied))) }()
		return rdb.FindDisputes(in, func(dispute string) { fmt.Fprintln(warnings, "Warning:", dispute) })
	}
}
