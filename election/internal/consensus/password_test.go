package consensus

import (
	"io"
	"log/slog"
	"net"
	"sync/atomic"
	"testing"
)

func TestPasswordsAtThePort(t *testing.T) {
	t.Parallel()
	member := func(passwords func() Passwords) *Node {
		return &Node{cfg: Config{Passwords: passwords}, log: slog.New(slog.DiscardHandler), unsecured: newLastLogged()}
	}
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	var current atomic.Pointer[Passwords]
	listener := member(func() Passwords { return *current.Load() })
	p := listener.newPort(ln, listener.acceptMember)
	defer p.Close()
	go func() { // in place of raft
		for conn, err := p.Accept(); err == nil; conn, err = p.Accept() {
			io.Copy(conn, conn)
			conn.Close()
		}
	}()
	reachesRaft := func(conn net.Conn) bool {
		conn.Write([]byte{0})
		_, err := conn.Read(make([]byte, 1))
		return err == nil
	}
	required := func(all ...string) Passwords { return Passwords{All: all, Required: true} }
	none, optional, other := Passwords{}, Passwords{All: []string{"a"}}, required("z")
	for _, x := range []struct {
		caller, listener Passwords
		want             bool
	}{
		{none, none, true}, {none, optional, true}, {optional, none, true}, {optional, required("a"), true}, {required("a"), optional, true},
		{required("a", "b"), required("b"), true}, {required("b"), required("a", "b"), true},
		{none, required("a"), false}, {required("a"), none, false}, {other, required("a"), false}, {optional, other, false},
	} {
		current.Store(&x.listener)
		conn, err := member(func() Passwords { return x.caller }).dial(t.Context(), ln.Addr().String())
		if got := err == nil && reachesRaft(conn); got != x.want {
			t.Errorf("%+v: connected: %v (%v)", x, got, err)
		}
		if err != nil {
			continue
		}
		caller := x.caller
		x.caller = other
		if _, err := conn.Write([]byte{0}); err == nil {
			t.Errorf("%+v to %+v: the caller still sends after its password has changed", caller, x.listener)
		}
		x.caller = caller
		if current.Store(&other); reachesRaft(conn) {
			t.Errorf("%+v: the connection outlives its password", x)
		}
		conn.Close()
	}
}
