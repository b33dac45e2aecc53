package archive

import (
	"io"

	"github.com/klauspost/compress/zstd"

	"holdfast/backend/internal/aof"
	"holdfast/backend/internal/repl"
)

// A segment is one zstd frame with a checksum. It has two annotations, and then the replication stream byte
// for byte, from the end of one unit to the end of another:
//
//	#HF:<replication id>:<offset of the first byte>:<the master's epoch>
//	#HISTORY:<the master's repl.History>
const historyPrefix = "#HISTORY:"

// SegmentWriter compresses segments, one after the other. The zero value is ready to use.
type SegmentWriter struct{ enc *zstd.Encoder }

// Write writes a segment to w. h is the master's history, and stream has its stream from the given offset on.
func (s *SegmentWriter) Write(w io.Writer, h *repl.History, from uint64, stream io.Reader) (err error) {
	if s.enc == nil {
		s.enc, err = zstd.NewWriter(nil, zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithEncoderConcurrency(1), zstd.WithWindowSize(1<<20))
		if err != nil {
			return err
		}
	}
	s.enc.Reset(w)
	header := aof.AppendPlace(nil, aof.Place{ID: h.ID, Offset: from, Epoch: h.DataEpoch()})
	if _, err := s.enc.Write(append(header, historyPrefix+h.String()+"\r\n"...)); err != nil {
		return err
	}
	if _, err := io.Copy(s.enc, stream); err != nil {
		return err
	}
	return s.enc.Close()
}
