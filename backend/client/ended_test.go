package client

import (
	"context"
	"net"
	"testing"
	"time"
)

// Ended fires when the peer closes the connection, and not when a reply arrives.
func TestEnded(t *testing.T) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer ln.Close()
	c, err := Dial(context.Background(), ln.Addr().String(), Options{})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	server, err := ln.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer server.Close()
	ended := c.Ended()
	for range 2 {
		if _, err := server.Write([]byte("+PONG\r\n")); err != nil {
			t.Fatal(err)
		}
		if _, err := c.Receive(context.Background()); err != nil {
			t.Fatal(err)
		}
	}
	select {
	case <-ended:
		t.Fatal("a reply counts as the end")
	case <-time.After(20 * time.Millisecond):
	}
	server.Close()
	select {
	case <-ended:
	case <-time.After(time.Minute):
		t.Fatal("the end of the connection is not noticed")
	}
}
