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
// request, joined by spaces. The server takes one connection at a time, so reply needs no lock.
func StartScripted(t testing.TB, reply func(request string) []byte) string {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	var server sync.WaitGroup
	server.Go(func() {
		for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
			answer(conn, reply)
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
	_ = conn.SetDeadline(time.Now().Add(Timeout))
	for in := bufio.NewReader(conn); ; {
		var words []string
		if _, err := readReply(in, func(word []byte) { words = append(words, string(word)) }); err != nil {
			return
		}
		_, _ = conn.Write(reply(strings.Join(words, " "))) // the next read fails too
	}
}
