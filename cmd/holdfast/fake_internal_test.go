package main

import (
	"bufio"
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"holdfast/backend/netio/testkit"
)

// fake is a server that records requests. Like Redis, its TLS port closes a plain connection without a reply.
type fake struct {
	addr, port string
	silent     atomic.Bool // like Redis, it does not answer a TLS handshake at a plain port
	mu         sync.Mutex
	requests   []string
	interrupt  func() // called at the request that an endless mode repeats
	accepted   string // the peer of the last connection
	round      int    // requests count only on the connections of the current round
}

var fakeReplies = map[string]string{
	"GET": "*2\r\n$2\r\n\xff\n\r\n$1\r\nb\r\n", "EVAL": "*2\r\n$2\r\n\xff\n\r\n$1\r\nb\r\n", "SCAN": "*2\r\n$1\r\n0\r\n*1\r\n$2\r\n\xff\n\r\n",
	"TYPE": "+string\r\n", "SYNC": "$5\r\nREDIS*1\r\n$2\r\n\xff\n\r\n", "INFO": "$19\r\nredis_version:7.0.0\r\n",
}

func startFake(t *testing.T, addr string, cfg *tls.Config) *fake {
	l, err := net.Listen("tcp", addr)
	must(t, err)
	t.Cleanup(func() { l.Close() })
	f := &fake{addr: l.Addr().String(), port: fmt.Sprint(l.Addr().(*net.TCPAddr).Port)}
	go func() {
		for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
			if cfg != nil {
				conn = tls.Server(conn, cfg)
			}
			f.mu.Lock()
			f.accepted = conn.RemoteAddr().String()
			go f.serve(conn, f.round)
			f.mu.Unlock()
		}
	}()
	return f
}

// beginRound makes f ignore the connections of earlier commands. One that was interrupted may have left a request.
func (f *fake) beginRound(t *testing.T) {
	last, err := net.Dial("tcp", f.addr)
	must(t, err)
	defer last.Close()
	testkit.Eventually(t, "all earlier connections are accepted", func() bool {
		f.mu.Lock()
		defer f.mu.Unlock()
		f.round++
		return f.accepted == last.LocalAddr().String()
	})
}

func (f *fake) serve(conn net.Conn, round int) {
	defer conn.Close()
	in := bufio.NewReader(conn)
	for last := ""; last != "REPLCONF ACK 0"; {
		var count, size int
		if line, _ := in.ReadString('\n'); line == "\r\n" || line == "*0\r\n" {
			continue
		} else if _, err := fmt.Sscanf(line, "*%d", &count); err != nil {
			if f.silent.Load() {
				io.Copy(io.Discard, in)
			}
			io.WriteString(conn, "-ERR unknown command\r\n")
			return
		}
		words := make([]string, count)
		for i := range words {
			fmt.Fscanf(in, "$%d\n", &size)
			word := make([]byte, size+2)
			io.ReadFull(in, word)
			words[i] = string(word[:size])
		}
		last = strings.Join(words, " ")
		reply := "+OK\r\n"
		if f.mu.Lock(); round != f.round {
			f.mu.Unlock()
			return
		}
		if words[0] == "ECHO" {
			reply, last = "+"+words[1]+"\r\n", "ECHO"
		} else if known := fakeReplies[words[0]]; known != "" {
			reply = known
		}
		if f.requests = append(f.requests, last); f.interrupt != nil && (last == "PING" || last == "INFO" || words[0] == "HOLDFAST") {
			f.interrupt()
		}
		f.mu.Unlock()
		io.WriteString(conn, reply)
	}
}

// take returns the requests since the last call, and sets interrupt.
func (f *fake) take(interrupt func()) string {
	f.mu.Lock()
	defer f.mu.Unlock()
	all := strings.Join(f.requests, "\n")
	f.requests, f.interrupt = nil, interrupt
	return all
}

// outcome is what a user and a server see of a command.
type outcome struct {
	status              int
	out, errs, requests string
}

// observe runs a command line in this process. The test must not be parallel.
func (f *fake) observe(t *testing.T, line string) (o outcome) {
	ctx, cancel := context.WithTimeout(t.Context(), testkit.Timeout)
	defer cancel()
	f.beginRound(t)
	if f.take(nil); strings.Contains(line, "--stat") || strings.Contains(line, "--latency") || strings.HasPrefix(line, "drill") {
		f.take(cancel)
	}
	in, out, errs := os.Stdin, os.Stdout, os.Stderr
	defer func() { os.Stdin, os.Stdout, os.Stderr = in, out, errs }()
	var writers [3]*os.File
	var readers [3]*os.File
	for i := range writers {
		readers[i], writers[i], _ = os.Pipe()
		defer readers[i].Close()
	}
	writers[0].WriteString("*2\r\n$3\r\nGET\r\n$1\r\nk\r\n")
	writers[0].Close()
	os.Stdin, os.Stdout, os.Stderr = readers[0], writers[1], writers[2]
	o.status = execute(ctx, strings.Fields(line))
	for i, text := range map[int]*string{1: &o.out, 2: &o.errs} {
		writers[i].Close()
		b, _ := io.ReadAll(readers[i])
		*text = string(b)
	}
	o.requests = f.take(nil)
	return o
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// enterEmptyDir makes a new directory with the given files the working directory, and clears the passwords.
func enterEmptyDir(t *testing.T, files map[string]string) {
	t.Chdir(t.TempDir())
	for _, name := range []string{"REDISCLI_AUTH", "HOLDFAST_PASSWORD", "HOLDFAST_AUTH_PASS", "HOLDFAST_SENTINEL_PASS"} {
		t.Setenv(name, "")
	}
	for name, text := range files {
		must(t, os.WriteFile(name, []byte(text), 0o600))
	}
}
