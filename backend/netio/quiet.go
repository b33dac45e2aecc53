package netio

import (
	"os"
	"time"

	"golang.org/x/sys/unix"
)

// quiet lets a mostly idle loop wait in Go's network poller.
//
// A goroutine blocked in epoll_wait keeps its scheduler P until the runtime's monitor thread retakes it. The
// monitor wakes every 20 µs for up to 10 ms after each turn, which dominates the CPU use of an idle process.
// Go's poller releases the P immediately, but every event then wakes two pollers, so a busy loop calls
// epoll_wait directly.
type quiet struct {
	gap     time.Duration // moving average of the time between loop iterations
	turned  time.Time     // when the last event loop iteration began
	epoll   *os.File      // duplicate of the loop's epoll descriptor, registered with Go's poller; nil while the loop is busy
	refused bool          // Go's poller rejected the descriptor
}

const (
	quietGap   = 2 * time.Millisecond
	longestGap = 100 * time.Millisecond // longer pauses between loop iterations count as this value in the moving average
	gapWeight  = 8                      // each new sample has a weight of 1/8 in the moving average, so a single request does not make the loop look busy
)

// turn updates the average time between loop iterations at the start of an iteration, and stops using
// Go's poller if the loop has become busy.
func (q *quiet) turn(now time.Time) {
	q.gap += (min(now.Sub(q.turned), longestGap) - q.gap) / gapWeight
	q.turned = now
	if !q.holds() {
		q.close()
	}
}

func (q *quiet) holds() bool { return q.gap >= quietGap && !q.refused }

func (q *quiet) close() {
	if q.epoll != nil {
		q.epoll.Close()
		q.epoll = nil
	}
}

// wait blocks until epoll reports an event. ok is false if Go's poller does not take the descriptor.
func (q *quiet) wait(epoll int, events []unix.EpollEvent) (n int, ok bool, err error) {
	if q.epoll == nil && !q.open(epoll) {
		return 0, false, nil
	}
	raw, failed := q.epoll.SyscallConn()
	if failed == nil {
		failed = raw.Read(func(fd uintptr) (done bool) {
			n, err = unix.EpollWait(int(fd), events, 0)
			return n > 0 || err != nil
		})
	}
	if failed != nil {
		q.refused = true
		q.close()
	}
	return n, failed == nil, err
}

func (q *quiet) open(epoll int) bool {
	fd, err := unix.FcntlInt(uintptr(epoll), unix.F_DUPFD_CLOEXEC, 0) // a duplicate, because os.File closes it
	if err != nil {
		return false
	}
	if err := unix.SetNonblock(fd, true); err != nil {
		unix.Close(fd)
		return false
	}
	q.epoll = os.NewFile(uintptr(fd), "epoll")
	return true
}
