package backend_test

import (
	"io"
	"net"
	"strings"
	"testing"
	"time"
)

// A pipeline with large replies takes several batches, between which the node polls its sockets. The end of the input
// must wait for the last of them.
func TestHalfClosedPipelineOfSeveralBatches(t *testing.T) {
	t.Parallel()
	p := begin(t, t.TempDir())
	p.must("SETRANGE k 499999 x")
	c, err := net.Dial("tcp", p.addr())
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	_ = c.SetDeadline(time.Now().Add(patience))
	_, _ = io.WriteString(c, strings.Repeat("GET k\r\n", 20)+"PING\r\n")
	_ = c.(*net.TCPConn).CloseWrite()
	if got, err := io.ReadAll(c); err != nil || !strings.HasSuffix(string(got), "x\r\n+PONG\r\n") {
		t.Errorf("the replies end after %d bytes: %v", len(got), err)
	}
}
