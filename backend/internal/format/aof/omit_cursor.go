package aof

import (
	"bytes"

	"holdfast/backend/internal/repl"
)

// cursor reads valid RESP that is split into pieces at arbitrary places.
type cursor struct {
	rest   []byte // the unread part of the current piece
	pieces [][]byte
	at     int // number of bytes read
}

func (c *cursor) more() bool {
	for len(c.rest) == 0 && len(c.pieces) > 0 {
		c.rest, c.pieces = c.pieces[0], c.pieces[1:]
	}
	return len(c.rest) > 0
}

// take reads at most n bytes of the current piece.
func (c *cursor) take(n int) []byte {
	b := c.rest[:min(n, len(c.rest))]
	c.rest, c.at = c.rest[len(b):], c.at+len(b)
	return b
}

// number reads a header line, and returns the number in it.
func (c *cursor) number() (n int) {
	for c.more() {
		for i, b := range c.rest {
			if b == '\n' {
				c.take(i + 1)
				return n
			}
			if b-'0' <= 9 {
				n = n*10 + int(b-'0')
			}
		}
		c.take(len(c.rest))
	}
	return n
}

// word reads an argument, and returns as much of its beginning as fits in room.
func (c *cursor) word(room []byte) []byte {
	size := c.number()
	room = room[:min(size, len(room))]
	for done := 0; done < size+2 && c.more(); {
		b := c.take(size + 2 - done)
		if done < len(room) {
			copy(room[done:], b)
		}
		done += len(b)
	}
	return room
}

type cmdKind int

const (
	cmdOther cmdKind = iota
	cmdMessage
	cmdBlanks
	cmdMark
	cmdReport  // hf:confirmed
	cmdControl // any other command that changes nothing: SELECT, REPLCONF, a heartbeat or a record
	cmdMulti
	cmdExec
)

// command reads one command or a series of spaces and newlines.
func (c *cursor) command() cmdKind {
	if c.rest[0] != '*' {
		if rest := bytes.TrimLeft(c.rest, " \r\n"); len(rest) < len(c.rest) {
			c.take(len(c.rest) - len(rest))
			return cmdBlanks
		}
	}
	var room [2][16]byte // longer than every name and prefix below
	var name, payload []byte
	count := c.number()
	for i := range count {
		switch {
		case i == 0:
			name = c.word(room[0][:])
		case count == 2:
			payload = c.word(room[1][:])
		default:
			c.word(nil)
		}
	}
	ping := count == 2 && bytes.EqualFold(name, []byte("ping"))
	switch {
	case repl.IsMessage(name), ping && string(payload) == repl.FillerPayload:
		return cmdMessage
	case ping && (repl.IsMark(payload) || repl.IsReplies(payload)):
		return cmdMark
	case ping && repl.IsConfirmed(payload):
		return cmdReport
	case count == 1 && bytes.EqualFold(name, []byte("multi")):
		return cmdMulti
	case count == 1 && bytes.EqualFold(name, []byte("exec")):
		return cmdExec
	case bytes.EqualFold(name, []byte("select")), !writes(name, payload):
		return cmdControl
	}
	return cmdOther
}
