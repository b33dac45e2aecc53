package repl

import (
	"bytes"
	"errors"
	"strings"
)

// The append-only file omits Pub/Sub messages, so a node that has loaded it cannot rebuild those bytes
// of its backlog. It puts a filler of the same length in their place: spaces, followed by the
// record PING hf:gap. A replica that lags can then still resync partially. The rules:
//
//  1. A replica may resume at the end of any omitted message. A filler can be parsed from each of these
//     offsets, because its record is shorter than the shortest message.
//  2. Spaces end no unit. A replica therefore stops only at offsets at which the original stream has
//     the end of a unit too, and can continue there with any node.
//  3. Only replicas that have sent capFiller receive a filler. The others cannot parse it.

const (
	capFiller = "filler"

	// FillerPayload is the argument of the PING that ends a filler.
	FillerPayload = "hf:gap"
	fillerRecord  = "*2\r\n$4\r\nPING\r\n$6\r\n" + FillerPayload + "\r\n"

	maxFiller = 16 << 20 // a replica buffers a filler whole
)

var (
	spaces    = strings.Repeat(" ", 4<<10)
	errFiller = errors.New("the stream has a filler for omitted messages, which the replica does not support")
)

// IsMessage reports whether name is that of a command that publishes a message.
func IsMessage(name []byte) bool { return is(name, "publish") || is(name, "spublish") }

// replayOmitted appends raw, which is empty or a transaction, to the backlog, with a filler of size
// bytes. If the filler does not fit, the backlog loses what precedes it.
func (s *Stream) replayOmitted(raw []byte, size uint64) {
	end := s.log.Written() + uint64(len(raw)) + size
	s.fillerEnd.Store(end)
	body, framed := bytes.CutSuffix(raw, []byte(execCommand))
	most := min(s.log.Size(), maxFiller)
	if s.stamps.Uploaded() > 0 { // the backup may lack writes before the messages
		most = min(s.log.Capacity(), maxFiller)
	}
	if len(raw) == 0 && size > most {
		s.log.Reset(end - most)
		size = most
	}
	if size < uint64(len(fillerRecord)) || size > most || len(raw) > 0 && !framed {
		s.log.Reset(end)
		return
	}
	s.log.Append(body)
	for left := int(size) - len(fillerRecord); left > 0; left -= len(spaces) {
		s.log.AppendString(spaces[:min(left, len(spaces))])
	}
	s.log.AppendString(fillerRecord)
	s.log.Append(raw[len(body):])
}

// FillerEnd returns the offset before which the stream may lack messages, or 0. Any goroutine may call it.
func (s *Stream) FillerEnd() uint64 { return s.fillerEnd.Load() }

// MessagesEnd returns the offset after which the published stream has neither messages nor fillers. Any
// goroutine may call it.
func (s *Stream) MessagesEnd() uint64 { return s.messagesEnd.Load() }

// DropUnableToFill disconnects the replicas that do not support fillers. The caller has relayed a batch
// with a filler, and publishes it afterwards.
func (m *Feeds) DropUnableToFill() {
	for _, f := range m.all() {
		if !f.hello.KnowsFiller {
			f.end(errFiller)
		}
	}
}

// admitToFiller changes a request to a full resync if the replica would receive a filler that it does not
// support.
func (f *feed) admitToFiller(q *Request) {
	if !f.hello.KnowsFiller && q.Pos < f.m.cfg.Stream.FillerEnd() {
		q.ID = "?"
	}
}

// AnnounceSkipped tells the replicas of a standby that messages of its source are missing here. It reports whether it
// has appended a record.
func (s *Stream) AnnounceSkipped() bool {
	active := s.active.Load()
	if active {
		s.appendRecord([]byte(skippedPayload))
	}
	return active
}
