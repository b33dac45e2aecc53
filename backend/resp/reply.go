package resp

import "bytes"

// MaxReplyLine is the maximum length in bytes of the first line of a reply element, which includes error
// texts and simple strings.
const MaxReplyLine = 1 << 20

// Replies finds the boundaries of replies in a byte stream without decoding them, which is all that a
// proxy needs in order to forward them. The zero value is ready to use. Each connection needs its own
// Replies.
type Replies struct {
	open int // values still missing from the current reply; 0 at its start
	pos  int // bytes of the current reply already parsed
	want int // size of the current reply up to the end of its incomplete bulk string
}

// Next returns the length of the first reply in buf, or 0 when it is not complete yet; the next call must
// then pass the same bytes with more after them. buf[0] is the reply's type ('>' for a push). The error is a
// ProtocolError, after which the stream cannot be parsed further.
func (r *Replies) Next(buf []byte) (int, error) {
	if r.open == 0 {
		if n := shortReply(buf); n > 0 {
			return n, nil
		}
		r.open, r.pos, r.want = 1, 0, 0
	}
	for r.open > 0 {
		end := bytes.IndexByte(buf[min(r.pos, len(buf)):], '\n')
		if end < 0 {
			if len(buf)-r.pos > MaxReplyLine {
				return 0, ProtocolError("reply line too long")
			}
			return 0, nil
		}
		next := r.pos + end + 1
		children, size, err := element(buf[r.pos:next])
		if err != nil {
			return 0, err
		}
		if size >= 0 {
			next += size + 2
			if len(buf) < next {
				r.want = next
				return 0, nil
			}
		}
		r.open += children - 1
		r.pos = next
	}
	return r.pos, nil
}

// Expected returns a lower bound for the size of the reply that Next has found incomplete.
func (r *Replies) Expected() int { return max(r.want, r.pos) }

// Skip discards the incomplete reply that Next has found at the front of buf. n is the number of bytes
// to drop from buf. While done is false, call Skip again with the input that follows the dropped
// bytes.
func (r *Replies) Skip(buf []byte) (n int, done bool, err error) {
	for r.open > 0 && r.pos < len(buf) {
		end := bytes.IndexByte(buf[r.pos:], '\n')
		if end < 0 && len(buf)-r.pos > MaxReplyLine {
			return 0, false, ProtocolError("reply line too long")
		} else if end < 0 {
			break
		}
		children, size, err := element(buf[r.pos : r.pos+end+1])
		if err != nil {
			return 0, false, err
		}
		r.open += children - 1
		if r.pos += end + 1; size >= 0 {
			r.pos += size + 2
		}
	}
	n = min(r.pos, len(buf))
	r.pos -= n
	return n, r.open == 0 && r.pos == 0, nil
}

const okReply = "+OK\r\n"

// shortReply is the fast path for +OK and bulk strings of up to 999 bytes. It returns the length of such a
// reply if it is complete at the start of buf, and 0 otherwise.
func shortReply(buf []byte) int {
	if len(buf) >= len(okReply) && string(buf[:len(okReply)]) == okReply {
		return len(okReply)
	}
	if size, head := shortHead(buf); head > 0 && len(buf) >= head+size+2 {
		return head + size + 2
	}
	return 0
}

// element parses the header line of a value. It returns the number of child values (one more for an
// attribute, which precedes a value) and the size of the bulk payload, or -1 if there is none.
func element(line []byte) (children, size int, err error) {
	text := trimCR(line[:len(line)-1])
	if len(text) == 0 {
		return 0, 0, ProtocolError("empty reply line")
	}
	switch kind := text[0]; kind {
	case '+', '-', ':', '_', ',', '#', '(':
		return 0, -1, nil
	case '$', '=', '!':
		n, ok := parseInt(text[1:])
		if !ok || n < -1 || n > MaxStored {
			return 0, 0, ProtocolError("invalid bulk length in a reply")
		}
		return 0, int(n), nil
	case '*', '~', '>', '%', '|':
		n, ok := parseInt(text[1:])
		if !ok || n < -1 || n > MaxArgs/2 {
			return 0, 0, ProtocolError("invalid aggregate length in a reply")
		}
		n = max(n, 0)
		if kind == '%' || kind == '|' {
			n *= 2
		}
		if kind == '|' {
			n++
		}
		return int(n), -1, nil
	}
	return 0, 0, ProtocolError("unknown reply type '" + string(text[:1]) + "'")
}
