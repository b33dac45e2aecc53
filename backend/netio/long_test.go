package netio

import (
	"bytes"
	"fmt"
	"io"
	"strings"
	"testing"
)

// A large output reaches a slow reader complete and in order, and is not copied while it waits.
func TestLongOutputIsNotCopied(t *testing.T) {
	const size = 24 << 20
	long := append(bytes.Repeat([]byte("0123456789abcde\n"), size/16), "end\n"...)
	unsent := make(chan int, 1)
	addr := serve(t, func(*Conn) Session {
		return &lines{on: map[string]func(*Conn){
			"long": func(c *Conn) { c.SetBuf(append(c.Buf(), long...)) },
			"look": func(c *Conn) {
				if held := c.Footprint(); held > size+size/8 {
					t.Errorf("the connection holds %d bytes", held)
				}
				unsent <- c.Unsent()
			},
			"bye": func(c *Conn) { c.Write([]byte("bye\n")); c.CloseAfterWrite() },
		}}
	})
	c, r := dial(t, addr)
	fmt.Fprint(c, "before\nlong\n")
	expect(t, r, "before")
	fmt.Fprint(c, "behind\nlook\n")
	if n := <-unsent; n < size/4 { // the rest is in the buffers of the sockets
		t.Errorf("%d bytes are said to be unsent", n)
	}
	fmt.Fprint(c, "bye\n")
	got, err := io.ReadAll(r)
	if err != nil || !bytes.HasPrefix(got, long) || string(got[len(long):]) != "behind\nbye\n" {
		t.Fatalf("%d bytes came of %d, then %.60q: %v", len(got), len(long), got[min(len(got), len(long)):], err)
	}
}

// The buffer for an expected frame is allocated once and released when the frame is consumed.
func TestExpectedInputGrowsOnce(t *testing.T) {
	const size = 4 << 20
	conns := make(chan *Conn, 1)
	seen := map[int]bool{}
	addr := serve(t, func(*Conn) Session { return expecting{size, seen, conns} })
	c, r := dial(t, addr)
	fmt.Fprint(c, strings.Repeat("x", size)+"\nrest")
	expect(t, r, fmt.Sprint(size))
	conn := <-conns
	kept := make(chan int)
	conn.Loop().Post(func() { kept <- conn.Unread() })
	if n := <-kept; n > keepBuffer {
		t.Errorf("%d bytes are kept for a rest of 4", n)
	}
	if len(seen) != 1 {
		t.Errorf("the input had buffers of %v", seen)
	}
}

// expecting is a session that waits for one line of a size that it knows, and says how long it was.
type expecting struct {
	size  int
	seen  map[int]bool // capacities of the input
	conns chan *Conn
}

func (s expecting) Data(c *Conn, in []byte) int {
	end := bytes.IndexByte(in, '\n')
	if end < 0 {
		if len(in) > inputSize {
			s.seen[cap(in)] = true
		}
		c.Expect(s.size + 1)
		return 0
	}
	s.seen[cap(in)] = true
	c.Write(fmt.Appendln(nil, end))
	s.conns <- c
	return end + 1
}

func (expecting) Closed(*Conn, error) {}
