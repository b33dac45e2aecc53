package protocol

import (
	"bytes"
	"strconv"

	"holdfast/backend/resp"
)

// CapCursors is the capability of a node to resume subscriptions at a Cursor. A proxy that declares it to a
// sentinel learns which failovers have lost nothing.
const CapCursors = "cursors"

// EventLevel says when a master raises keyspace events. Each level includes the lower ones.
type EventLevel uint64

// The levels of notify-keyspace-events.
const (
	NoEvents        EventLevel = iota
	EventsAtRemoval            // when a key expires or is evicted
	EventsAtChange             // at other changes too
	EventsAtRead               // even without a change (keymiss)
)

// Cursor is a subscriber link's place in the messages of a group. The link has received all messages before
// Position, and some frames since. The node sends a cursor with both counts 0, and the proxy counts on.
type Cursor struct {
	Position
	Messages uint64 // frames of other channels than those of keyspace events
	Keyspace uint64 // frames of those channels; they are counted apart because another master's log lacks the events

	Log    uint64 // identifies the message log of the node that issued the cursor
	Index  uint64 // the place in that log; unlike Position, it is exact for keyspace events too
	Client uint64 // the link's client ID at that node

	Events  EventLevel // the master's setting
	Drained bool       // the master has stopped for a switchover, so its epoch has no more messages
}

// EventPrefix begins the names of the channels of keyspace events.
const EventPrefix = "__key"

// Counter returns the field that counts the frames of a channel.
func (c *Cursor) Counter(channel []byte) *uint64 {
	if bytes.HasPrefix(channel, []byte(EventPrefix)) {
		return &c.Keyspace
	}
	return &c.Messages
}

// cursorTag takes the place of the run ID in a ReplicaConfirmed frame. A link may move to a proxy of an earlier
// release, which ignores an unknown replica but would pass a frame of an unknown kind on to its client.
const cursorTag = "cursor"

// cursorFields is the number of integers that encode a Cursor.
const cursorFields = 9

func (c Cursor) fields() [cursorFields]uint64 {
	drained := uint64(0)
	if c.Drained {
		drained = 1
	}
	return [...]uint64{c.Epoch, c.Offset, c.Messages, c.Log, c.Index, c.Client, uint64(c.Events), drained, c.Keyspace}
}

func cursorOf(f [cursorFields]uint64) Cursor {
	return Cursor{Position{f[0], f[1]}, f[2], f[8], f[3], f[4], f[5], EventLevel(f[6]), f[7] != 0}
}

// AppendCursor appends the frame that gives a subscriber link a new cursor.
func AppendCursor(b []byte, c Cursor) []byte {
	b = append(b, ">11\r\n+hfa\r\n+"+cursorTag+"\r\n"...)
	for _, n := range c.fields() {
		b = resp.AppendInt(b, int64(n))
	}
	return b
}

// Cursor decodes a frame of the kind MessageCursor.
func (f Frame) Cursor() Cursor {
	var fields [cursorFields]uint64
	rest := f.Text
	for i := range fields {
		fields[i], rest = cutInteger(rest)
	}
	return cursorOf(fields)
}

// CursorsArgs returns the request that makes a master send cursors on a link while it is subscribed.
func CursorsArgs() []string { return []string{"HOLDFAST", "CURSORS"} }

// ResumeArgs returns the request that begins to resume subscriptions at c. The subscriptions follow, and then
// ReplayArgs. epoch is the newest epoch that the proxy knows to have lost no message since c.
func ResumeArgs(epoch uint64, c Cursor) []string {
	args := []string{"HOLDFAST", "RESUME", strconv.FormatUint(epoch, 10)}
	for _, n := range c.fields() {
		args = append(args, strconv.FormatUint(n, 10))
	}
	return args
}

// EventsMissing is the status with which a master accepts RESUME although an earlier master may have raised
// keyspace events after the cursor. It cannot replay those.
const EventsMissing = "NOEVENTS"

// ParseResumeArgs reads the arguments after HOLDFAST RESUME.
func ParseResumeArgs(args [][]byte) (epoch uint64, c Cursor, ok bool) {
	var numbers [1 + cursorFields]uint64
	if len(args) != len(numbers) {
		return 0, c, false
	}
	for i, arg := range args {
		n, err := strconv.ParseUint(string(arg), 10, 63)
		if err != nil {
			return 0, c, false
		}
		numbers[i] = n
	}
	return numbers[0], cursorOf([cursorFields]uint64(numbers[1:])), true
}

// ReplayArgs returns the request for the messages that a resuming link has missed.
func ReplayArgs() []string { return []string{"HOLDFAST", "REPLAY"} }
