package snapshot

import (
	"os"
	"slices"

	"holdfast/backend/internal/rdb"
)

// spill is a file for parts of a snapshot that may not wait in memory, because commands add them
// faster than the receiver reads. The file has no name, so it vanishes with the process.
type spill struct {
	file *os.File // nil until it is needed
	size int64
	read []byte // the last result of get
}

// part is a part of a snapshot that waits to be written: a piece in memory, or size bytes of the
// spill file.
type part struct {
	rdb.Piece
	from, size int64
}

// put moves a piece to the file. Its strings are not compressed any more.
func (s *spill) put(dir string, p rdb.Piece) (part, error) {
	if s.file == nil {
		file, err := os.CreateTemp(dir, "temp-spill-*.rdb")
		if err != nil {
			return part{}, err
		}
		s.file = file
		if err := os.Remove(file.Name()); err != nil {
			return part{}, err
		}
	}
	n, err := s.file.WriteAt(p.Bytes, s.size)
	spilled := part{from: s.size, size: int64(n)}
	s.size += int64(n)
	return spilled, err
}

// get returns the piece of a part, valid until the next call. It needs no lock.
func (s *spill) get(p part) (rdb.Piece, error) {
	if p.size == 0 {
		return p.Piece, nil
	}
	s.read = slices.Grow(s.read[:0], int(p.size))[:p.size]
	_, err := s.file.ReadAt(s.read, p.from)
	return rdb.Piece{Bytes: s.read}, err
}

func (s *spill) close() {
	if s.file != nil {
		s.file.Close()
	}
}
