package aof

import (
	"errors"
	"io"
	"os"

	"golang.org/x/sys/unix"

	"holdfast/conf"
)

// Disk abstracts the file system that holds the append-only files. Tests substitute one that loses
// unsynced data, to simulate a power failure.
type Disk interface {
	// MkdirAll creates a directory, unless it exists.
	MkdirAll(dir string) error
	// Create creates an empty file. It replaces an old one.
	Create(name string) (File, error)
	// Scratch creates an empty file without a name, which disappears when it is closed.
	Scratch(dir string) (File, error)
	// Append opens a file for writing at its end, and returns its size.
	Append(name string) (File, int64, error)
	// Open opens a file for reading, and returns its size in bytes.
	Open(name string) (Contents, int64, error)
	Truncate(name string, size int64) error
	Rename(from, to string) error
	Remove(name string) error
	// Sync makes the contents of a file durable, whoever has written them.
	Sync(name string) error
	// WriteAgain overwrites a file with its own contents, and syncs it. Unlike Sync, it makes up for a failed sync.
	WriteAgain(name string) error
	// SyncDir makes file creations, renames and removals in dir durable.
	SyncDir(dir string) error
}

// Contents is a file that is being read.
type Contents interface {
	io.ReadCloser
	io.ReaderAt
}

// File is a file that is being written. Written bytes are durable once Sync has returned nil. After
// an error of Sync nothing is known about them, and a later Sync that succeeds proves nothing: the
// kernel may have dropped the bytes.
type File interface {
	io.WriteCloser
	io.WriterAt
	Sync() error
	Truncate(size int64) error
}

// OS is the Disk backed by the operating system's file system.
var OS Disk = osDisk{}

type osDisk struct{}

func (osDisk) MkdirAll(dir string) error { return os.MkdirAll(dir, 0o755) }

func (osDisk) Create(name string) (File, error) {
	f, err := os.OpenFile(name, os.O_CREATE|os.O_TRUNC|os.O_WRONLY, 0o640)
	if err != nil {
		return nil, err
	}
	return osFile{f}, nil
}

// osFile writes at the end of a file. It does without O_APPEND, with which WriteAt would append too.
type osFile struct{ *os.File }

func (f osFile) Truncate(size int64) error {
	if err := f.File.Truncate(size); err != nil {
		return err
	}
	_, err := f.Seek(size, io.SeekStart)
	return err
}

func (osDisk) Scratch(dir string) (File, error) {
	f, err := os.OpenFile(dir, unix.O_TMPFILE|os.O_WRONLY, 0o600)
	if !errors.Is(err, unix.EOPNOTSUPP) && !errors.Is(err, unix.EISDIR) { // some file systems do not support O_TMPFILE
		return f, err
	}
	if f, err = os.CreateTemp(dir, "temp-*"); err == nil {
		err = os.Remove(f.Name())
	}
	return f, err
}

func (osDisk) Append(name string) (File, int64, error) {
	f, err := os.OpenFile(name, os.O_CREATE|os.O_WRONLY, 0o640)
	if err != nil {
		return nil, 0, err
	}
	size, err := f.Seek(0, io.SeekEnd)
	if err != nil {
		return nil, 0, errors.Join(err, f.Close())
	}
	return osFile{f}, size, nil
}

func (osDisk) Open(name string) (Contents, int64, error) {
	f, err := os.Open(name)
	if err != nil {
		return nil, 0, err
	}
	stat, err := f.Stat()
	if err != nil {
		return nil, 0, errors.Join(err, f.Close())
	}
	return f, stat.Size(), nil
}

func (osDisk) Truncate(name string, size int64) error {
	f, err := os.OpenFile(name, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	return errors.Join(f.Truncate(size), f.Sync(), f.Close())
}

func (osDisk) Rename(from, to string) error { return os.Rename(from, to) }

func (osDisk) Remove(name string) error { return os.Remove(name) }

func (osDisk) Sync(name string) error {
	f, err := os.Open(name)
	if err != nil {
		return err
	}
	return errors.Join(f.Sync(), f.Close())
}

func (osDisk) SyncDir(dir string) error { return conf.SyncDir(dir) }
