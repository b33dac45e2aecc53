package tlsconfig

import (
	"io"
	"net"
	"os"
	"testing"

	"golang.org/x/sys/unix"
)

func TestOnlyRememberedSocketsAreEnded(t *testing.T) {
	pair := func() (net.Conn, int) {
		fds, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM|unix.SOCK_NONBLOCK, 0)
		if err != nil {
			t.Fatal(err)
		}
		file := os.NewFile(uintptr(fds[0]), "socket")
		defer file.Close()
		conn, err := net.FileConn(file)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { conn.Close(); unix.Close(fds[1]) })
		return conn, fds[1]
	}
	p := plainSockets{missed: map[uint64]int{}}
	yes, no := func() bool { return true }, func() bool { return false }
	closed, _ := pair()
	moving, peer := pair()
	p.addIf(yes, closed)
	p.addIf(yes, moving)
	closed.Close()
	other, _ := pair() // may get the descriptor of closed

	// While it is in a message, the socket has no descriptor, so that a sweep misses it.
	sender, receiver := pair()
	raw, _ := moving.(*net.UnixConn).SyscallConn()
	_ = raw.Control(func(fd uintptr) {
		_, _, _ = sender.(*net.UnixConn).WriteMsgUnix([]byte{0}, unix.UnixRights(int(fd)), nil)
	})
	moving.Close()
	first, _ := p.endUnless(no)
	rights := make([]byte, unix.CmsgSpace(4))
	if _, _, _, _, err := unix.Recvmsg(receiver, make([]byte, 1), rights, 0); err != nil {
		t.Fatal(err)
	}
	second, _ := p.endUnless(no)
	if n, err := unix.Read(peer, rights); first != 0 || second != 1 || n != 0 || err != nil || len(p.missed) != 0 {
		t.Errorf("ended %d and %d, and remembers %v; the peer reads %d, %v", first, second, p.missed, n, err)
	}
	if _, err := io.WriteString(other, "x"); err != nil {
		t.Errorf("another socket: %v", err)
	}
}
