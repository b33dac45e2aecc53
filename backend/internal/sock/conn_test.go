package sock

import (
	"bytes"
	"crypto/rand"
	"errors"
	"io"
	"net"
	"os"
	"slices"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// tcpPair returns both ends of a connection with a small send buffer.
func tcpPair(t *testing.T) (dialled, peer net.Conn) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	defer ln.Close()
	dialled, err = net.Dial("tcp", ln.Addr().String())
	must(t, err)
	must(t, dialled.(*net.TCPConn).SetWriteBuffer(128<<10))
	peer, err = ln.Accept()
	must(t, err)
	t.Cleanup(func() { dialled.Close(); peer.Close() })
	must(t, peer.SetDeadline(time.Now().Add(time.Minute)))
	return dialled, peer
}

func pair(t *testing.T) (*Conn, *net.TCPConn) {
	dialled, peer := tcpPair(t)
	c := takeTCP(dialled)
	t.Cleanup(func() { c.Close() })
	must(t, c.SetDeadline(time.Now().Add(time.Minute)))
	return c, peer.(*net.TCPConn)
}

func inBurst(t *testing.T, c *Conn) *burstReader {
	must(t, c.Control(allowBlocking))
	return &burstReader{conn: c, quick: burstReads, processors: 2}
}

func TestBytesArriveInOrder(t *testing.T) {
	c, peer := pair(t)
	r := inBurst(t, c)
	go io.Copy(peer, peer)
	for _, size := range []int{1, 100, maxUnannounced, maxUnannounced + 1, 2 << 20} {
		sent, got := make([]byte, size), make([]byte, size)
		rand.Read(sent)
		go c.Writev(slices.Collect(slices.Chunk(sent, 70001)))
		if _, err := io.ReadFull(r, got); err != nil || !bytes.Equal(got, sent) {
			t.Fatalf("%d bytes did not arrive unchanged: %v", size, err)
		}
	}
	peer.Close()
	if _, err := r.Read(make([]byte, 1)); err != io.EOF {
		t.Errorf("got %v at the end, want EOF", err)
	}
}

func TestEveryWaitCanBeEnded(t *testing.T) {
	calls := map[string]func(*testing.T, *Conn) func([]byte) (int, error){
		"read":  func(_ *testing.T, c *Conn) func([]byte) (int, error) { return c.Read },
		"burst": func(t *testing.T, c *Conn) func([]byte) (int, error) { return inBurst(t, c).Read },
		"write": func(_ *testing.T, c *Conn) func([]byte) (int, error) { return c.Write },
	}
	ends := map[error]func(*Conn, *net.TCPConn){
		net.ErrClosed:          func(c *Conn, _ *net.TCPConn) { c.Close() },
		os.ErrDeadlineExceeded: func(c *Conn, _ *net.TCPConn) { c.SetDeadline(time.Now()) },
		unix.ECONNRESET:        func(_ *Conn, peer *net.TCPConn) { peer.SetLinger(0); peer.Close() },
	}
	buf := make([]byte, 1<<20)
	for name, prepare := range calls {
		for want, end := range ends {
			for _, delay := range []time.Duration{0, burstGap / 2, 5 * burstGap} {
				c, peer := pair(t)
				must(t, c.SetDeadline(time.Time{}))
				call := prepare(t, c)
				time.AfterFunc(delay, func() { end(c, peer) })
				var err error
				for err == nil {
					_, err = call(buf)
				}
				if !errors.Is(err, want) {
					t.Errorf("%s, ended after %v: got %v, want %v", name, delay, err, want)
				}
			}
		}
	}
}

func TestSilenceEndsABurst(t *testing.T) {
	c, _ := pair(t)
	r := inBurst(t, c)
	must(t, c.SetReadDeadline(time.Now().Add(10*burstGap)))
	if _, err := r.Read(make([]byte, 1)); !errors.Is(err, os.ErrDeadlineExceeded) || r.quick != 0 {
		t.Errorf("got %v and %d quick reads, want a timeout and none", err, r.quick)
	}
}

func TestBurstLeavesAProcessorFree(t *testing.T) {
	c, peer := pair(t)
	r, buf := inBurst(t, c), make([]byte, 1)
	_, err := peer.Write([]byte("ab"))
	must(t, err)
	_, err = c.Read(buf) // the second byte has arrived too
	must(t, err)
	var loop Blocker
	for want, busy := range []bool{true, false} {
		loop.SetActive(busy)
		if n, err := r.block(buf, time.Now()); n != want || err != nil {
			t.Errorf("loop busy: %v; a blocking read returned %d, %v", busy, n, err)
		}
	}
}

func TestTryNeitherWaitsNorAllocates(t *testing.T) {
	c, _ := pair(t)
	buf := make([]byte, 32<<10)
	allocs := testing.AllocsPerRun(100, func() { // more than the socket's buffers hold
		_, err := c.TryWrite(buf)
		must(t, err)
		_, err = c.TryRead(buf)
		must(t, err)
	})
	if allocs > 0 {
		t.Errorf("%v allocations", allocs)
	}
}
