package netio

import (
	"fmt"
	"io"
	"net"
	"os"
	"strings"
	"testing"
	"time"
)

// Input that arrives after Share is left for the new process, even if a reply had to be completed first.
func TestFrozenConnectionLeavesItsInput(t *testing.T) {
	const size = 1 << 20
	conns := make(chan *Conn, 1)
	addr := serve(t, func(*Conn) Session {
		return &lines{on: map[string]func(*Conn){
			"long": func(c *Conn) {
				for c.Untaken() == 0 { // until the sockets hold no more
					c.Send([]byte(strings.Repeat("x", size)))
				}
				c.Freeze()
				conns <- c
			},
		}}
	})
	peer, r := dial(t, addr)
	fmt.Fprint(peer, "long\n")
	c := <-conns
	shared := make(chan Shared, 1)
	go func() { _, _ = io.Copy(io.Discard, r) }()
	for len(shared) == 0 {
		done := make(chan struct{})
		c.loop.Post(func() {
			defer close(done)
			c.Resume() // Resume must have no effect until Thaw
			if s, ok := c.Share(); ok {
				shared <- s
			}
		})
		<-done
	}
	fmt.Fprint(peer, "for the next\n")
	turns := make(chan struct{})
	c.loop.Post(func() { c.loop.After(10*time.Millisecond, func() { close(turns) }) })
	<-turns // this process has had its chance to take the line
	file := os.NewFile(uintptr((<-shared).Fd), "shared")
	defer file.Close()
	next, err := net.FileConn(file)
	if err != nil {
		t.Fatal(err)
	}
	defer next.Close()
	_ = next.SetReadDeadline(time.Now().Add(patience))
	line := make([]byte, len("for the next\n"))
	if _, err := io.ReadFull(next, line); err != nil || string(line) != "for the next\n" {
		t.Errorf("the next process got %q, %v", line, err)
	}
}
