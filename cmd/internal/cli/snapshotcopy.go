package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"

	"holdfast/backend/check"
)

// snapshotCopy is a private copy of the input of a restore. The restore reads it twice, to verify it and
// to send it. A pipe can be read only once, and a file may change between the two passes.
type snapshotCopy struct {
	name string   // of the input, for messages
	file *os.File // already unlinked, so nobody can change it and no exit leaves it behind
	size int64
}

// copySnapshot copies a file, or standard input for "-", up to its end.
func copySnapshot(ctx context.Context, name string) (*snapshotCopy, error) {
	file, err := unlinkedFile()
	if err != nil {
		return nil, fmt.Errorf("cannot make a temporary copy of %s: %w. Set TMPDIR to a writable directory", name, err)
	}
	s := &snapshotCopy{name: name, file: file}
	copied := make(chan error, 1)
	go func() { copied <- s.fill() }() // opening or reading a pipe cannot be interrupted; it ends with the process
	select {
	case err = <-copied:
	case <-ctx.Done():
		err = fmt.Errorf("interrupted while reading %s", name)
	}
	if err != nil {
		file.Close()
		return nil, err
	}
	return s, nil
}

// unlinkedFile creates a file without a name in the temporary directory, or else in the working directory:
// the container image has no /tmp.
func unlinkedFile() (*os.File, error) {
	const pattern = ".holdfast-restore-"
	file, err := os.CreateTemp("", pattern)
	if err != nil {
		var errHere error
		if file, errHere = os.CreateTemp(".", pattern); errHere != nil {
			return nil, err
		}
	}
	if err := os.Remove(file.Name()); err != nil {
		return nil, errors.Join(err, file.Close())
	}
	return file, nil
}

func (s *snapshotCopy) fill() (err error) {
	in := os.Stdin
	if s.name == "-" || s.name == "/dev/stdin" { // a socket cannot be opened by its name
		s.name = "standard input"
	} else {
		if in, err = os.Open(s.name); err != nil {
			return err
		}
		defer in.Close()
	}
	before, err := in.Stat()
	switch {
	case err != nil:
		return err
	case before.IsDir(), before.Mode()&os.ModeCharDevice != 0:
		return fmt.Errorf("%s is neither a file nor a pipe", s.name)
	}
	if s.size, err = io.Copy(s.file, in); err != nil {
		return fmt.Errorf("cannot make a temporary copy of %s: %w. If the disk is full, set TMPDIR to a directory with room for it", s.name, err)
	}
	// A snapshot may lack a checksum, which would reveal a mixture of two versions.
	after, err := in.Stat()
	if err == nil && before.Mode().IsRegular() && (after.Size() != before.Size() || !after.ModTime().Equal(before.ModTime())) {
		return fmt.Errorf("%s changed while it was read: wait until it is complete", s.name)
	}
	return err
}

// requests reads the copy from its start, and calls send with the requests that load it into a server.
func (s *snapshotCopy) requests(p check.Progress, send func(words ...[]byte) error, warn func(string)) (keys int, err error) {
	return check.RestoreFrom(io.NewSectionReader(s.file, 0, s.size), s.name, p, send, warn)
}

func (s *snapshotCopy) close() { s.file.Close() }
