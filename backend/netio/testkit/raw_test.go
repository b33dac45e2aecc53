package testkit

import (
	"bufio"
	"io"
	"net"
	"strings"
	"testing"
)

// sent returns a client whose server sends text and closes the connection.
func sent(t testing.TB, text string) *Raw {
	client, server := net.Pipe()
	go func() {
		io.WriteString(server, text)
		server.Close()
	}()
	return NewRaw(t, client)
}

func TestRepliesAreReturnedAsTheyCame(t *testing.T) {
	frames := []string{"+OK\r\n", "-ERR no\r\n", ":-1\r\n", "$-1\r\n", "*-1\r\n", "_\r\n", "*0\r\n", "$0\r\n\r\n", "$4\r\n\r\n\r\n\r\n",
		"*2\r\n*1\r\n#t\r\n,1.5\r\n", "%1\r\n+k\r\n~1\r\n(1\r\n", "|1\r\n+k\r\n+v\r\n=5\r\ntxt:a\r\n", ">1\r\n!1\r\nE\r\n"}
	r := sent(t, strings.Join(frames, ""))
	for _, want := range frames {
		if got := r.Reply(); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
	r.ExpectEnd()
	for _, bad := range []string{"", "+OK", "+OK\n", "\r\n", "?1\r\n", "$x\r\n", "$-2\r\n", "$2\r\na", "*2\r\n:1\r\n"} {
		if got, err := sent(t, bad).ReadReply(); err == nil {
			t.Errorf("%q was read as %q", bad, got)
		}
	}
}

func TestUnexpectedInputFailsTheTest(t *testing.T) {
	for name, c := range map[string]struct {
		check func(*Raw)
		want  string
	}{
		"in parts":     {func(r *Raw) { r.Expect("a"); r.Through("bb"); r.Expect("c") }, "pass"},
		"other bytes":  {func(r *Raw) { r.Expect("abc") }, "fail"},
		"missing text": {func(r *Raw) { r.Through("cb") }, "fail"},
		"no silence":   {func(r *Raw) { r.Expect("a"); r.ExpectSilence() }, "fail"},
		"no end":       {func(r *Raw) { r.Expect("a"); r.ExpectEnd() }, "fail"},
	} {
		if got := outcome(t, func(t testing.TB) { c.check(sent(t, "ababbc")) }); !strings.HasPrefix(got, c.want) {
			t.Errorf("%s: got %s", name, got)
		}
	}
}

func TestAwaitReplyRepeatsItsRequests(t *testing.T) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer ln.Close()
	const ready = "*2\r\n$5\r\nlevel\r\n:1\r\n"
	attempts := make(chan []string, 4)
	for _, replies := range [][]string{nil, {"-WRONGPASS\r\n", ready}, {"+OK\r\n", "-LOADING\r\n"}, {"+OK\r\n", ready}} {
		attempts <- replies
	}
	go func() {
		for {
			conn, err := ln.Accept()
			if err != nil {
				return
			}
			in := bufio.NewReader(conn)
			for _, reply := range <-attempts {
				in.ReadString('\n')
				io.WriteString(conn, reply)
			}
			conn.Close()
		}
	}()
	AwaitReply(t, ln.Addr().String(), "level 1", "AUTH secret", "STATE")
	if len(attempts) > 0 {
		t.Errorf("it returned %d attempts early", len(attempts))
	}
}
