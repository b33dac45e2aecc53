package pubsub

import (
	"bytes"
	"fmt"

	"holdfast/backend/protocol"
)

// Describe lists the messages since both logs are complete, without keyspace events, which only a master logs.
func (l *Log) Describe(other *Log) (lines []string) {
	own := l.messagesBeside(other)
	// The floor of a log that has overflowed lies within a unit, where a master and a replica place a message differently.
	if other.first > 0 && l.floor.Before(other.floor) {
		own = own[max(0, len(own)-len(other.messagesBeside(l))):]
	}
	for i, text := range own {
		lines = append(lines, fmt.Sprintf("message %d on %s", i, text))
	}
	return lines
}

func (l *Log) messagesBeside(other *Log) (lines []string) {
	from := l.floor
	if from.Before(other.floor) {
		from = other.floor
	}
	index, ok := l.Find(protocol.Cursor{Position: from})
	for ok && other.id != 0 && index < l.end {
		var m Message
		c := l.chunkAt(index)
		if m, index = c.read(max(index, c.index)); !bytes.HasPrefix(m.Channel, []byte("__key")) {
			lines = append(lines, fmt.Sprintf("%s: %.80s", m.Channel, m.Payload))
		}
	}
	return lines
}
