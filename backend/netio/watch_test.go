package netio

import (
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

func TestWatch(t *testing.T) {
	loops := make(chan *Loop, 1)
	dial(t, serve(t, func(c *Conn) Session { loops <- c.Loop(); return &lines{} }))
	l := <-loops
	pair, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM|unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer unix.Close(pair[0])
	defer unix.Close(pair[1])
	for round := range 2 { // the second watch works only if the first one has left epoll
		called, left := make(chan bool, 1), make(chan int)
		stop := l.Watch(func(f func(int) error) error { return f(pair[0]) }, func() {
			_, _ = unix.Read(pair[0], make([]byte, 1))
			called <- true
		})
		_, _ = unix.Write(pair[1], []byte{1})
		select {
		case <-called:
		case <-time.After(patience):
			t.Fatalf("watch %d reported no input", round)
		}
		stop()
		l.Post(func() { left <- len(l.poller.watches.readable) - 1 }) // one is the listener's
		if n := <-left; n != 0 {
			t.Fatalf("%d callbacks remain after stop", n)
		}
	}
}
