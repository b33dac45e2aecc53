package controlport

import (
	"crypto/tls"
	"io"
	"log/slog"
	"net"
	"testing"

	"holdfast/backend/netio/admission"
)

func TestServer(t *testing.T) {
	refuses := false
	s, err := Listen([]string{"127.0.0.1:0"}, Config{
		TLS:    func() *tls.Config { return nil },
		Refuse: func(net.Addr) bool { return refuses },
		Slots:  new(admission.Table),
		Serve:  func(conn net.Conn, _ *admission.Slot) { _, _ = io.Copy(conn, conn) },
		Log:    slog.New(slog.DiscardHandler),
	})
	if err != nil {
		t.Fatal(err)
	}
	s.Start()
	defer s.Close()
	dial := func() net.Conn {
		t.Helper()
		conn, err := net.Dial("tcp", s.listeners[0].Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		return conn
	}
	conn, b := dial(), make([]byte, 2)
	defer conn.Close()
	if _, err := conn.Write([]byte("hi")); err != nil {
		t.Fatal(err)
	}
	if _, err := io.ReadFull(conn, b); err != nil || string(b) != "hi" {
		t.Errorf("served %q, %v", b, err)
	}
	if s.Port() == 0 || (*Server)(nil).Port() != 0 {
		t.Errorf("port %d", s.Port())
	}
	s.mu.Lock()
	refuses = true
	s.mu.Unlock()
	refused := dial()
	defer refused.Close()
	if _, err := refused.Read(b); err == nil {
		t.Error("a refused peer is served")
	}
	s.Close()
	if _, err := conn.Read(b); err == nil {
		t.Error("a connection outlives Close")
	}
	s.Close()
}
