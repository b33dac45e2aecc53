package pubsub

import (
	"encoding/binary"
	"math/rand/v2"
	"slices"
	"sort"

	"holdfast/backend/netio/bufpool"
	"holdfast/backend/protocol"
)

const (
	// LogSize is the most memory that the messages of a Log take, in bytes.
	LogSize = 16 << 20

	chunkSize  = 64 << 10
	headerSize = 25 // epoch, offset, the lengths of channel and payload, and the shard flag

	// chunkMessages is the most messages in a chunk. It limits only the room that is left behind a large message.
	chunkMessages = chunkSize / headerSize
)

// Message is one published message or keyspace event.
type Message struct {
	At               protocol.Position // within the unit of the replication stream that carries or caused it, before its end
	Shard            bool
	Channel, Payload []byte
}

// Log keeps a node's latest messages, so that subscribers can resume. An index identifies a place in the log,
// and grows with the memory that the messages take. The zero value is a log that has not begun. The engine
// lock guards it.
type Log struct {
	id     uint64 // 0 until Begin
	chunks []chunk
	size   int // sum of the chunks' capacities

	// The log has every message from these two places on.
	floor protocol.Position
	first uint64

	end      uint64 // the index after the last message
	appended int    // counts the messages

	matches matchCache
}

// chunk holds consecutive messages.
type chunk struct {
	data  []byte
	index uint64            // of data[0]
	last  protocol.Position // of the last message
	count int               // of the messages

	directory *directory // nil until a replay needs it
}

func (c *chunk) end() uint64 { return c.index + uint64(len(c.data)) }

// Begin declares that the log gets every message from the given position on. It does nothing if the log has begun.
func (l *Log) Begin(at protocol.Position) {
	if l.id == 0 {
		l.id, l.floor = rand.Uint64()>>1|1, at
	}
}

// Reset empties the log, which then has to begin again.
func (l *Log) Reset() {
	for len(l.chunks) > 0 {
		l.dropOldest()
	}
	*l = Log{}
}

// ID returns a number that changes with each Begin.
func (l *Log) ID() uint64 { return l.id }

// End returns the index after the last message.
func (l *Log) End() uint64 { return l.end }

// Append copies a message into the log, and drops the oldest ones to make room.
func (l *Log) Append(m Message) {
	size := headerSize + len(m.Channel) + len(m.Payload)
	if size > LogSize/2 {
		l.skip(m.At, size)
		return
	}
	c := l.roomFor(size)
	b := binary.LittleEndian.AppendUint64(c.data, m.At.Epoch)
	b = binary.LittleEndian.AppendUint64(b, m.At.Offset)
	b = binary.LittleEndian.AppendUint32(b, uint32(len(m.Channel)))
	b = binary.LittleEndian.AppendUint32(b, uint32(len(m.Payload)))
	if b = append(b, 0); m.Shard {
		b[len(b)-1] = 1
	}
	c.data, c.last = append(append(b, m.Channel...), m.Payload...), m.At
	l.end, l.appended, c.count = c.end(), l.appended+1, c.count+1
}

// skip makes the log start after a message that is too large to keep.
func (l *Log) skip(at protocol.Position, size int) {
	for len(l.chunks) > 0 {
		l.dropOldest()
	}
	l.end += uint64(size)
	l.startAfter(at, l.end)
}

// roomFor returns the last chunk, after adding one if size bytes do not fit.
func (l *Log) roomFor(size int) *chunk {
	if n := len(l.chunks); n > 0 {
		c := &l.chunks[n-1]
		if len(c.data)+size <= cap(c.data) && c.count < chunkMessages {
			return c
		}
		l.end = c.index + uint64(cap(c.data))
	}
	data := bufpool.Get(max(size, chunkSize))[:0]
	for len(l.chunks) > 0 && l.size+cap(data) > LogSize {
		l.dropOldest()
	}
	l.size += cap(data)
	l.chunks = append(l.chunks, chunk{data: data, index: l.end})
	return &l.chunks[len(l.chunks)-1]
}

func (l *Log) dropOldest() {
	c := l.chunks[0]
	l.chunks = slices.Delete(l.chunks, 0, 1)
	l.size -= cap(c.data)
	l.startAfter(c.last, c.end())
	bufpool.Put(c.data)
}

func (l *Log) startAfter(last protocol.Position, index uint64) {
	last.Offset++
	if l.first = index; l.floor.Before(last) {
		l.floor = last
	}
}

// Has reports whether the log still has every message from index on.
func (l *Log) Has(index uint64) bool { return l.first <= index && index <= l.end }

// Find returns the index of the first message after the place that c names, apart from c.Messages. ok is false if
// the log does not reach back so far.
func (l *Log) Find(c protocol.Cursor) (index uint64, ok bool) {
	switch {
	case l.id == 0:
		return 0, false
	case c.Log == l.id:
		return c.Index, l.Has(c.Index)
	case c.Before(l.floor):
		return 0, false
	}
	i := sort.Search(len(l.chunks), func(i int) bool { return !l.chunks[i].last.Before(c.Position) })
	if i == len(l.chunks) {
		return l.end, true
	}
	for index = l.chunks[i].index; ; {
		m, next := l.chunks[i].read(index)
		if !m.At.Before(c.Position) {
			return index, true
		}
		index = next
	}
}

// chunkAt returns the chunk with the first message from index on. The log must have that index, and it must be below
// End. The chunk is valid until the next Append.
func (l *Log) chunkAt(index uint64) *chunk {
	return &l.chunks[sort.Search(len(l.chunks), func(i int) bool { return l.chunks[i].end() > index })]
}

func (c *chunk) read(index uint64) (m Message, next uint64) {
	b := c.data[index-c.index:]
	channelEnd := headerSize + binary.LittleEndian.Uint32(b[16:])
	end := channelEnd + binary.LittleEndian.Uint32(b[20:])
	at := protocol.Position{Epoch: binary.LittleEndian.Uint64(b), Offset: binary.LittleEndian.Uint64(b[8:])}
	return Message{at, b[24] == 1, b[headerSize:channelEnd], b[channelEnd:end]}, index + uint64(end)
}
