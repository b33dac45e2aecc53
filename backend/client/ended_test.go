package client

import (
	"context"
	"net"
	"testing"
	"time"
)

func connectedPair(t *testing.T) (*Conn, net.Conn) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer ln.Close()
	c, err := Dial(context.Background(), ln.Addr().String(), Options{})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	server, err := ln.Accept()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { server.Close() })
	return c, server
}

// Ended fires when the peer closes the connection, and not when a reply arrives.
func TestEnded(t *testing.T) {
	c, server := connectedPair(t)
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
	awaitEnd(t, ended)
}

// A last reply, or the alert with which TLS closes, may arrive together with the end, which then causes no second event.
func TestEndedBehindUnreadBytes(t *testing.T) {
	c, server := connectedPair(t)
	if _, err := server.Write([]byte("+PONG\r\n")); err != nil {
		t.Fatal(err)
	}
	server.Close()
	awaitEnd(t, c.Ended())
	if v, err := c.Receive(context.Background()); err != nil || v.Text != "PONG" {
		t.Errorf("the last reply is %v, %v", v, err)
	}
}

func awaitEnd(t *testing.T, ended <-chan struct{}) {
	t.Helper()
	select {
	case <-ended:
	case <-time.After(time.Minute):
		t.Fatal("the end of the connection is not noticed")
	}
}
