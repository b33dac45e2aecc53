package netio

import (
	"bytes"
	"fmt"
	"io"
	"net"
	"strings"
	"sync"
	"testing"
	"time"
)

func await(t *testing.T, what string, done <-chan struct{}) {
	t.Helper()
	select {
	case <-done:
	case <-time.After(patience):
		t.Fatalf("timed out waiting until %s", what)
	}
}

// However a piece of work posts its next step, each step has an iteration of its own. The work here ends only when
// a timer has run and a client has received a deferred reply.
func TestPostedStepsStarveNobody(t *testing.T) {
	other := start(t, Options{}).Loops()[0]
	via := func(run func(func())) func(*Loop, func()) {
		return func(l *Loop, step func()) { // the next step is queued before this one returns
			posted := make(chan struct{})
			run(func() { l.Post(step); close(posted) })
			<-posted
		}
	}
	for name, post := range map[string]func(*Loop, func()){
		"own loop":     (*Loop).Post,
		"another loop": via(other.Post),
		"goroutine":    via(func(f func()) { go f() }),
		"timer":        func(l *Loop, step func()) { l.After(0, step) },
	} {
		t.Run(name, func(t *testing.T) {
			var timed, answered bool
			done := make(chan struct{})
			begin := func(c *Conn) {
				l, last := c.Loop(), uint64(0)
				var step func()
				step = func() {
					if l.turn == last {
						t.Error("two steps in one iteration")
					} else if last = l.turn; !timed || !answered {
						post(l, step)
						return
					}
					close(done)
				}
				l.Post(step)
				l.After(time.Millisecond, func() { timed = true })
				c.SetBufLater(append(c.Buf(), "begun\n"...))
			}
			c, r := dial(t, serve(t, func(*Conn) Session {
				return &lines{on: map[string]func(*Conn){"begin": begin, "end": func(*Conn) { answered = true }}}
			}))
			fmt.Fprint(c, "begin\n")
			expect(t, r, "begun")
			fmt.Fprint(c, "end\n")
			await(t, "the work ends", done)
		})
	}
}

// What a request posts, such as the wake-up of a blocked client, costs no further epoll_wait.
func TestHandlerPostsIntoItsOwnIteration(t *testing.T) {
	c, r := dial(t, serve(t, func(*Conn) Session {
		return &lines{on: map[string]func(*Conn){"post": func(c *Conn) {
			turn := c.loop.turn
			c.loop.Post(func() { c.Write(fmt.Appendln(nil, c.loop.turn-turn)) })
		}}}
	}))
	fmt.Fprint(c, "post\n")
	expect(t, r, "0")
}

// Functions keep their order in bursts of any size, and the last of a burst wakes the loop.
func TestPostsKeepTheirOrder(t *testing.T) {
	l := start(t, Options{}).Loops()[0]
	var posters sync.WaitGroup
	for _, burst := range []int{1, 1, 2, 300, 5000} {
		posters.Go(func() {
			posted, ran := 0, 0
			for range max(2, 1000/burst) {
				done := make(chan struct{})
				for range burst {
					n := posted
					posted++
					l.Post(func() {
						if ran++; ran != n+1 {
							t.Errorf("function %d ran in place %d", n+1, ran)
						}
					})
				}
				l.Post(func() { l.Post(func() { close(done) }) })
				select {
				case <-done:
				case <-time.After(patience):
					t.Error("the loop did not wake")
					return
				}
			}
		})
	}
	posters.Wait()
}

// stepper echoes one line in each call, and yields if it has more.
type stepper struct {
	t    *testing.T
	turn uint64
	left int // bytes that were unconsumed when it last yielded
}

func (s *stepper) Data(c *Conn, in []byte) int {
	if c.loop.turn == s.turn || s.left > 0 && len(in) != s.left {
		s.t.Errorf("after %d iterations, %d unconsumed bytes have become %d", c.loop.turn-s.turn, s.left, len(in))
	}
	n := bytes.IndexByte(in, '\n') + 1
	c.SetBufLater(append(c.Buf(), in[:n]...))
	if s.turn, s.left = c.loop.turn, 0; bytes.Contains(in[n:], []byte("\n")) {
		s.left = len(in) - n
		c.Yield()
	}
	return n
}

func (*stepper) Closed(*Conn, error) {}

// A session that yields takes one step in each iteration. Neither more input nor its end overtakes what it has.
func TestYield(t *testing.T) {
	accept := func(*Conn) Session { return &stepper{t: t} }
	plain, _ := dial(t, serve(t, accept))
	addr, cfg := serveTLS(t, certificates(t), accept)
	for _, c := range []net.Conn{plain, dialTLS(t, addr, cfg)} {
		sent := strings.Repeat(strings.Repeat("x", 99)+"\n", 3*inputSize/100)
		go func() {
			fmt.Fprint(c, sent)
			_ = c.(interface{ CloseWrite() error }).CloseWrite()
		}()
		if got, err := io.ReadAll(c); err != nil || string(got) != sent {
			t.Errorf("%T got %d of %d bytes: %v", c, len(got), len(sent), err)
		}
	}
}
