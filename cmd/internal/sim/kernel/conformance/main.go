// Command conformance prints what a program observes of sockets and files, under Linux or, with the argument
// "simulated", under the simulated kernel. A test of package sim compares the two texts.
package main

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"time"

	"golang.org/x/sys/unix"

	"holdfast/cmd/internal/sim/kernel"
)

func main() {
	if len(os.Args) > 1 {
		kernel.Run(1, observe)
	}
	observe()
}

func observe() (status int) {
	for _, story := range []func(a, b *net.TCPConn){halfClose, closeUnread, writeAfterClose, fullBuffers, duplicate, userTimeout, triggers} {
		ln := must(net.Listen("tcp", "127.0.0.1:0"))
		a, b := must(net.Dial("tcp", ln.Addr().String())), must(ln.Accept())
		story(a.(*net.TCPConn), b.(*net.TCPConn))
		a.Close()
		b.Close()
		ln.Close()
	}
	ports()
	files()
	return 0
}

func halfClose(a, b *net.TCPConn) {
	must(io.WriteString(a, "request"))
	show("half close", a.CloseWrite(), string(must(io.ReadAll(b))))
	must(io.WriteString(b, "reply"))
	show("reply after it", b.Close(), string(must(io.ReadAll(a))))
}

func closeUnread(a, b *net.TCPConn) {
	must(io.WriteString(a, "two"))
	must(b.Read(make([]byte, 1)))
	b.Close()
	show("close with unread input", second(io.ReadAll(a)), second(io.WriteString(a, "more")))
}

func writeAfterClose(a, b *net.TCPConn) {
	b.Close()
	show("first write after the end", second(io.ReadAll(a)), second(io.WriteString(a, "x")))
	show("later writes", second(a.Write(make([]byte, 32<<20))))
}

func fullBuffers(a, b *net.TCPConn) {
	data := bytes.Repeat([]byte("0123456"), 5<<20)
	a.SetWriteDeadline(time.Now().Add(100 * time.Millisecond))
	n, err := a.Write(data)
	a.Close()
	show("write to a peer that does not read", err, bytes.Equal(must(io.ReadAll(b)), data[:n]))
}

func duplicate(a, b *net.TCPConn) {
	file := must(a.File())
	a.Close()
	b.SetReadDeadline(time.Now().Add(20 * time.Millisecond))
	show("while a duplicate is open", second(io.ReadAll(b)))
	b.SetReadDeadline(time.Time{})
	show("afterwards", file.Close(), second(io.ReadAll(b)))
}

func userTimeout(a, _ *net.TCPConn) {
	err := unix.SetsockoptInt(descriptor(a), unix.SOL_TCP, unix.TCP_USER_TIMEOUT, 300)
	show("user timeout at a full window", err, second(a.Write(make([]byte, 32<<20))))
}

func triggers(a, b *net.TCPConn) {
	must(io.WriteString(a, "two"))
	must(b.Read(make([]byte, 1)))
	for _, mode := range []uint32{0, unix.EPOLLET} {
		epoll, events := must(unix.EpollCreate1(0)), make([]unix.EpollEvent, 2)
		add := func() error {
			return unix.EpollCtl(epoll, unix.EPOLL_CTL_ADD, descriptor(b), &unix.EpollEvent{Events: unix.EPOLLIN | mode})
		}
		show("epoll", add(), add(), must(unix.EpollWait(epoll, events, 0)), must(unix.EpollWait(epoll, events, 0)), unix.Close(epoll))
	}
}

func ports() {
	ln := must(net.Listen("tcp", "127.0.0.1:0"))
	defer ln.Close()
	show("port in use", second(net.Listen("tcp", ln.Addr().String())))
	conn := must(net.Dial("tcp", ln.Addr().String()))
	defer conn.Close()
	show("port without a listener", second(net.Dial("tcp", conn.LocalAddr().String())))
}

func files() {
	first, again := must(os.Create("old")), must(os.Open("old"))
	lock := func(f *os.File) error { return unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB) }
	show("locks", lock(first), lock(again), first.Close(), lock(again))
	show("rename", os.Rename("old", "new"), os.SameFile(must(again.Stat()), must(os.Stat("new"))), second(os.Stat("old")))
	show("age", time.Since(must(again.Stat()).ModTime()).Round(time.Hour))
}

// show prints of an error only its cause, because the rest has port numbers.
func show(what string, results ...any) {
	for i, result := range results {
		for err, _ := result.(error); err != nil; err = errors.Unwrap(err) {
			results[i] = err
		}
	}
	fmt.Println(what, results)
}

func descriptor(c *net.TCPConn) (fd int) {
	must(0, must(c.SyscallConn()).Control(func(own uintptr) { fd = int(own) }))
	return fd
}

func second[T any](_ T, err error) error { return err }

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}
