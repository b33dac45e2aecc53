// Package portcheck finds out whether the data port of a master answers, and if it does not, which other
// nodes do. Proxies and sentinels use it only when they have seen the master make no progress.
//
// A check shows that a new connection reaches a node's engine. It says nothing about older connections.
package portcheck

import (
	"context"
	"crypto/tls"
	"net"
	"sync"
	"sync/atomic"
	"time"
)

// Timeout is how long a check takes if the master does not answer.
const Timeout = time.Second

// attemptEvery is the time between two connections to one node. The kernel repeats a lost SYN only after
// a second, so with a single attempt one lost packet would look like an outage.
const attemptEvery = Timeout / 4

// question is a malformed request. A node answers it under the engine lock like any other. Unlike PING
// it needs no login, does not wait for the end of CLIENT PAUSE, and is not counted as a command.
const question = "*?\r\n"

// Result is the outcome of a check.
type Result struct {
	Answers  bool     // the master answers; the other fields are not set then
	Connects bool     // it accepts connections
	Reached  []string // the other nodes that answer
}

// Check checks the master. secure is nil for plain TCP.
func Check(ctx context.Context, master string, others []string, secure *tls.Config) Result {
	ctx, cancel := context.WithTimeout(ctx, Timeout)
	var wg sync.WaitGroup
	reached := make([]bool, len(others))
	for i, addr := range others {
		wg.Go(func() {
			if pause(ctx) { // most checks have ended by then
				_, reached[i] = try(ctx, addr, secure)
			}
		})
	}
	connects, answers := try(ctx, master, secure)
	cancel()
	wg.Wait()
	if answers {
		return Result{Answers: true}
	}
	r := Result{Connects: connects}
	for i, addr := range others {
		if reached[i] {
			r.Reached = append(r.Reached, addr)
		}
	}
	return r
}

// try opens connections to a node until it answers on one of them, or ctx ends.
func try(ctx context.Context, addr string, secure *tls.Config) (connects, answers bool) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var wg sync.WaitGroup
	var connected, answered atomic.Bool
	for again := true; again; again = pause(ctx) {
		wg.Go(func() {
			conn, err := new(net.Dialer).DialContext(ctx, "tcp", addr)
			if err != nil {
				return
			}
			defer conn.Close()
			defer context.AfterFunc(ctx, func() { conn.Close() })()
			connected.Store(true)
			if ask(conn, secure) {
				answered.Store(true)
				cancel()
			}
		})
	}
	wg.Wait()
	return connected.Load(), answered.Load()
}

// ask reports whether the peer answers the question.
func ask(conn net.Conn, secure *tls.Config) bool {
	if secure != nil {
		conn = tls.Client(conn, secure)
	}
	if _, err := conn.Write([]byte(question)); err != nil {
		return false
	}
	n, _ := conn.Read(make([]byte, 256))
	return n > 0
}

// pause waits for the next attempt. It returns false if ctx ends first.
func pause(ctx context.Context) bool {
	select {
	case <-ctx.Done():
		return false
	case <-time.After(attemptEvery):
		return true
	}
}
