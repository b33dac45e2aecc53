package snapshot

import (
	"os"
	"slices"

	"holdfast/backend/internal/rdb"
)

// spill is a temporary file for encoded snapshot data that exceeds the memory limit. That happens when
// writes force keys to be encoded faster than the receiver reads them. The file is unlinked, so it
// vanishes with the process.
type spill struct {
	file *os.File // nil until it is needed
	size int64
	read []byte // reused buffer into which spill.get reads from the file
}

// part is a chunk of a snapshot that waits to be written. It is either in memory (Piece) or, if size
// is not 0, a byte range of the temporary spill file.
type part struct {
	rdb.Piece
	from, size int64
}

// put appends p to the spill file and returns its location there. The strings of a spilled piece
// remain uncompressed in the snapshot.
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

// get returns the data of p, reading it from the spill file if it is not in memory. The result is
// valid until the next call. get needs no lock.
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
