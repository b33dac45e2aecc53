package resolver

import (
	"bytes"
	"io"
	"net"
	"testing"
)

// Both ends write small segments if the caller asks for them. Other connections keep their large writes.
func TestSmallPackets(t *testing.T) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer ln.Close()
	for _, d := range []net.Dialer{{}, {Control: SmallSegments}} {
		caller, err := d.Dial("tcp", ln.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		defer caller.Close()
		called, err := ln.Accept()
		if err != nil {
			t.Fatal(err)
		}
		defer called.Close()
		for from, to := range map[net.Conn]net.Conn{caller: called, called: caller} {
			conn := SmallWrites(from)
			if _, small := conn.(segmented); small != (d.Control != nil) {
				t.Errorf("small writes: %v, asked for: %v", small, d.Control != nil)
			}
			sent := bytes.Repeat([]byte("1234567"), 300)
			if n, err := conn.Write(sent); n != len(sent) || err != nil {
				t.Fatalf("%d bytes written: %v", n, err)
			}
			got := make([]byte, len(sent))
			if _, err := io.ReadFull(to, got); err != nil || !bytes.Equal(got, sent) {
				t.Errorf("got %q: %v", got, err)
			}
		}
	}
}
