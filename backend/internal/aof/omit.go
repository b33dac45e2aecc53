package aof

import (
	"bytes"

	"holdfast/backend/internal/repl"
)

// omitter removes Pub/Sub messages from the replication stream on its way to the file:
//
//  1. A unit that has only messages and marks is omitted whole. One annotation stands for all such units
//     in a row.
//  2. Any other transaction loses only its messages. Its annotation precedes EXEC, so that it counts if
//     and only if the transaction is complete.
//  3. A filler (see package repl) counts as a message.
//
// The omitter reads only headers and names. It copies short commands, and refers to long ones.
type omitter struct {
	in      cursor
	out     [][]byte
	text    []byte    // backs the copied parts of out
	copied  int       // length of the part of text that is in out
	kept    []stretch // the commands to keep of the current unit
	pending uint64    // bytes omitted since the last unit that was kept

	read    int    // bytes of the stream that the last pass has covered
	omitted uint64 // how many of them it has omitted
}

// stretch is a part of the stream.
type stretch struct {
	from cursor
	size int
}

const (
	copyBelow = 4 << 10   // size in bytes from which a stretch is not copied
	passBytes = 256 << 10 // a pass ends once it has copied so much
)

// pass reads whole units from the beginning of stream, and returns what to write for them, except the
// annotation for o.pending. The result is valid until the next call.
func (o *omitter) pass(stream [][]byte) [][]byte {
	if cap(o.text) > 2*passBytes {
		o.text, o.kept = nil, nil
	}
	*o = omitter{in: cursor{pieces: stream}, out: o.out[:0], text: o.text[:0], kept: o.kept}
	for o.in.more() && len(o.text) < passBytes && len(o.out) < maxPieces/2 {
		o.unit()
	}
	o.read = o.in.at
	o.endCopy()
	return o.out
}

// release drops the references to the backlog.
func (o *omitter) release() {
	clear(o.out)
	o.in = cursor{}
}

// unit handles the next command or transaction.
func (o *omitter) unit() {
	start, omitted, needed := o.in.at, uint64(0), false
	o.kept = o.kept[:0]
	var last stretch
	for multi, open := false, true; open && o.in.more(); {
		last.from = o.in
		kind := o.in.command()
		last.size = o.in.at - last.from.at
		multi = kind == cmdMulti || multi && kind != cmdExec
		open, needed = multi || kind == cmdBlanks, needed || kind == cmdOther
		switch {
		case kind == cmdMessage || kind == cmdBlanks:
			omitted += uint64(last.size)
			last.size = 0
		case open:
			o.keep(last)
			last.size = 0
		}
	}
	if omitted > 0 && !needed {
		o.pending += uint64(o.in.at - start)
		o.omitted += uint64(o.in.at - start)
		return
	}
	o.annotate(o.pending)
	o.pending = 0
	for _, s := range o.kept {
		o.emit(s)
	}
	o.annotate(omitted)
	o.omitted += omitted
	o.emit(last)
}

func (o *omitter) keep(s stretch) {
	if n := len(o.kept); n > 0 && o.kept[n-1].from.at+o.kept[n-1].size == s.from.at {
		o.kept[n-1].size += s.size
	} else {
		o.kept = append(o.kept, s)
	}
}

func (o *omitter) annotate(omitted uint64) {
	if omitted > 0 {
		o.text = appendOmitted(o.text, omitted, 0)
	}
}

func (o *omitter) emit(s stretch) {
	for s.size > 0 && s.from.more() {
		b := s.from.take(s.size)
		if s.size -= len(b); len(b) < copyBelow {
			o.text = append(o.text, b...)
		} else {
			o.endCopy()
			o.out = append(o.out, b)
		}
	}
}

func (o *omitter) endCopy() {
	if o.copied < len(o.text) {
		o.out, o.copied = append(o.out, o.text[o.copied:]), len(o.text)
	}
}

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
	cmdMulti
	cmdExec
)

// command reads one command or a series of spaces and newlines.
func (c *cursor) command() cmdKind {
	if rest := bytes.TrimLeft(c.rest, " \r\n"); len(rest) < len(c.rest) {
		c.take(len(c.rest) - len(rest))
		return cmdBlanks
	}
	var room [2][12]byte // longer than every name and prefix below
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
	case ping && (repl.IsMark(payload) || bytes.HasPrefix(payload, []byte("hf:replies:"))):
		return cmdMark
	case count == 1 && bytes.EqualFold(name, []byte("multi")):
		return cmdMulti
	case count == 1 && bytes.EqualFold(name, []byte("exec")):
		return cmdExec
	}
	return cmdOther
}
