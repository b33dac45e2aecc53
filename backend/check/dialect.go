package check

import (
	"fmt"
	"io"

	"holdfast/backend/internal/rdb"
	"holdfast/backend/internal/types"
)

// WarnOfDisputes wraps a function that writes a snapshot, so that it also prints a warning to warnings for each key
// that some servers cannot read from that snapshot.
func WarnOfDisputes(fill func(io.Writer) error, warnings io.Writer) func(io.Writer) error {
	return func(w io.Writer) error {
		in, copied := io.Pipe()
		go func() { copied.CloseWithError(fill(io.MultiWriter(w, copied))) }()
		_, _, unread := rdb.Keys(in, types.DefaultLimits(), func(k *Key) error {
			if k.Disputed {
				fmt.Fprintln(warnings, "Warning:", rdb.Dispute(k.DB, k.Name))
			}
			return nil
		})
		_, err := io.Copy(io.Discard, in)
		if err == nil && unread != nil {
			fmt.Fprintln(warnings, "Warning: not all keys of the snapshot could be checked:", unread)
		}
		return err
	}
}
