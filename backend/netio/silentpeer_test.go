package netio

import (
	"io"
	"net"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"holdfast/backend/netio/testkit"
)

func TestSilence(t *testing.T) {
	start := time.Now()
	var s silence
	for i, look := range []struct {
		at, lastAck     int // ms
		unacked, probes int
		want            int // ms
	}{
		{1000, 900_000, 0, 0, 0}, // idle for long
		{2000, 901_000, 3, 0, 0}, // something was sent just now
		{3000, 902_000, 3, 0, 1000},
		{4000, 200, 5, 0, 200}, // acknowledgements come, and more is sent
		{5000, 1200, 5, 0, 1200},
		{6000, 100, 0, 0, 0}, // the window is full, and the last probe was answered
		{7000, 1100, 0, 1, 0},
		{9000, 3100, 0, 2, 1000}, // no probe is answered any more
	} {
		info := unix.TCPInfo{Unacked: uint32(look.unacked), Probes: uint8(look.probes), Last_ack_recv: uint32(look.lastAck), Notsent_bytes: uint32(look.probes)}
		got := s.update(start.Add(time.Duration(look.at)*time.Millisecond), &info)
		if want := time.Duration(look.want) * time.Millisecond; got != want {
			t.Errorf("look %d: silent for %v, want %v", i, got, want)
		}
	}
}

func TestIdleConnectionOutlastsAShortCut(t *testing.T) {
	start := time.Now()
	var s silence
	for cut := 2 * time.Second; cut < 30*time.Second; cut += time.Second {
		got := s.update(start.Add(cut), &unix.TCPInfo{Probes: 1, Last_ack_recv: uint32(cut.Milliseconds())})
		if want := max(0, cut-15*time.Second-probeGrace); got != want {
			t.Errorf("after %v: silent for %v, want %v", cut, got, want)
		}
	}
}

// A peer that reads nothing for longer than the limit, but whose machine acknowledges packets, keeps its
// connection and gets everything.
func TestBusyPeerIsNotSilent(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	// The limit is longer than the kernel delays an acknowledgement, and shorter than its pauses between probes.
	const limit, size = 300 * time.Millisecond, 32 << 20
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer ln.Close()
	probed := make(chan struct{})
	addr := serve(t, func(*Conn) Session {
		return &lines{on: map[string]func(*Conn){"begin": func(c *Conn) {
			c.Loop().Dial(ln.Addr().String(), DialOptions{Timeout: patience, Unacknowledged: limit}, func(up *Conn, err error) Session {
				if err != nil {
					t.Error(err)
					return nil
				}
				up.Write(make([]byte, size))
				whenProbed(up, probed)
				return &lines{}
			})
		}}}
	})
	c, _ := dial(t, addr)
	if _, err := io.WriteString(c, "begin\n"); err != nil {
		t.Fatal(err)
	}
	peer, err := ln.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer peer.Close()
	select {
	case <-probed:
	case <-time.After(patience):
		t.Fatal("the window never filled up, or the connection has ended")
	}
	if n, err := io.CopyN(io.Discard, peer, size); err != nil {
		t.Errorf("the peer got %d of %d bytes: %v", n, size, err)
	}
}

// whenProbed closes done once the kernel has probed the peer's full window a few times, each time after
// a longer pause.
func whenProbed(c *Conn, done chan struct{}) {
	if c.Closed() {
		return
	}
	info, err := unix.GetsockoptTCPInfo(c.Fd(), unix.IPPROTO_TCP, unix.TCP_INFO)
	if err == nil && info.Backoff >= 3 {
		close(done)
		return
	}
	c.Loop().After(10*time.Millisecond, func() { whenProbed(c, done) })
}
