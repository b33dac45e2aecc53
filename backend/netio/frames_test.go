package netio

import (
	"bytes"
	"encoding/binary"
	"io"
	"math/rand/v2"
	"net"
	"testing"

	"golang.org/x/sys/unix"
)

// frameEcho is a session that returns frames which begin with their size. It waits for Drained when
// write refuses one.
type frameEcho struct {
	write func(c *Conn, frame []byte) bool
}

func (s frameEcho) Data(c *Conn, in []byte) (took int) {
	for len(in)-took >= 4 {
		size := int(binary.BigEndian.Uint32(in[took:]))
		if len(in)-took < size {
			c.Expect(size)
			break
		}
		if !s.write(c, in[took:took+size]) {
			break
		}
		took += size
		c.Anticipate(size)
		c.AnticipateRun(size)
	}
	return took
}

func (frameEcho) Drained(c *Conn)     { c.Redeliver() }
func (frameEcho) Closed(*Conn, error) {}

// The peer reads only after it has written everything, so output waits while input buffers are recycled.
func TestFramesOfAllSizesSurviveEveryWayOfWriting(t *testing.T) {
	var stream []byte
	random := rand.NewChaCha8([32]byte{})
	for _, size := range []int{5, 1_200_000, inputSize, inputSize + 1, 9, mediumFrame, 40_000, 40_000, 300_000, 300_000, 7, mediumRead, 90_000, 600_000, 4} {
		frame := make([]byte, size)
		_, _ = random.Read(frame)
		binary.BigEndian.PutUint32(frame, uint32(size))
		stream = append(stream, frame...)
	}
	files := certificates(t)
	for name, write := range map[string]func(*Conn, []byte) bool{
		"Write":   func(c *Conn, p []byte) bool { c.Write(p); return true },
		"Forward": func(c *Conn, p []byte) bool { c.Forward(c, p); return true },
		"Send":    (*Conn).Send,
		"Lend":    func(c *Conn, p []byte) bool { return c.Lend(bytes.Clone(p)) },
	} {
		accept := func(c *Conn) Session {
			_ = unix.SetsockoptInt(c.fd, unix.SOL_SOCKET, unix.SO_SNDBUF, 100<<10)
			return frameEcho{write}
		}
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			plain, _ := dial(t, serve(t, accept))
			addr, config := serveTLS(t, files, accept)
			for _, c := range []net.Conn{plain, dialTLS(t, addr, config)} {
				if _, err := c.Write(stream); err != nil {
					t.Fatal(err)
				}
				got := make([]byte, len(stream))
				if n, err := io.ReadFull(c, got); err != nil || !bytes.Equal(got, stream) {
					t.Errorf("%T: the %d bytes that came back differ: %v", c, n, err)
				}
			}
		})
	}
}

// hoarder is a session that consumes nothing.
type hoarder struct{}

func (hoarder) Data(*Conn, []byte) int { return 0 }
func (hoarder) Closed(*Conn, error)    {}

func TestHintsSizeTheNextRead(t *testing.T) {
	for name, tc := range map[string]struct {
		hint       func(*Conn)
		sent, read int
	}{
		"small frames":            {func(c *Conn) { c.AnticipateRun(100) }, 150_000, inputSize},
		"a run of medium frames":  {func(c *Conn) { c.AnticipateRun(mediumFrame) }, 150_000, runFrames * mediumFrame},
		"a run of large frames":   {func(c *Conn) { c.Anticipate(70_000); c.AnticipateRun(70_000) }, 150_000, 150_000},
		"one large frame":         {func(c *Conn) { c.Anticipate(70_000) }, 150_000, 70_000 + readAhead},
		"a small frame after all": {func(c *Conn) { c.Anticipate(largeRead) }, 100, 100},
	} {
		pair, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM|unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC, 0)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { unix.Close(pair[0]); unix.Close(pair[1]) })
		if n, err := unix.Write(pair[1], make([]byte, tc.sent)); n != tc.sent {
			t.Skipf("the socket took only %d bytes: %v", n, err)
		}
		c := &Conn{loop: new(Loop), socket: socket{fd: pair[0]}, session: hoarder{}}
		tc.hint(c)
		if n, err := c.read(make([]byte, mediumRead)); n != tc.read || c.Unread() > 2*n {
			t.Errorf("%s: read %d bytes (%v), which occupy %d; want %d", name, n, err, c.Unread(), tc.read)
		}
	}
}
