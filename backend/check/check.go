// Package check validates the RDB and append-only files of Holdfast or Redis offline. It summarizes their
// contents and locates the first error.
package check

import (
	"errors"
	"fmt"
	"io"
	"os"
	"sort"

	"holdfast/backend/internal/rdb"
)

// ErrBroken is wrapped by the errors for invalid file contents, as opposed to I/O errors.
var ErrBroken = errors.New("not valid")

// Fault describes the first error in an invalid file.
type Fault struct {
	File   string
	Offset int64 // byte offset of the error
	Good   int64 // number of bytes at the start of the file that are valid
	Err    error

	repairable bool  // truncating at Good repairs the file
	text       int64 // byte offset at which the commands begin, after any RDB preamble
}

func (f *Fault) Error() string {
	return fmt.Sprintf("%s is not valid: first error at offset %d, valid up to %d: %v", f.File, f.Offset, f.Good, f.Err)
}

// Is makes every Fault match ErrBroken.
func (f *Fault) Is(target error) bool { return target == ErrBroken }

// Unwrap returns the cause.
func (f *Fault) Unwrap() error { return f.Err }

// Count holds the totals for one data type or command.
type Count struct {
	Name     string // name of the data type or command
	Number   int64  // number of keys or commands
	Elements int64  // collection elements, or bytes for strings
	Bytes    int64  // size in the file
}

// Report is the result of checking one file.
type Report struct {
	File     string
	Base     bool  // the manifest lists this file as the base
	Size     int64 // file size in bytes
	Version  int   // RDB format version; 0 if the file has no snapshot
	Preamble bool  // the snapshot is complete, and commands may follow it
	Writer   string
	Keys     int64 // keys in the snapshot
	Expires  int64 // keys with an expiry
	Types    []Count
	Units    int64    // commands and transactions after the snapshot
	Names    []Count  // totals per command
	Warnings []string // what a node would leave out or change when it loads the snapshot

	whole   int64 // offset after the last complete key of the snapshot
	created int64 // Unix time of the snapshot; 0 if unknown
	placed  bool  // as a base, the snapshot has a replication offset
	offset  uint64
}

// tally maps the name of a data type or command to its totals.
type tally map[string]*Count

func (t tally) add(name string, elements, bytes int64) {
	c := t[name]
	if c == nil {
		c = &Count{Name: name}
		t[name] = c
	}
	c.Number++
	c.Elements += elements
	c.Bytes += bytes
}

// list returns the counts, the largest first.
func (t tally) list() []Count {
	var all []Count
	for _, c := range t {
		all = append(all, *c)
	}
	sort.Slice(all, func(i, j int) bool {
		if all[i].Bytes != all[j].Bytes {
			return all[i].Bytes > all[j].Bytes
		}
		return all[i].Name < all[j].Name
	})
	return all
}

// Progress observes every byte that is read. A nil Progress disables reporting.
type Progress interface {
	// File announces the next file and its size in bytes.
	File(name string, size int64)
	io.Writer
}

// open opens a file for reading. If p is not nil, everything that is read is also written to p, to
// report progress.
func open(name string, p Progress) (in io.Reader, size int64, file *os.File, err error) {
	f, err := os.Open(name)
	if err != nil {
		return nil, 0, nil, err
	}
	stat, err := f.Stat()
	if err != nil {
		return nil, 0, nil, errors.Join(err, f.Close())
	}
	if p == nil {
		return f, stat.Size(), f, nil
	}
	p.File(name, stat.Size())
	return io.TeeReader(f, p), stat.Size(), f, nil
}

// RDB checks a snapshot file. On error, the report covers the data read up to that point.
func RDB(name string, p Progress) (Report, error) {
	in, size, file, err := open(name, p)
	if err != nil {
		return Report{File: name}, err
	}
	defer file.Close()
	r := Report{File: name, Size: size}
	at, err := r.snapshot(in)
	if errors.Is(err, rdb.ErrUnsupported) {
		return r, r.unlessDamaged(io.NewSectionReader(file, 0, size), r.snapshotError(at, err))
	}
	if err != nil {
		return r, r.snapshotError(at, err)
	}
	if at != size {
		return r, &Fault{File: name, Offset: at, Good: at, Err: fmt.Errorf("%d unexpected bytes after the end of the snapshot", size-at)}
	}
	return r, nil
}

// snapshotError returns the error for a snapshot that could not be read beyond offset at. Unsupported data
// is no Fault, because the file may be valid.
func (r *Report) snapshotError(at int64, err error) error {
	if errors.Is(err, rdb.ErrUnsupported) {
		return fmt.Errorf("%s contains unsupported data: %w", r.File, err)
	}
	return &Fault{File: r.File, Offset: at, Good: r.whole, Err: err}
}

// unlessDamaged returns err, which is about unsupported data, unless the snapshot's checksum shows that it is damaged.
func (r *Report) unlessDamaged(file *io.SectionReader, err error) error {
	if found := rdb.Diagnose(file, err); found != nil {
		return &Fault{File: r.File, Offset: r.whole, Good: r.whole, Err: found}
	}
	return err
}

// snapshot reads a snapshot and adds its contents to the report.
func (r *Report) snapshot(in io.Reader) (at int64, err error) {
	types := make(tally)
	info, at, err := rdb.Check(in, func(e rdb.Entry) {
		types.add(e.Type.String(), int64(e.Elements), e.Bytes)
		r.Keys++
		r.whole = e.End
		if e.Disputed {
			r.Warnings = append(r.Warnings, rdb.Dispute(e.DB, e.Key))
		}
		if e.Expires {
			r.Expires++
		}
	})
	r.created, r.placed, r.offset = info.Created, info.AsLogBase().StreamID != "", info.StreamOffset
	r.Version, r.Writer, r.Types, r.Warnings = info.Version, info.RedisVersion, types.list(), append(r.Warnings, info.Warnings...)
	return at, err
}
