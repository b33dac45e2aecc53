// Package portcheck finds out whether the data port of a master answers, and if it does not, which other
// nodes do. Proxies and sentinels use it only when they have seen the master make no progress. Sentinels also use it
// to check the ports of the proxies that may hold a floating address.
//
// A successful check shows that the node can execute commands from a new connection. It says nothing
// about existing connections.
package portcheck

import (
	"bufio"
	"bytes"
	"context"
	"crypto/tls"
	"io"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"holdfast/backend/netio/resolver"
	"holdfast/backend/protocol"
)

// Timeout is how long a check takes if the master does not answer.
const Timeout = time.Second

// attemptEvery is the time between two connections to one node. The kernel repeats a lost SYN only after
// a second, so with a single attempt one lost packet would look like an outage.
const attemptEvery = Timeout / 4

// question is the deliberately malformed request that a check sends. A node produces the error reply
// under the engine lock, so a reply shows that commands can run. Unlike PING, this request needs no
// login, is not delayed by CLIENT PAUSE, and is not counted as a command. A master whose replies wait for a hung
// fsync closes the connection instead.
const question = "*?\r\n"

// largeQuestion is malformed too. It follows a blank line of padding, and a node pads its reply, so that large
// packets have to pass in both directions.
const largeQuestion = "*??\r\n"

var padding = strings.Repeat(" ", 4000)

// Padding returns what a node appends to its error reply to a malformed request.
func Padding(request []byte) string {
	if bytes.HasPrefix(request, []byte(largeQuestion)) {
		return padding
	}
	return ""
}

// IsQuestion reports whether input begins with a check's request, which is nobody's mistake.
func IsQuestion(input []byte) bool {
	return slices.ContainsFunc([]string{question, largeQuestion, padding[:64]}, func(q string) bool { return bytes.HasPrefix(input, []byte(q)) })
}

// Answer replies to a check that has come to a port for TLS without it. The caller closes conn.
func Answer(conn net.Conn) {
	_ = conn.SetDeadline(time.Now().Add(Timeout))
	lines := bufio.NewReader(conn)
	line, err := lines.ReadSlice('\n')
	if string(line) != question {
		line, err = lines.ReadSlice('\n')
	}
	if err == nil {
		_, _ = io.WriteString(conn, "-"+protocol.PhraseExpectsTLS+Padding(line)+"\r\n")
	}
}

// Result is the outcome of a check.
type Result struct {
	Answers    bool     // whether the master replied; if it did, the other fields are left unset
	Connects   bool     // the master accepts TCP connections, although it does not answer
	DropsLarge bool     // the master answers in small packets only, so the network is at fault and not its load
	Reached    []string // addresses of the other nodes that answered
}

// Check tests whether the master's data port answers within Timeout and, if it does not, which of the
// other nodes answer. secure is the TLS configuration, or nil for plain TCP.
func Check(ctx context.Context, master string, others []string, secure *tls.Config) Result {
	ctx, cancel := context.WithTimeout(ctx, Timeout)
	var wg sync.WaitGroup
	var r Result
	reached := make([]bool, len(others))
	for i, addr := range others {
		wg.Go(func() {
			if pause(ctx) { // wait before trying other nodes: the master usually answers first, which ends the check
				_, reached[i] = try(ctx, addr, secure, true)
			}
		})
	}
	wg.Go(func() { // begins later and ends earlier than the large question, so that a slow master is not taken for a bad network
		ctx, cancel := context.WithTimeout(ctx, Timeout-attemptEvery)
		defer cancel()
		if pause(ctx) {
			_, r.DropsLarge = try(ctx, master, secure, false)
		}
	})
	connects, answers := try(ctx, master, secure, true)
	cancel()
	wg.Wait()
	if answers {
		return Result{Answers: true}
	}
	r.Connects = connects
	for i, addr := range others {
		if reached[i] {
			r.Reached = append(r.Reached, addr)
		}
	}
	return r
}

// try opens connections to a node until it answers on one of them, or ctx is done. They use either large packets
// or only small ones.
func try(ctx context.Context, addr string, secure *tls.Config, large bool) (connects, answers bool) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	d, request := net.Dialer{Control: resolver.SmallSegments}, question
	if large {
		d, request = net.Dialer{}, padding+"\r\n"+largeQuestion
	}
	var wg sync.WaitGroup
	var connected, answered atomic.Bool
	for again := true; again; again = pause(ctx) {
		wg.Go(func() {
			conn, err := resolver.Default.Dial(ctx, &d, addr)
			if err != nil {
				return
			}
			connected.Store(true)
			if conn, err = resolver.Default.Secure(ctx, &d, resolver.SmallWrites(conn), addr, secure); err != nil {
				return
			}
			defer conn.Close()
			defer context.AfterFunc(ctx, func() { conn.Close() })()
			if ask(conn, request) {
				answered.Store(true)
				cancel()
			}
		})
	}
	wg.Wait()
	return connected.Load(), answered.Load()
}

// ask sends the request on conn and reports whether a whole line arrives in reply.
func ask(conn net.Conn, request string) bool {
	_, _ = io.WriteString(conn, request) // a node that refuses the connection may have replied and closed it already
	_, err := bufio.NewReaderSize(conn, 2*len(padding)).ReadSlice('\n')
	return err == nil
}

// pause waits for the next attempt. It returns false if ctx is done first.
func pause(ctx context.Context) bool {
	select {
	case <-ctx.Done():
		return false
	case <-time.After(attemptEvery):
		return true
	}
}
