package persist

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"syscall"
	"time"

	"holdfast/backend/internal/format/aof"
	"holdfast/backend/internal/rdb"
	"holdfast/backend/internal/repl"
	"holdfast/backend/protocol"
)

func (f Files) readSnapshot() (s snapshotState, err error) {
	modified, err := f.read(f.Snapshot, func(data *io.SectionReader) error {
		info, empty, err := rdb.ReadHeader(f.Watch(data))
		s = snapshotState{stateOf(info), empty}
		return err
	})
	s.modified = modified
	return s, err
}

// snapshotDamaged reports whether the snapshot contradicts its checksum.
func (f Files) snapshotDamaged() (damaged bool) {
	_, _ = f.read(f.Snapshot, func(data *io.SectionReader) error { // loading reports a file that cannot be opened
		_, damaged = rdb.VerifySum(data)
		return nil
	})
	return damaged
}

// arrival returns when the file was last written, renamed or linked; zero if that is unknown.
func arrival(path string) time.Time {
	var stat syscall.Stat_t
	if err := syscall.Stat(path, &stat); err != nil {
		return time.Time{}
	}
	return time.Unix(stat.Ctim.Unix())
}

func stateOf(info rdb.Info) fileState {
	return fileState{id: info.StreamID, at: protocol.Position{Epoch: info.DataEpoch, Offset: info.StreamOffset},
		lineage: info.ScanOrder, created: info.Created}
}

// readLog finds the replication position at the end of the append-only files, without executing their
// commands. If the base file is in RDB format, it reads only that file's header.
func (f Files) readLog() (log logState, err error) {
	paths := f.Log.Paths()
	for i, path := range paths {
		modified, err := f.read(path, func(data *io.SectionReader) error {
			file := aof.Sequence{Edited: func(*aof.Fault) {}} // loading decides whether an edit is allowed
			return file.Read(f.Watch(data), aof.Input{Data: data, Last: i == len(paths)-1}, &log)
		})
		if err != nil && !errors.Is(err, errSkipFile) && !errors.Is(err, aof.ErrTruncated) && !errors.Is(err, aof.ErrBase) {
			return log, err
		}
		if log.modified = modified; i == 0 {
			log.baseModified = modified
		}
	}
	return log, nil
}

func (f Files) read(path string, parse func(*io.SectionReader) error) (modified time.Time, err error) {
	file, err := os.Open(path)
	if err != nil {
		return modified, err
	}
	defer file.Close()
	stat, err := file.Stat()
	if err != nil {
		return modified, err
	}
	if err = parse(io.NewSectionReader(file, 0, stat.Size())); err != nil {
		err = fmt.Errorf("%s: %w", path, err)
	}
	return stat.ModTime(), err
}

var errSkipFile = errors.New("the rest of the file is not needed")

// Snapshot implements aof.Sink.
func (l *logState) Snapshot(r *bufio.Reader) error {
	info, _, err := rdb.ReadHeader(r)
	if err != nil {
		return err
	}
	l.fileState = stateOf(info.AsLogBase())
	return errSkipFile
}

// Unit implements aof.Sink.
func (l *logState) Unit(u *aof.Unit) error {
	l.at.Offset += u.Size()
	for _, c := range u.Commands {
		if !bytes.EqualFold(c.Args[0], []byte("ping")) {
			continue
		}
		if epoch, _, ok := repl.ParseEpochPayload(c.Args[len(c.Args)-1]); ok {
			l.at.Epoch = epoch
		}
	}
	return nil
}

// Place implements aof.Sink.
func (l *logState) Place(p aof.Place) error {
	if p.For == aof.EarlierReleases {
		return nil
	}
	if p.ID != l.id {
		l.formerIDs = append(l.formerIDs, l.id)
	}
	l.id, l.at = p.ID, protocol.Position{Epoch: p.Epoch, Offset: p.Offset}
	return nil
}
