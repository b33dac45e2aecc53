package archive

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
	"sync"

	"github.com/klauspost/compress/zstd"

	"holdfast/backend/internal/encryption"
	"holdfast/backend/internal/format/aof"
	"holdfast/backend/internal/repl"
)

// A segment is one zstd frame with a checksum. It has four annotations, and then the replication stream from the
// end of one unit to the end of another (see repl.Excerpt):
//
//	#HF:<replication id>:<offset of the first byte>:<the master's epoch>
//	#HISTORY:<the master's repl.History>
//	#FORMER:<former replication id>@<offset up to which its stream is the same>,…
//	#ORIGIN:<SegmentWriter.Began> <SegmentWriter.Seen> …
//
// Masters have no private key, so the encryption.Label of an encrypted segment repeats them, and adds:
//
//	#SINCE:<the second of its first write, or NoWrite>
const (
	sincePrefix   = "#SINCE:"
	historyPrefix = "#HISTORY:"
	formerPrefix  = "#FORMER:"
	originPrefix  = "#ORIGIN:"
)

const (
	maxAncestors = 16      // in one header; the headers of earlier terms name the older ones
	maxHeader    = 8 << 10 // bytes; well above the longest
	maxWindow    = 8 << 20 // bytes of memory that a frame may demand of its decoder
	maxReserved  = 1 << 30 // bytes that are allocated before they arrive, since a name can state any length
)

// NoWrite stands for the time of the first write in a segment that has none.
const NoWrite int64 = -1

// SegmentWriter compresses and encrypts segments, one after the other. The zero value is ready to use.
type SegmentWriter struct {
	Recipients encryption.Recipients
	Began      int64    // when the term began, in Unix seconds
	Seen       []string // the replication ids of the last masters that this process has been, or replicated from
	enc        *zstd.Encoder
}

// Write writes a segment to w. h is the master's history, and stream has its stream from the given offset on.
func (s *SegmentWriter) Write(w io.Writer, h *repl.History, from uint64, since int64, stream io.Reader) (err error) {
	if s.enc == nil {
		s.enc, err = zstd.NewWriter(nil, zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithEncoderConcurrency(1), zstd.WithWindowSize(1<<20))
		if err != nil {
			return err
		}
	}
	header := encodeHeader(h, from)
	header = fmt.Appendf(header, "%s%d %s\r\n", originPrefix, s.Began, strings.Join(s.Seen, " "))
	note := fmt.Appendf(nil, "%s%s%d\r\n", header, sincePrefix, since)
	return s.Recipients.Encrypt(w, note, func(w io.Writer) error {
		s.enc.Reset(w)
		if _, err := io.Copy(s.enc, io.MultiReader(bytes.NewReader(header), stream)); err != nil {
			return err
		}
		return s.enc.Close()
	})
}

func encodeHeader(h *repl.History, from uint64) []byte {
	header := aof.AppendPlace(nil, aof.Place{ID: h.ID, Offset: from, Epoch: h.DataEpoch()})
	return fmt.Appendf(header, "%s%s\r\n%s%s\r\n", historyPrefix, h, formerPrefix, repl.FormatAncestors(recentAncestors(h)))
}

func recentAncestors(h *repl.History) []repl.Ancestor {
	all := h.Ancestors()
	return all[max(0, len(all)-maxAncestors):]
}

// segment is the content of a segment.
type segment struct {
	former     string // the annotation, without its prefix
	origin     string // likewise
	recipients string // as in an encryption.Label
	since      int64  // from the label, if the key is missing
	stream     []byte
}

var decoders sync.Pool // of *zstd.Decoder

// decodeSegment reads a segment, and checks it against its name. With encryption.ErrKey it returns all but the stream.
func decodeSegment(o *object, d *download) (segment, error) {
	in, label, err := d.decrypt()
	content := label.Note
	if err == nil {
		content, err = decompress(in, int64(o.length())+maxHeader)
	}
	if err != nil && !errors.Is(err, encryption.ErrKey) {
		return segment{}, err
	}
	stream, ok := bytes.CutPrefix(content, aof.AppendPlace(nil, aof.Place{ID: o.term.ID, Offset: o.from, Epoch: o.term.Epoch}))
	if !ok {
		return segment{}, errors.New("its header does not have the position in its name")
	}
	s := segment{recipients: label.Recipients}
	for len(stream) > 0 && stream[0] == '#' {
		var line []byte
		line, stream, _ = bytes.Cut(stream, []byte("\r\n"))
		if former, ok := bytes.CutPrefix(line, []byte(formerPrefix)); ok {
			s.former = string(former)
		} else if origin, ok := bytes.CutPrefix(line, []byte(originPrefix)); ok {
			s.origin = string(origin)
		} else if since, ok := bytes.CutPrefix(line, []byte(sincePrefix)); ok {
			s.since, _ = strconv.ParseInt(string(since), 10, 64) // 0 proves nothing
		}
	}
	s.stream = stream
	if err == nil && uint64(len(stream)) != o.length() {
		return segment{}, fmt.Errorf("it does not have the %d bytes that its name states", o.length())
	}
	return s, err
}

// decompress returns the content, or limit+1 bytes of it if it is longer than limit.
func decompress(in io.Reader, limit int64) (_ []byte, err error) {
	dec, _ := decoders.Get().(*zstd.Decoder)
	if dec == nil {
		if dec, err = zstd.NewReader(nil, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxWindow(maxWindow)); err != nil {
			return nil, err
		}
	}
	defer decoders.Put(dec)
	if err := dec.Reset(in); err != nil {
		return nil, err
	}
	content := bytes.NewBuffer(make([]byte, 0, min(limit, maxReserved)+bytes.MinRead))
	_, err = content.ReadFrom(io.LimitReader(dec, limit+1))
	return content.Bytes(), err
}
