package netio

import (
	"errors"
	"net"
	"syscall"
	"testing"
	"time"

	"holdfast/backend/netio/freeport"
)

// resetConn returns a connection as it arrives from another process after its peer has reset it.
func resetConn(t *testing.T) net.Conn {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	must(err)
	defer ln.Close()
	peer, err := net.Dial("tcp", ln.Addr().String())
	must(err)
	old, err := ln.Accept()
	must(err)
	defer old.Close()
	must(errors.Join(peer.(*net.TCPConn).SetLinger(0), peer.Close(), old.SetReadDeadline(time.Now().Add(time.Minute))))
	if _, err := old.Read(make([]byte, 1)); !errors.Is(err, syscall.ECONNRESET) {
		t.Fatalf("read after a reset: %v", err)
	}
	file, err := old.(*net.TCPConn).File()
	must(err)
	defer file.Close()
	conn, err := net.FileConn(file)
	must(err)
	t.Cleanup(func() { conn.Close() })
	return conn
}

func TestAdoptRefusesAResetConnection(t *testing.T) {
	addr, loops := freeport.Addr(t), make(chan *Loop, 1)
	s := start(t, Options{Addrs: []string{"tcp://" + addr}, Accept: func(c *Conn) Session {
		loops <- c.Loop()
		return &lines{}
	}})
	dial(t, addr)
	loop, onLoop := <-loops, make(chan error, 1)
	conn := resetConn(t)
	loop.Post(func() { onLoop <- loop.Adopt(&Moved{Conn: conn}) })
	for name, err := range map[string]error{
		"any loop":     s.Adopt(&Moved{Conn: resetConn(t)}),
		"a given loop": s.Adopt(&Moved{Conn: resetConn(t), Loop: loop}),
		"on the loop":  <-onLoop,
	} {
		if !errors.Is(err, errReset) {
			t.Errorf("%s: %v, want %v", name, err, errReset)
		}
	}
}
