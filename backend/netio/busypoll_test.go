package netio

import (
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

func TestPollingEndsWhenEventsDo(t *testing.T) {
	epoll, err := unix.EpollCreate1(unix.EPOLL_CLOEXEC)
	if err != nil {
		t.Fatal(err)
	}
	defer unix.Close(epoll)
	ready, err := unix.Eventfd(1, unix.EFD_CLOEXEC)
	if err != nil {
		t.Fatal(err)
	}
	defer unix.Close(ready)

	var b busyPoll
	events := make([]unix.EpollEvent, 1)
	b.earn(time.Hour)
	for range maxPollCredit / missPenalty {
		b.poll(epoll, events)
	}
	if err := unix.EpollCtl(epoll, unix.EPOLL_CTL_ADD, ready, &unix.EpollEvent{Events: unix.EPOLLIN}); err != nil {
		t.Fatal(err)
	}
	if b.poll(epoll, events) != 0 {
		t.Error("the loop still polls after several misses")
	}
	if b.earn(time.Hour); b.poll(epoll, events) != 1 {
		t.Error("the loop does not poll after more work")
	}
}
