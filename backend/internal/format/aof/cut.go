package aof

import (
	"bufio"
	"errors"
	"io"

	"holdfast/backend/internal/rdb"
)

// Cut durably truncates a file at the end of a unit or annotation that has been read without a fault. If that is
// within a batch, the rest of the batch gets a trailer.
func Cut(disk Disk, name string, at int64) error { return cutFrom(disk, name, 0, at) }

// cutFrom is like Cut, and reads only from an offset that is not within a batch.
func cutFrom(disk Disk, name string, from, at int64) error {
	b, err := batchAt(disk, name, from, at)
	if err != nil {
		return err
	}
	if err := disk.Truncate(name, at); err != nil || !b.open() {
		return err
	}
	mark := byte(cutMark)
	if at == b.end {
		mark = trailerMark
	}
	f, _, err := disk.Append(name)
	if err != nil {
		return err
	}
	if _, err = f.Write(appendTrailer(nil, mark, b.sum)); err != nil {
		err = f.Truncate(at) // a full disk must not stop the node: the units also load without a trailer
	}
	return errors.Join(err, f.Sync(), f.Close())
}

// batchAt returns the batch that is open at an offset.
func batchAt(disk Disk, name string, from, at int64) (batch, error) {
	f, _, err := disk.Open(name)
	if err != nil {
		return batch{}, err
	}
	defer f.Close()
	r, err := readPreamble(io.NewSectionReader(f, from, at-from), func(in *bufio.Reader) error {
		_, _, err := rdb.Check(in, func(rdb.Entry) {})
		return err
	})
	r.at, r.edited = r.at+from, func(int64) bool { return true }
	if err == nil {
		err = r.each(func(*Unit) error { return nil }, func(Place) error { return nil })
	}
	return r.batch, err
}
