package netio

import (
	"fmt"
	"log/slog"
	"net"
	"os"
	"os/exec"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"holdfast/backend/netio/freeport"
)

func TestAcceptedClientsHaveAddressesAndOptions(t *testing.T) {
	for _, host := range []string{"127.0.0.1", "0.0.0.0"} {
		_, port, _ := net.SplitHostPort(freeport.Addr(t))
		seen := make(chan string, 1)
		s := start(t, Options{Addrs: []string{"tcp://" + host + ":" + port}, Loops: 2, KeepAlive: time.Minute, Accept: func(c *Conn) Session {
			delay, _ := unix.GetsockoptInt(c.fd, unix.IPPROTO_TCP, unix.TCP_NODELAY)
			alive, _ := unix.GetsockoptInt(c.fd, unix.SOL_SOCKET, unix.SO_KEEPALIVE)
			idle, _ := unix.GetsockoptInt(c.fd, unix.IPPROTO_TCP, unix.TCP_KEEPIDLE)
			seen <- fmt.Sprint(c.LocalAddr(), c.RemoteAddr(), delay, alive, alive*idle)
			return &lines{}
		}})
		for _, idle := range []int{60, 7, 0} {
			if idle != 60 {
				s.SetKeepAlive(time.Duration(idle) * time.Second)
			}
			c, _ := dial(t, "127.0.0.1:"+port)
			if got, want := <-seen, fmt.Sprint(c.RemoteAddr(), c.LocalAddr(), 1, min(idle, 1), idle); got != want {
				t.Errorf("on %s: %s, want %s", host, got, want)
			}
		}
	}
}

// logLines passes log messages to a channel, as far as it has room.
type logLines chan string

func (l logLines) Write(p []byte) (int, error) {
	select {
	case l <- string(p):
	default:
	}
	return len(p), nil
}

// The test changes a limit of the process, so it must not be parallel.
func TestClientWaitsForAFreeDescriptor(t *testing.T) {
	addr, log := freeport.Addr(t), make(logLines, 1)
	s := start(t, Options{Addrs: []string{"tcp://" + addr}, Log: slog.New(slog.NewTextHandler(log, nil)), Accept: func(*Conn) Session { return &lines{} }})
	stalled, resume := make(chan struct{}), make(chan struct{})
	s.Loops()[0].Post(func() { close(stalled); <-resume })
	<-stalled
	c, r := dial(t, addr)
	fmt.Fprint(c, "hello\n")

	var limit unix.Rlimit
	if err := unix.Getrlimit(unix.RLIMIT_NOFILE, &limit); err != nil {
		t.Fatal(err)
	}
	_ = unix.Setrlimit(unix.RLIMIT_NOFILE, &unix.Rlimit{Cur: 3, Max: limit.Max})
	close(resume)
	for range 2 {
		select {
		case <-log:
		case <-time.After(patience):
			t.Error("the server has not reported that it cannot accept the client")
		}
	}
	_ = unix.Setrlimit(unix.RLIMIT_NOFILE, &limit)
	expect(t, r, "hello")
}

// lockedSession panics while it holds the lock that it needs to close.
type lockedSession struct{ sync.Mutex }

func (s *lockedSession) Data(*Conn, []byte) int { s.Lock(); panic("in a handler") }
func (s *lockedSession) Closed(*Conn, error)    { s.Lock() }

func TestPanicInAHandlerEndsTheProcess(t *testing.T) {
	const inChild = "NETIO_TEST_PANIC"
	if addr := os.Getenv(inChild); addr != "" {
		start(t, Options{Addrs: []string{"tcp://" + addr}, Accept: func(*Conn) Session { return &lockedSession{} }})
		c, r := dial(t, addr)
		fmt.Fprint(c, "hello\n")
		_, _ = r.ReadByte()
		os.Exit(0)
	}
	child := exec.Command(os.Args[0], "-test.run", "^"+t.Name()+"$")
	child.Env = append(os.Environ(), inChild+"="+freeport.Addr(t))
	if out, _ := child.CombinedOutput(); !strings.Contains(string(out), "panic: in a handler") {
		t.Errorf("the process printed %q", out)
	}
}
