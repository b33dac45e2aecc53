// Package restore loads a snapshot into a running server.
package restore

import (
	"context"
	"errors"
	"fmt"
	"os"

	"holdfast/cmd/internal/cli"
)

// Scope selects the keys that a restore covers. The zero value covers all keys of all databases.
type Scope struct {
	OneDB   bool // only database DB
	DB      int
	Pattern string // only keys that match this pattern, as in SCAN; empty means all
}

// Whole reports whether the scope covers all keys of all databases.
func (s Scope) Whole() bool { return !s.OneDB && s.Pattern == "" }

// File restores a snapshot from a file or a pipe, or from standard input if name is "-".
func File(ctx context.Context, name string, o Options) error {
	if !o.Whole() || o.DryRun || o.KeepExisting || o.Users || o.Settings {
		return unchanged(errors.New("this kind of restore is not implemented"))
	}
	c := cli.New(o.Server, o.Out, o.Progress)
	defer c.Close()
	return c.Restore(ctx, name, o.Replace, o.Silence, nil)
}

// Snapshot restores an uncompressed snapshot from a file that nobody else can change. It reads the file from
// its start and leaves it open. Messages call the snapshot by name.
func Snapshot(ctx context.Context, file *os.File, name string, o Options) error {
	return File(ctx, fmt.Sprintf("/proc/self/fd/%d", file.Fd()), o)
}

// TempFile creates a file without a name in the temporary directory, or else in the working directory:
// the container image has no /tmp. Nobody else can change the file, and no exit leaves it behind.
func TempFile() (*os.File, error) {
	const pattern = ".holdfast-restore-"
	file, err := os.CreateTemp("", pattern)
	if err != nil {
		var errHere error
		if file, errHere = os.CreateTemp(".", pattern); errHere != nil {
			return nil, fmt.Errorf("%w. Set TMPDIR to a writable directory", err)
		}
	}
	if err := os.Remove(file.Name()); err != nil {
		return nil, errors.Join(err, file.Close())
	}
	return file, nil
}
