package pubsub

import (
	"errors"
	"maps"
	"slices"
	"strings"

	"holdfast/backend/command"
	"holdfast/backend/protocol"
)

// The reasons why a subscriber cannot resume.
var (
	ErrBeyondLog = errors.New("the node's message log does not reach back to the subscriber's last message")
	ErrAhead     = errors.New("the subscriber has received messages that the node lacks")
)

// Limits of one step of a replay, which holds the engine lock.
const (
	stepMatches = 8192 // comparisons of a message with a subscription
	stepBytes   = 256 << 10
)

// Replay reads from a Log the messages that a subscriber has missed.
type Replay struct {
	log   *Log
	id    uint64          // of the log, which may be reset between two steps
	index uint64          // of the next message
	skip  protocol.Cursor // counts how many of the next frames the subscriber already has
}

// Replay begins a replay at c.
func (l *Log) Replay(c protocol.Cursor) (*Replay, error) {
	index, ok := l.Find(c)
	if !ok {
		return nil, ErrBeyondLog
	}
	return &Replay{log: l, id: l.id, index: index, skip: c}, nil
}

// Step appends some more frames for the subscriptions s to b, in the order in which Hub.Publish sends them. done is
// true at the end of the log, and with an error.
func (r *Replay) Step(b []byte, proto int, s *Subscriptions) (_ []byte, done bool, err error) {
	if r.id != r.log.id || !r.log.Has(r.index) {
		return b, true, ErrBeyondLog
	}
	var patterns [][]byte
	for _, pattern := range slices.Sorted(maps.Keys(s.names[Patterns])) {
		patterns = append(patterns, []byte(pattern))
	}
	for matches, limit := 0, len(b)+stepBytes; r.index < r.log.end; matches += 1 + len(patterns) {
		if matches > stepMatches || len(b) > limit {
			return b, false, nil
		}
		var m Message
		m, r.index = r.log.Read(r.index)
		if _, has := s.names[channelKind(m.Shard)][string(m.Channel)]; has && r.isNew(m.Channel) {
			b = AppendMessage(b, proto, channelKind(m.Shard), "", m.Channel, m.Payload)
		}
		for _, pattern := range patterns {
			if !m.Shard && command.Match(pattern, m.Channel, false) && r.isNew(m.Channel) {
				b = AppendMessage(b, proto, Patterns, string(pattern), m.Channel, m.Payload)
			}
		}
	}
	if r.skip.Messages > 0 || r.skip.Keyspace > 0 {
		return b, true, ErrAhead
	}
	return b, true, nil
}

// isNew counts one frame, and reports whether the subscriber lacks it.
func (r *Replay) isNew(channel []byte) bool {
	left := r.skip.Counter(channel)
	if *left == 0 {
		return true
	}
	*left--
	return false
}

// Changes records where a replica has applied changes for which its master may have raised keyspace events. The
// replica cannot reproduce those: it gets a DEL for an expiry, for example.
type Changes struct {
	removal, change protocol.Position // of the last DEL or UNLINK, and of the last change of any kind
	announced       protocol.Position // of the last change that raises an event under the replica's own setting
}

// Note records a replicated command that changes data. level is the replica's own setting.
func (c *Changes) Note(name string, at protocol.Position, level protocol.EventLevel) {
	removes := name == "del" || name == "unlink"
	if c.change = at; removes {
		c.removal = at
	}
	if level >= protocol.EventsAtChange || removes && level == protocol.EventsAtRemoval {
		c.announced = at
	}
}

// MayHaveEvents reports whether another master may have raised keyspace events after the cursor. epoch is the
// node's own. The cursor has that master's setting; a later CONFIG SET has reached this node too.
func (c *Changes) MayHaveEvents(since protocol.Cursor, epoch uint64) bool {
	after := func(at protocol.Position) bool { return !at.Before(since.Position) }
	return after(c.announced) ||
		since.Events >= protocol.EventsAtRemoval && after(c.removal) ||
		since.Events >= protocol.EventsAtChange && after(c.change) ||
		since.Events >= protocol.EventsAtRead && !since.Drained && since.Epoch != epoch
}

// mayMatchEvents reports whether a channel or pattern may deliver keyspace events.
func (k Kind) mayMatchEvents(name string) bool {
	if i := strings.IndexAny(name, `*?[\`); k == Patterns && i >= 0 && strings.HasPrefix(protocol.EventPrefix, name[:i]) {
		return true
	}
	return k != Shards && strings.HasPrefix(name, protocol.EventPrefix)
}
