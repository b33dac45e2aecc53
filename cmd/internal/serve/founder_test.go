package serve

import (
	"context"
	"net"
	"strings"
	"testing"
)

func TestAwaitCaller(t *testing.T) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer ln.Close()
	callFrom := func(host string) ([]string, error) {
		dialer := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(host)}}
		conn, err := dialer.Dial("tcp", ln.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		return awaitCaller(t.Context(), ln)
	}
	if hosts, err := callFrom("127.0.0.2"); err != nil || list(hosts) != "127.0.0.2" {
		t.Errorf("a call from another machine: got %v, %v", hosts, err)
	}
	if hosts, err := callFrom("127.0.0.1"); err == nil || !strings.Contains(err.Error(), "--join") {
		t.Errorf("a call from the same address: got %v, %v", hosts, err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if hosts, err := awaitCaller(ctx, ln); hosts != nil || err != nil {
		t.Errorf("no call: got %v, %v", hosts, err)
	}
}
