package pubsub

import (
	"errors"
	"slices"
	"strings"

	"holdfast/backend/command"
	"holdfast/backend/dense"
	"holdfast/backend/protocol"
)

// The reasons why a subscriber cannot resume.
var (
	ErrBeyondLog = errors.New("the node's message log does not reach back to the subscriber's last message")
	ErrAhead     = errors.New("the subscriber has received messages that the node lacks")
)

// Limits of one step of a replay, which holds the engine lock. They are small, because a loop iteration takes a step
// for each resuming subscriber. Publishers run between the steps, so the limits rise with what they have added:
// otherwise the replay might never reach the end of the log.
const (
	stepWork  = 2048 // comparisons of a channel with a subscription or another channel
	stepBytes = 32 << 10

	catchUpMessages = 8192    // the most new messages that raise stepWork
	catchUpWork     = 4       // for each of them and each comparison that Hub.Publish would make for the subscriber
	catchUpBytes    = 1 << 20 // if more is published in every iteration, the replay falls out of the log and ends with a gap
)

// Replay reads from a Log the messages that a subscriber has missed. In each chunk it first selects the messages that
// concern the subscriber (directory.go), and reads only those.
type Replay struct {
	log      *Log
	id       uint64          // of the log, which may be reset between two steps
	index    uint64          // of the next message
	skip     protocol.Cursor // counts how many of the next frames the subscriber already has
	patterns []string        // the subscriber's, sorted
	selected selection       // in the chunk of the next message
	work     int             // comparisons so far

	end      uint64 // of the log at the last step
	appended int    // likewise
}

// Replay begins a replay at c.
func (l *Log) Replay(c protocol.Cursor) (*Replay, error) {
	index, ok := l.Find(c)
	if !ok {
		return nil, ErrBeyondLog
	}
	return &Replay{log: l, id: l.id, index: index, skip: c, end: l.end, appended: l.appended}, nil
}

// Step appends some more frames for the subscriptions s to b, in the order in which Hub.Publish sends them. done is
// true at the end of the log, and with an error. s must not change between the steps.
func (r *Replay) Step(b []byte, proto int, s *Subscriptions) (_ []byte, done bool, err error) {
	l := r.log
	if r.id != l.id || !l.Has(r.index) {
		return b, true, ErrBeyondLog
	}
	if r.patterns == nil {
		r.patterns = slices.Sorted(s.names[Patterns].All)
	}
	maxWork := r.work + stepWork + min(l.appended-r.appended, catchUpMessages)*catchUpWork*(1+len(r.patterns))
	caughtUp := r.index + l.end - r.end // as far from the end as after the last step
	r.end, r.appended = l.end, l.appended
	for limit, hardLimit := len(b)+stepBytes, len(b)+catchUpBytes; r.index < l.end; {
		if r.work > maxWork || len(b) > min(limit, hardLimit) {
			return b, false, nil
		}
		if b = r.advance(b, proto, s); r.index <= caughtUp {
			limit = len(b) + stepBytes
		}
	}
	if r.skip.Messages > 0 || r.skip.Keyspace > 0 {
		return b, true, ErrAhead
	}
	return b, true, nil
}

// advance does the next piece of work, which is bounded by the size of a chunk or the number of patterns.
func (r *Replay) advance(b []byte, proto int, s *Subscriptions) []byte {
	c, sel := r.log.chunkAt(r.index), &r.selected
	r.index = max(r.index, c.index)
	switch {
	case r.index >= sel.chunkEnd:
		r.work += sel.begin(c, r.index, s)
	case r.index >= sel.end:
		return r.appendFrames(b, proto, s, c, r.patterns)
	case sel.compared < len(r.patterns):
		r.work += sel.addPattern(c, r.patterns[sel.compared], &r.log.matches)
	default:
		if r.index = sel.next(c, r.index); r.index < sel.end {
			return r.appendFrames(b, proto, s, c, sel.patterns)
		}
	}
	return b
}

// appendFrames appends the frames of the next message, which is in c. Of the subscriber's patterns, only the given
// ones may match.
func (r *Replay) appendFrames(b []byte, proto int, s *Subscriptions, c *chunk, patterns []string) []byte {
	var m Message
	m, r.index = c.read(r.index)
	r.work += 1 + len(patterns)
	if s.names[channelKind(m.Shard)].Has(dense.View(m.Channel)) && r.isNew(m.Channel) {
		b = AppendMessage(b, proto, channelKind(m.Shard), "", m.Channel, m.Payload)
	}
	for _, pattern := range patterns {
		if !m.Shard && command.Match([]byte(pattern), m.Channel, false) && r.isNew(m.Channel) {
			b = AppendMessage(b, proto, Patterns, pattern, m.Channel, m.Payload)
		}
	}
	return b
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
	if i := strings.IndexAny(name, wildcards); k == Patterns && i >= 0 && strings.HasPrefix(protocol.EventPrefix, name[:i]) {
		return true
	}
	return k != Shards && strings.HasPrefix(name, protocol.EventPrefix)
}
