package testkit

import (
	"bufio"
	"net"
	"strings"
	"sync"
	"testing"
	"time"
)

// StartScripted starts a server that lasts as long as the test, and returns its address. reply gets the words of each
// request, joined by spaces. Its calls do not overlap. The clients must have closed their connections when the test ends.
func StartScripted(t testing.TB, reply func(request string) []byte) string {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	var mu sync.Mutex
	replyAlone := func(request string) []byte {
		mu.Lock()
		defer mu.Unlock()
		return reply(request)
	}
	var server sync.WaitGroup
	server.Go(func() {
		for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
			server.Go(func() { answer(conn, replyAlone) })
		}
	})
	t.Cleanup(func() {
		l.Close()
		server.Wait()
	})
	return l.Addr().String()
}

func answer(conn net.Conn, reply func(request string) []byte) {
	defer conn.Close()
	for in := bufio.NewReader(conn); ; {
		_ = conn.SetDeadline(time.Now().Add(Timeout))
		var words []string
		if _, err := readReply(in, func(word []byte) { words = append(words, string(word)) }); err != nil {
			return
		}
		_, _ = conn.Write(reply(strings.Join(words, " "))) // the next read fails too
	}
}
