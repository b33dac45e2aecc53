package repl

import (
	"bufio"
	"bytes"
	"io"
)

const (
	messageHeader = "*3\r\n"
	messageParts  = 4  // the header and three arguments
	lookahead     = 32 // bytes; covers any header line, and a message up to the end of its command's name
)

// padder reads a part of the stream, and returns a filler of the same length in place of each Pub/Sub message. Every
// unit thus ends at its original offset, and a transaction keeps its other commands.
type padder struct {
	in     *bufio.Reader
	copies int // bytes of in to return unchanged
	fills  int // bytes of the current filler that remain to be returned
}

// padMessages returns a padder for stream, which must begin with a command or with blanks.
func padMessages(stream io.Reader) io.Reader { return &padder{in: bufio.NewReader(stream)} }

// Read implements io.Reader.
func (p *padder) Read(b []byte) (n int, err error) {
	for n < len(b) && err == nil {
		got, room := 0, b[n:]
		switch {
		case p.copies > 0:
			got, err = p.in.Read(room[:min(len(room), p.copies)])
			p.copies -= got
		case p.fills > 0:
			got = copy(room, fillerFrom(p.fills))
			p.fills -= got
		default:
			err = p.next()
		}
		n += got
	}
	return n, err
}

// next sets copies or fills for the next part of the stream.
func (p *padder) next() error {
	ahead, err := p.in.Peek(lookahead)
	switch {
	case len(ahead) == 0:
		return err
	case beginsMessage(ahead):
		return p.skipMessage()
	}
	p.copies = partSize(ahead)
	return nil
}

func (p *padder) skipMessage() error {
	for range messageParts {
		ahead, err := p.in.Peek(lookahead)
		if len(ahead) == 0 {
			return err
		}
		size, err := p.in.Discard(partSize(ahead))
		if err != nil {
			return err
		}
		p.fills += size
	}
	return nil
}

func beginsMessage(b []byte) bool {
	rest, ok := bytes.CutPrefix(b, []byte(messageHeader))
	if !ok {
		return false
	}
	_, rest, _ = bytes.Cut(rest, []byte("\n"))
	name, _, _ := bytes.Cut(rest, []byte("\r"))
	return IsMessage(name)
}

// partSize returns the length of what b begins with: a command's header, an argument with its header, or blanks.
func partSize(b []byte) int {
	line := bytes.IndexByte(b, '\n') + 1
	switch {
	case b[0] == '*' && line > 0:
		return line
	case b[0] == '$' && line > len("$\r\n"):
		size := 0
		for _, digit := range b[len("$") : line-len("\r\n")] {
			size = size*10 + int(digit-'0')
		}
		return line + size + len("\r\n")
	}
	return max(1, len(b)-len(bytes.TrimLeft(b, " \r\n")))
}

// fillerFrom returns the next bytes of a filler that has the given number of bytes left.
func fillerFrom(left int) string {
	if blanks := left - len(fillerRecord); blanks > 0 {
		return spaces[:min(blanks, len(spaces))]
	}
	return fillerRecord[len(fillerRecord)-left:]
}
