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
//
// The zero Sequence is ready for the first file.
type Sequence struct {
	// Until is a Unix time in seconds. Unless it is 0, Read returns *Late at the first later timestamp.
	Until int64

	empty string // the name of a base of commands, until the first entry of any file
}

// Read is like the function Read for the next file. base says that the manifest lists it as the base.
func (s *Sequence) Read(in io.Reader, name string, base bool, sink Sink) error {
	first := &snapshotWatcher{Sink: sink}
	r, err := readPreamble(in, first)
	switch {
	case err != nil:
		return err
	case first.seen:
	case strings.HasSuffix(name, ".rdb"):
		return fmt.Errorf("%w: %s is not a snapshot", ErrBase, name)
	case base:
		s.empty = name
	}
	r.unit.File, r.until = name, cmp.Or(s.Until, math.MaxInt64)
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
		return sink.Place(p)
	})
	switch { // these are no Faults, because truncating this file would not help
	case errors.Is(err, ErrBase):
		return fmt.Errorf("%w: %s is empty, although a member of a group wrote it", ErrBase, s.empty)
	case lacksEnd && (err == nil || errors.Is(err, ErrTruncated)):
		return fmt.Errorf("%w: %s lacks its last commands", ErrBase, name)
	case lacksEnd && errors.Is(err, ErrFormat):
		return fmt.Errorf("%w: %s is unreadable after offset %d", ErrBase, name, r.good)
	}
	return err
}

// snapshotWatcher is a Sink that notes whether the file begins with a snapshot.
type snapshotWatcher struct {
	Sink
	seen bool
}

func (w *snapshotWatcher) Snapshot(r *bufio.Reader) error {
	w.seen = true
	return w.Sink.Snapshot(r)
}
