package resp

import "bytes"

// Limits of a request, as Redis has them (proto-max-bulk-len, networking.c).
const (
	MaxInline   = 64 << 10  // maximum bytes in an inline request, or in a "*N" or "$N" header line
	MaxBulk     = 512 << 20 // default maximum size of one argument
	MaxArgs     = 1<<31 - 1 // maximum number of arguments in one request
	unauthArgs  = 10        // maximum number of arguments before the client has authenticated
	unauthBulk  = 16 << 10  // maximum bytes in one argument before the client has authenticated
	initialArgs = 16
	largeBulk   = 32 << 10 // argument size from which Redis uses a separate buffer
)

// MaxStored is the absolute limit on the size of one argument: the size, with overhead, must fit 32 bits. It
// is the only limit for files, replies and the replication stream, because stored data must be readable under
// any configuration.
const MaxStored = 1<<32 - 1<<12

// ProtocolError is a violation of the protocol by the peer. Its text is what
// Redis sends after "-ERR " before it closes the connection.
type ProtocolError string

func (e ProtocolError) Error() string { return "Protocol error: " + string(e) }

// BeforeLogin reports whether the error was caused by the stricter size limits that apply before a
// client has authenticated.
func (e ProtocolError) BeforeLogin() bool { return e == errUnauthArgs || e == errUnauthBulk }

const (
	errUnauthArgs ProtocolError = "unauthenticated multibulk length"
	errUnauthBulk ProtocolError = "unauthenticated bulk length"
)

// Requests parses requests from a byte stream. The zero value is ready to use. Each connection needs
// its own Requests.
type Requests struct {
	// Unauthenticated applies Redis's tighter limits of a connection that has not authenticated yet, so that
	// an anonymous client cannot make the server buffer 512 MB.
	Unauthenticated bool
	// BulkLimit replaces MaxBulk when it is not 0 (proto-max-bulk-len), in bytes; MaxStored bounds it.
	BulkLimit int

	args [][]byte // arguments of the last complete request; reused
	ends []span   // byte ranges of the arguments parsed so far, relative to the start of the request
	need int      // number of arguments still missing; 0 until the "*N" header has been read
	pos  int      // bytes of the incomplete request already parsed
	want int      // request size up to the end of the incomplete argument; 0 if unknown
	left int      // remaining bytes of the argument being skipped
	inl  bool     // the last request was an inline command (plain text, not a RESP array)

	bareLF bool // set once any "*N" or "$N" header on this connection has ended in LF without CR
}

type span struct{ from, to int }

// Next finds the first request in buf. It returns its arguments, which alias buf (an inline request with
// quotes: a copy), and the length of its frame. A length of 0 says that buf holds no complete request yet;
// the next call must then pass the same bytes with more after them. An empty request (a bare newline, "*0")
// has a length and no arguments. The error is a ProtocolError, after which the stream cannot be parsed
// further.
func (r *Requests) Next(buf []byte) (args [][]byte, n int, err error) {
	if len(buf) == 0 {
		return nil, 0, nil
	}
	if buf[0] != '*' {
		return r.inline(buf)
	}
	r.inl = false
	if r.need == 0 {
		if n := r.short(buf); n > 0 {
			return r.args, n, nil
		}
		count, next, err := r.countLine(buf)
		if err != nil || next == 0 {
			return nil, 0, err
		}
		if count <= 0 {
			return nil, next, nil
		}
		r.need, r.pos, r.want = count, next, 0
		r.ends = r.ends[:0]
	}
	for r.need > 0 {
		ok, err := r.bulk(buf)
		if err != nil || !ok {
			return nil, 0, err
		}
	}
	return r.finish(buf), r.pos, nil
}

// short parses the usual request in one pass: it is complete, and has up to 9 arguments of up to 999
// bytes, which is within every limit. It returns the length of the frame, or 0 for any other request.
func (r *Requests) short(buf []byte) int {
	if len(buf) < 4 || buf[1]-'1' > 8 || string(buf[2:4]) != "\r\n" {
		return 0
	}
	count, n := int(buf[1]-'0'), 4
	if count > cap(r.args) || count > cap(r.ends) {
		return 0
	}
	args, ends := r.args[:count], r.ends[:count]
	for i := range args {
		size, head := shortHead(buf[n:])
		from, to := n+head, n+head+size
		if n = to + 2; head == 0 || n > len(buf) {
			return 0
		}
		args[i], ends[i] = buf[from:to:to], span{from, to}
	}
	r.args, r.ends = r.args[:count], r.ends[:count]
	return n
}

// IsHTTP reports whether a command name shows that the peer speaks HTTP. A server must close such a
// connection, as Redis does. Otherwise any web page could make a browser send commands, as the lines of
// a request body. A browser always sends POST or a Host header before the body.
func IsHTTP(name []byte) bool {
	return bytes.EqualFold(name, []byte("post")) || bytes.EqualFold(name, []byte("host:"))
}

// Inline reports whether the request found last was an inline one, whose frame cannot be forwarded unchanged.
func (r *Requests) Inline() bool { return r.inl }

// Verbatim reports whether the bytes of the last request can be forwarded unchanged, because every
// server would parse them as this parser did.
func (r *Requests) Verbatim() bool { return !r.inl && !r.bareLF }

// Footprint returns the bytes that the parser needs for the arguments found so far. For a request
// with many short arguments this exceeds the size of the request.
func (r *Requests) Footprint() int {
	const perArgument = 16 + 24 // bytes for one element of r.ends and one of r.args
	return cap(r.ends) * perArgument
}

// Span returns the offsets of argument i of the last complete request in its frame, for callers whose buffer
// moves. Inline requests have no spans.
func (r *Requests) Span(i int) (from, to int) { return r.ends[i].from, r.ends[i].to }

// Missing returns a lower bound for the number of bytes that the incomplete request still lacks, given
// the number of bytes received so far. The caller can use it to grow its buffer in one step.
func (r *Requests) Missing(have int) int {
	if r.need == 0 {
		return 0
	}
	return max(0, r.want-have)
}

// Skip discards the incomplete request that Next found at the front of buf. n is the number of bytes
// to drop from buf. While done is false, call Skip again with the input that follows the dropped
// bytes. The error is a ProtocolError.
func (r *Requests) Skip(buf []byte) (n int, done bool, err error) {
	n, r.pos, r.ends = r.pos, 0, r.ends[:0]
	for r.need > 0 {
		if r.left == 0 {
			head, size, err := r.bulkHead(buf[n:])
			if err != nil || head == 0 {
				return n, false, err
			}
			n += head
			r.left = size + 2
		}
		here := min(r.left, len(buf)-n)
		n += here
		if r.left -= here; r.left > 0 {
			return n, false, nil
		}
		r.need--
	}
	return n, true, nil
}

// Started returns how many bytes of the incomplete request in buf are already parsed: everything before the
// incomplete argument and, if that argument is large, its length line.
func (r *Requests) Started(buf []byte) int {
	if r.need == 0 || r.pos >= len(buf) {
		return 0
	}
	rest := buf[r.pos:]
	end := bytes.IndexByte(rest[:min(len(rest), 32)], '\n')
	if end < 0 || len(rest) < largeBulk {
		return r.pos
	}
	return r.pos + end + 1
}

func (r *Requests) countLine(buf []byte) (count, next int, err error) {
	if count, next := number(buf, '*'); next > 0 && count <= unauthArgs {
		return count, next, nil
	}
	end := bytes.IndexByte(buf, '\n')
	if end < 0 {
		if len(buf) > MaxInline {
			return 0, 0, ProtocolError("too big mbulk count string")
		}
		return 0, 0, nil
	}
	r.bareLF = r.bareLF || buf[end-1] != '\r'
	v, ok := parseInt(trimCR(buf[1:end]))
	switch {
	case !ok || v > MaxArgs:
		return 0, 0, ProtocolError("invalid multibulk length")
	case r.Unauthenticated && v > unauthArgs:
		return 0, 0, errUnauthArgs
	}
	return int(v), end + 1, nil
}

// bulk parses one argument at r.pos and reports whether it was complete.
func (r *Requests) bulk(buf []byte) (bool, error) {
	rest := buf[r.pos:]
	if len(rest) == 0 {
		return false, nil
	}
	if size, head := shortHead(rest); head > 0 && len(rest) >= head+size+2 {
		r.take(r.pos+head, size)
		return true, nil
	}
	head, size, err := r.bulkHead(rest)
	if err != nil || head == 0 {
		return false, err
	}
	if whole := head + size + 2; len(rest) < whole {
		r.want = r.pos + whole
		return false, nil
	}
	r.take(r.pos+head, size)
	return true, nil
}

// bulkHead reads the line with an argument's size; head is the line's length, 0 while it is incomplete.
func (r *Requests) bulkHead(b []byte) (head, size int, err error) {
	end := bytes.IndexByte(b, '\n')
	if end < 0 {
		if len(b) > MaxInline {
			return 0, 0, ProtocolError("too big bulk count string")
		}
		return 0, 0, nil
	}
	if b[0] != '$' {
		return 0, 0, ProtocolError("expected '$', got '" + string(b[:1]) + "'")
	}
	r.bareLF = r.bareLF || b[end-1] != '\r'
	n, ok := parseInt(trimCR(b[1:end]))
	limit := MaxBulk
	if r.BulkLimit > 0 {
		limit = min(r.BulkLimit, MaxStored)
	}
	switch {
	case !ok || n < 0 || n > int64(limit):
		return 0, 0, ProtocolError("invalid bulk length")
	case r.Unauthenticated && n > unauthBulk:
		return 0, 0, errUnauthBulk
	}
	return end + 1, int(n), nil
}

// take records an argument and advances past it and its line ending.
func (r *Requests) take(from, size int) {
	r.ends = append(r.ends, span{from, from + size})
	r.pos = from + size + 2
	r.need--
}

// shortHead reads the header of an argument of up to 999 bytes, which nearly all have, without looking for
// the line's end: "$1\r\n" to "$999\r\n". It returns the size and the head's length, 0 when the head is
// anything else.
func shortHead(b []byte) (size, head int) { return number(b, '$') }

// number parses a line that consists of the byte kind and a number from 1 to 999. next is 0 for any other line.
func number(b []byte, kind byte) (v, next int) {
	switch {
	case len(b) < 6 || b[0] != kind || b[1]-'1' > 8:
	case string(b[2:4]) == "\r\n":
		return int(b[1] - '0'), 4
	case b[2]-'0' > 9:
	case string(b[3:5]) == "\r\n":
		return int(b[1]-'0')*10 + int(b[2]-'0'), 5
	case b[3]-'0' <= 9 && string(b[4:6]) == "\r\n":
		return int(b[1]-'0')*100 + int(b[2]-'0')*10 + int(b[3]-'0'), 6
	}
	return 0, 0
}

func (r *Requests) finish(buf []byte) [][]byte {
	if cap(r.args) < len(r.ends) {
		r.args = make([][]byte, 0, max(initialArgs, len(r.ends)))
	}
	r.args = r.args[:len(r.ends)]
	for i, s := range r.ends {
		r.args[i] = buf[s.from:s.to:s.to]
	}
	return r.args
}

// Release drops references that would retain much memory: the last request's arguments if buf is large, and
// oversized argument slices. The parse state of an incomplete request is kept.
func (r *Requests) Release(buf []byte) {
	const large, most = 64 << 10, 1024 // thresholds for the buffer's size in bytes and for the number of arguments
	if cap(buf) <= large {
		return
	}
	clear(r.args[:cap(r.args)])
	if cap(r.args) > most {
		r.args = nil
	}
	if r.need == 0 && cap(r.ends) > most {
		r.ends = nil
	}
}

func (r *Requests) inline(buf []byte) ([][]byte, int, error) {
	r.inl = true
	end := bytes.IndexByte(buf, '\n')
	if end < 0 {
		if len(buf) > MaxInline {
			return nil, 0, ProtocolError("too big inline request")
		}
		return nil, 0, nil
	}
	args, ok := SplitArgs(trimCR(buf[:end]))
	if !ok {
		return nil, 0, ProtocolError("unbalanced quotes in request")
	}
	return args, end + 1, nil
}

func trimCR(b []byte) []byte {
	if n := len(b); n > 0 && b[n-1] == '\r' {
		return b[:n-1]
	}
	return b
}

// parseInt reads a decimal number as strictly as Redis's string2ll: no sign but '-', no leading zeros, no spaces.
func parseInt(b []byte) (int64, bool) {
	neg := len(b) > 0 && b[0] == '-'
	d := b
	if neg {
		d = b[1:]
	}
	if len(d) == 0 || len(d) > 19 || d[0] == '0' && (len(d) > 1 || neg) {
		return 0, false
	}
	var v uint64
	for _, c := range d {
		if c < '0' || c > '9' {
			return 0, false
		}
		v = v*10 + uint64(c-'0')
	}
	switch {
	case neg && v <= 1<<63:
		return -int64(v), true
	case neg || v > 1<<63-1:
		return 0, false
	}
	return int64(v), true
}
