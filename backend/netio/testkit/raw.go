package testkit

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"os"
	"strings"
	"testing"
	"time"
)

// Raw is a client that sends exact bytes, and returns replies as they came. Unless a method returns an
// error, an error fails the test. Reads and writes fail Timeout after the connection was made, or after the
// last call of Do or Pipeline.
type Raw struct {
	net.Conn
	T  testing.TB // a subtest that shares the connection sets this to itself
	in *bufio.Reader
}

// DialRaw connects to a TCP address until the end of the test.
func DialRaw(t testing.TB, addr string) *Raw {
	t.Helper()
	conn, err := net.DialTimeout("tcp", addr, Timeout)
	if err != nil {
		t.Fatal(err)
	}
	return NewRaw(t, conn)
}

// NewRaw is DialRaw for an open connection, such as a Unix socket or TLS.
func NewRaw(t testing.TB, conn net.Conn) *Raw {
	t.Cleanup(func() { conn.Close() })
	r := &Raw{Conn: conn, T: t, in: bufio.NewReader(conn)}
	r.extendDeadline()
	return r
}

func (r *Raw) extendDeadline() { _ = r.SetDeadline(time.Now().Add(Timeout)) }

// Read reads through the buffer that the other methods use. Reading from r.Conn would miss what is in it.
func (r *Raw) Read(p []byte) (int, error) { return r.in.Read(p) }

// Send sends text as it is.
func (r *Raw) Send(text string) {
	r.T.Helper()
	if _, err := io.WriteString(r.Conn, text); err != nil {
		r.T.Fatal(err)
	}
}

// Inline sends inline requests, one on each line.
func (r *Raw) Inline(lines ...string) {
	r.T.Helper()
	r.Send(strings.Join(lines, "\r\n") + "\r\n")
}

// Request sends one request as an array of bulk strings.
func (r *Raw) Request(words ...string) {
	r.T.Helper()
	r.Send(string(appendRequest(nil, words)))
}

// Expect reads as many bytes as want has, and fails the test if they differ.
func (r *Raw) Expect(want string) {
	r.T.Helper()
	got := make([]byte, len(want))
	if n, err := io.ReadFull(r, got); err != nil || string(got) != want {
		r.T.Fatalf("got %d bytes %.1000q (%v), want %d bytes %.1000q", n, got[:n], err, len(want), want)
	}
}

// Through returns the input up to and including the next occurrence of text, which must not be empty.
func (r *Raw) Through(text string) string {
	r.T.Helper()
	var got strings.Builder
	for !strings.HasSuffix(got.String(), text) {
		part, err := r.in.ReadString(text[len(text)-1])
		if got.WriteString(part); err != nil {
			r.T.Fatalf("got %.1000q (%v), want it to end in %q", got.String(), err, text)
		}
	}
	return got.String()
}

// ExpectSilence fails the test if anything arrives, or the connection ends, within a moment.
func (r *Raw) ExpectSilence() {
	r.T.Helper()
	_ = r.SetReadDeadline(time.Now().Add(50 * time.Millisecond))
	var b [64]byte
	if n, err := r.Read(b[:]); n > 0 || !os.IsTimeout(err) {
		r.T.Fatalf("got %q (%v), want silence", b[:n], err)
	}
	_ = r.SetReadDeadline(time.Now().Add(Timeout))
}

// ExpectEnd fails the test unless the server closes the connection without sending more.
func (r *Raw) ExpectEnd() {
	r.T.Helper()
	if rest, err := io.ReadAll(r); len(rest) > 0 || os.IsTimeout(err) {
		r.T.Fatalf("got %q (%v), want the connection's end", rest, err)
	}
}

// ReadReply returns the next RESP2 or RESP3 reply or push.
func (r *Raw) ReadReply() (string, error) {
	frame, err := readReply(r.in, nil)
	return string(frame), err
}

// Reply is ReadReply that fails the test on an error.
func (r *Raw) Reply() string {
	r.T.Helper()
	frame, err := r.ReadReply()
	if err != nil {
		r.T.Fatalf("%s: %v after %.1000q", r.RemoteAddr(), err, frame)
	}
	return frame
}

// Do sends a request and returns the next reply.
func (r *Raw) Do(words ...string) string {
	r.T.Helper()
	r.extendDeadline()
	r.Request(words...)
	return r.replyTo(words)
}

// Pipeline sends all requests together and returns one reply for each.
func (r *Raw) Pipeline(requests [][]string) (replies []string) {
	r.T.Helper()
	var out []byte
	for _, words := range requests {
		out = appendRequest(out, words)
	}
	r.extendDeadline()
	go r.Write(out) // the server may stop reading until its replies are read; a failure shows as a missing reply
	for _, words := range requests {
		replies = append(replies, r.replyTo(words))
		r.extendDeadline()
	}
	return replies
}

func (r *Raw) replyTo(words []string) string {
	r.T.Helper()
	frame, err := r.ReadReply()
	if err != nil {
		r.T.Fatalf("%s: waiting for the reply to %.1000q: %v after %.1000q", r.RemoteAddr(), words, err, frame)
	}
	return frame
}

func appendRequest(out []byte, words []string) []byte {
	out = fmt.Appendf(out, "*%d\r\n", len(words))
	for _, w := range words {
		out = fmt.Appendf(out, "$%d\r\n%s\r\n", len(w), w)
	}
	return out
}
