package netio

import (
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// An idle loop waits in Go's poller, and a busy loop does not.
func TestQuiet(t *testing.T) {
	epoll, err := unix.EpollCreate1(unix.EPOLL_CLOEXEC)
	if err != nil {
		t.Fatal(err)
	}
	defer unix.Close(epoll)
	wake, err := unix.Eventfd(0, unix.EFD_CLOEXEC|unix.EFD_NONBLOCK)
	if err != nil {
		t.Fatal(err)
	}
	defer unix.Close(wake)
	if err := unix.EpollCtl(epoll, unix.EPOLL_CTL_ADD, wake, &unix.EpollEvent{Events: unix.EPOLLIN, Fd: int32(wake)}); err != nil {
		t.Fatal(err)
	}
	var q quiet
	now := time.Now()
	q.turn(now)
	if !q.holds() {
		t.Fatal("the first turn looks like work")
	}
	time.AfterFunc(10*time.Millisecond, func() { _, _ = unix.Write(wake, []byte{1, 0, 0, 0, 0, 0, 0, 0}) })
	events := make([]unix.EpollEvent, 2)
	if n, ok, err := q.wait(epoll, events); n != 1 || !ok || err != nil || events[0].Fd != int32(wake) {
		t.Fatalf("%d events, taken %v, %v", n, ok, err)
	}
	for range 100 {
		now = now.Add(100 * time.Microsecond)
		q.turn(now)
	}
	if q.holds() || q.epoll != nil {
		t.Error("a busy loop still wakes Go's poller")
	}
	for range 10 {
		now = now.Add(longestGap)
		q.turn(now)
	}
	if !q.holds() {
		t.Error("a loop without work does not rest again")
	}
	q.close()
}
