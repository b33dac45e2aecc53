package archive

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/zeebo/xxh3"

	"holdfast/backend/internal/format/aof"
	"holdfast/backend/internal/rdb"
	"holdfast/backend/internal/repl"
	"holdfast/backend/internal/store"
)

// nodeScanner is an aof.Sink that builds a nodeHistory.
type nodeScanner struct {
	*nodeHistory
	inBase bool  // the units belong to the base
	second int64 // time of the last hf:backup record of the current master; 0 if there is none
	wrote  writeVisitor

	// passed, if not nil, is called with the positions from one to another at which the data is that of
	// nodeHistory.last.
	passed func(from uint64, to place)
}

var errOnlyHeader = errors.New("the rest of the snapshot is not needed")

func newNodeScanner(files *nodeFiles) *nodeScanner {
	h := &nodeHistory{files: files, ids: make(map[string]uint64)}
	return &nodeScanner{nodeHistory: h, wrote: h.flushes.add}
}

// scan reads the commands of the files. It returns an error only if nothing can be restored.
func (s *nodeScanner) scan(ctx context.Context) error {
	parts := s.files.parts
	var files aof.Sequence
	for i, part := range parts {
		s.inBase, s.end.file = i == 0 && s.files.hasBase, i
		file := aof.Input{Part: part.listed, Data: io.NewSectionReader(part, 0, part.size), Last: i == len(parts)-1}
		file.Name = part.Name()
		err := files.Read(part.read(ctx, nil), file, s)
		advice := aof.AcceptAdvice(err, s.files.name)
		switch {
		case errors.Is(err, aof.ErrBase):
			return err
		case s.inBase && (err == nil || err == errOnlyHeader):
			s.endBase(part.size)
		case err == nil, errors.Is(err, aof.ErrTruncated) && i == len(parts)-1 && !s.inBase:
		case s.inBase || ctx.Err() != nil:
			return fmt.Errorf("cannot read %s: %w%s", part.Name(), err, advice)
		default:
			s.damage = fmt.Errorf("%s is damaged: %w%s", part.Name(), err, advice)
			return nil
		}
	}
	return nil
}

// endBase makes the data so far the earliest state that can be restored.
func (s *nodeScanner) endBase(size int64) {
	s.end.end, s.end.time = size, cmp.Or(s.end.time, s.files.parts[0].lastSecond())
	s.base, s.last, s.inBase = s.end, s.end, false
	s.pass(s.end.offset)
}

func (s *nodeScanner) pass(from uint64) {
	if s.passed != nil && !s.inBase {
		s.passed(from, s.end)
	}
}

// Snapshot implements aof.Sink.
func (s *nodeScanner) Snapshot(r *bufio.Reader) error {
	part := s.files.parts[s.end.file]
	if s.end.file > 0 {
		return errors.New("only the first file may begin with a snapshot")
	}
	if part.isSnapshot() {
		info, _, err := rdb.ReadHeader(r)
		s.begin(info, part.size)
		return cmp.Or(err, errOnlyHeader)
	}
	isBase := s.inBase
	s.inBase = true
	info, size, err := rdb.Check(r, func(rdb.Entry) {})
	if s.begin(info, size); isBase && size < part.size { // a file of Redis before 7.0, to which it has appended
		s.end.time = 0
	} else if err == nil && !isBase {
		s.endBase(size)
	}
	return err
}

// begin takes the position and the time from the header of a snapshot of the given size.
func (s *nodeScanner) begin(info rdb.Info, size int64) {
	info = info.AsLogBase()
	s.end = place{epoch: info.DataEpoch, offset: info.StreamOffset, id: info.StreamID, time: info.Created,
		sum: xxh3.HashString(fmt.Sprint(info.Created, info.UsedMemory, size))}
	s.ids[info.StreamID] = info.StreamOffset
	if order, err := store.ParseScanOrder(info.ScanOrder); err == nil {
		s.lineage = order.Lineage()
	}
}

// Place implements aof.Sink.
func (s *nodeScanner) Place(p aof.Place) error {
	switch {
	case p.For == aof.EarlierReleases:
		return nil
	case s.end.id != "" && p.Offset > s.end.offset:
		return fmt.Errorf("the writes between the replication offsets %d and %d are missing", s.end.offset, p.Offset)
	case p.ID != s.end.id:
		s.second = 0 // the next master may write no records
	}
	s.end.id, s.end.epoch, s.end.offset, s.ids[p.ID] = p.ID, p.Epoch, p.Offset, p.Offset
	s.pass(p.Offset)
	return nil
}

// Unit implements aof.Sink.
func (s *nodeScanner) Unit(u *aof.Unit) error {
	from := s.end.offset
	s.end.offset += u.Size()
	s.ids[s.end.id] = s.end.offset
	s.readRecords(u)
	if !u.Writes() {
		s.pass(from + 1)
		return nil
	}
	if s.end.id == "" {
		s.end.sum = xxh3.HashSeed(u.Raw, s.end.sum)
	}
	if s.inBase {
		s.end.time = u.Stamp
		return nil
	}
	s.end.end, s.end.time = u.End, cmp.Or(s.second, u.Stamp)
	s.wrote(u, write{s.end.time, s.last, true})
	s.addWrite(s.end)
	s.pass(s.end.offset)
	return nil
}

// readRecords notes a new epoch, and the master's time. That time is preferred to a timestamp, because a
// replica stamps a write when it arrives.
func (s *nodeScanner) readRecords(u *aof.Unit) {
	for _, c := range u.Commands {
		payload := c.Record()
		if epoch, _, ok := repl.ParseEpochPayload(payload); ok {
			s.end.epoch, s.second = epoch, 0
		} else if r, ok := repl.ParseBackupRecord(payload); ok {
			s.second = r.Time
		}
	}
}
