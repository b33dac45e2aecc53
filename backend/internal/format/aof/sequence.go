package aof

import (
	"bufio"
	"cmp"
	"errors"
	"fmt"
	"io"
	"math"
	"strings"
)

// ErrBase is wrapped by the errors for a base file that lacks its end, or all of its contents.
var ErrBase = errors.New("the base file is incomplete")

// BaseBegin and BaseEnd are the payloads of the PINGs that enclose a base of commands since 0.5.0.
const (
	BaseBegin = "hf:base:begin"
	BaseEnd   = "hf:base:end"
)

// Sequence reads the append-only files of one manifest in order, and notices a base that has lost data but still
// parses. A node would otherwise take its position from the next file, and count as complete. The rules:
//
//  1. A file named .rdb begins with a snapshot. The Sink checks that the snapshot is complete.
//  2. A file that has the record BaseBegin also has BaseEnd. The closing Place cannot serve instead, because a rewind
//     keeps only the commands of a base.
//  3. A base of commands may be empty, unless a member of a group has written it, which shows in the epoch of the Place
//     that begins the next file.
//  4. A file has the size that the manifest records, unless it was edited.
//
// The zero Sequence is ready for the first file.
type Sequence struct {
	// Until is a Unix time in seconds. Unless it is 0, Read returns *Late at the first later timestamp.
	Until int64
	// Edited, unless it is nil, is told of the first edit of each file, and reading continues. Otherwise Read fails with ErrEdited.
	Edited func(*Fault)

	empty     string // the name of a base of commands, until the first entry of any file
	shortened bool   // an edit since the last Place may have removed commands
}

// Input is a file for Sequence.Read.
type Input struct {
	Part
	Data *io.SectionReader
	Last bool // no file follows
}

// Read reads the next file into sink. in delivers file.Data from its beginning. The file contains commands, optionally
// preceded by a snapshot. sink gets no unit of a damaged batch. Faults in the commands are of type *Fault.
func (s *Sequence) Read(in io.Reader, file Input, sink Sink) error {
	name, base, size := file.Name, file.Kind == Base, file.Data.Size()
	snapshot, edited := false, false
	r, err := readPreamble(io.LimitReader(in, size), func(in *bufio.Reader) error {
		snapshot = true
		return sink.Snapshot(in)
	})
	switch {
	case err != nil:
		return err
	case snapshot:
	case strings.HasSuffix(name, ".rdb"):
		return fmt.Errorf("%w: %s is not a snapshot", ErrBase, name)
	case base:
		s.empty = name
	}
	r.unit.File, r.until = name, cmp.Or(s.Until, math.MaxInt64)
	r.file, r.closed = file.Data, !file.Last || file.Size > 0
	r.edited = func(at int64) bool {
		if s.Edited != nil && !edited {
			s.Edited(&Fault{File: name, Good: at, At: at, Err: ErrEdited})
		}
		edited, s.shortened = true, !snapshot
		return s.Edited != nil
	}
	lacksEnd := false
	unit := func(u *Unit) error {
		s.empty = ""
		if len(u.Commands) == 1 {
			record := u.Commands[0].Record()
			lacksEnd = string(record) == BaseBegin || lacksEnd && string(record) != BaseEnd
		}
		return sink.Unit(u)
	}
	err = r.each(unit, func(p Place) error {
		if s.empty != "" && !base && p.Epoch > 0 {
			return ErrBase
		}
		s.empty = ""
		return s.place(p, r, sink)
	})
	// A Log continues its file if the manifest that closes it cannot be synced, so an incremental file may be longer.
	wrongSize := size < file.Size || base && file.Size > 0 && size > file.Size
	if err == nil && wrongSize && !edited && !(snapshot && r.edited(size)) {
		err = r.fault(ErrSize, size)
	}
	lacksEnd = lacksEnd || base && err != nil && (file.Size > 0 && !snapshot || r.batch.open())
	switch { // these are no Faults, because truncating this file would not help
	case errors.Is(err, ErrBase):
		return fmt.Errorf("%w: %s is empty, although a member of a group wrote it", ErrBase, s.empty)
	case lacksEnd && (err == nil || errors.Is(err, ErrTruncated) || errors.Is(err, ErrSize)):
		return fmt.Errorf("%w: %s lacks its last commands", ErrBase, name)
	case lacksEnd && errors.Is(err, ErrFormat):
		return fmt.Errorf("%w: %s is unreadable after offset %d", ErrBase, name, r.good)
	}
	return err
}

// place passes p to sink. The commands that an edit has removed count as omitted, so that they leave no Gap.
func (s *Sequence) place(p Place, r *unitReader, sink Sink) error {
	err := sink.Place(p)
	if gap, ok := errors.AsType[*Gap](err); ok && s.shortened {
		r.unit.Omitted = gap.Begin - gap.End
		err = errors.Join(sink.Unit(r.build()), sink.Place(p))
	}
	s.shortened = s.shortened && p.For == EarlierReleases
	return err
}
