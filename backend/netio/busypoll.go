package netio

import (
	"runtime"
	"time"

	"golang.org/x/sys/unix"
)

// busyPoll lets a nearly saturated event loop poll for events instead of sleeping for a few
// microseconds, because waking a sleeping loop costs the sender an interrupt to another core. Polling
// time is deducted from a budget (credit) that sessions add to with AllowPolling when they do work, so
// an idle loop never polls.
type busyPoll struct {
	credit time.Duration
	never  bool // disables polling; set with GOMAXPROCS=1, where polling only delays the sender
}

const (
	pollWindow    = 25 * time.Microsecond // the longest poll
	maxPollCredit = 16 * pollWindow
	missPenalty   = 4 * pollWindow // extra budget charged for a poll that finds nothing, so that a loop with sparse events rarely polls
)

func newBusyPoll() busyPoll { return busyPoll{never: runtime.GOMAXPROCS(0) == 1} }

// AllowPolling adds d to the time that the loop may spend busy-polling for events instead of sleeping.
func (l *Loop) AllowPolling(d time.Duration) { l.poller.busy.earn(d) }

func (b *busyPoll) earn(d time.Duration) { b.credit = min(b.credit+d, maxPollCredit) }

// poll busy-polls epoll for up to pollWindow and returns the number of events that it stored in
// events. It returns 0 immediately if less than pollWindow of the polling budget is left.
func (b *busyPoll) poll(epoll int, events []unix.EpollEvent) int {
	if b.credit < pollWindow || b.never {
		return 0
	}
	began := time.Now()
	for spent := time.Duration(0); spent < pollWindow; spent = time.Since(began) {
		if n, _ := unix.EpollWait(epoll, events, 0); n > 0 { // errors are ignored here; the blocking epoll_wait that follows reports them
			b.credit -= spent
			return n
		}
	}
	b.credit -= pollWindow + missPenalty
	return 0
}
