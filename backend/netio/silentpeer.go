package netio

import (
	"os"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// This file detects dead peers on outgoing connections. The kernel's TCP_USER_TIMEOUT is not used,
// because it also closes connections to a peer that is merely busy: such a peer acknowledges every
// packet but reads nothing, so its receive window is full. The check here closes a connection only if
// the peer's machine acknowledges nothing.

// checksPerTimeout is the number of times a connection is checked during one timeout period
// (DialOptions.Unacknowledged).
const checksPerTimeout = 4

// probeGrace is the extra time allowed for the response to a zero-window probe. A host ignores a probe within
// half a second of the previous one, and the next probe follows within a second.
const probeGrace = time.Second

// silence tracks how long a TCP acknowledgement from the peer has been outstanding.
type silence struct {
	since time.Time // when the wait for an acknowledgement began; zero if none is outstanding
}

// update returns how long the peer has been silent, given the kernel's current TCP state.
func (s *silence) update(now time.Time, info *unix.TCPInfo) time.Duration {
	if info.Unacked == 0 && info.Probes == 0 {
		s.since = time.Time{}
		return 0
	}
	heard := now.Add(-time.Duration(info.Last_ack_recv) * time.Millisecond)
	switch {
	case s.since.IsZero() && info.Unacked == 0:
		s.since = now.Add(probeGrace)
	case s.since.IsZero(): // start timing now: the unacknowledged bytes may have been sent long after the peer's last acknowledgement
		s.since = now
	case heard.After(s.since):
		s.since = heard
	}
	return max(now.Sub(s.since), 0)
}

// endWhenSilent checks the connection periodically, and closes it with ETIMEDOUT once a TCP
// acknowledgement from the peer has been outstanding for the duration limit.
func (c *Conn) endWhenSilent(limit time.Duration) {
	var s silence
	var look func()
	look = func() {
		if c.closed {
			return
		}
		info, err := unix.GetsockoptTCPInfo(c.fd, unix.IPPROTO_TCP, unix.TCP_INFO)
		if err == nil && s.update(time.Now(), info) >= limit {
			c.failure = os.NewSyscallError("read", syscall.ETIMEDOUT)
			c.Close()
			return
		}
		c.loop.After(limit/checksPerTimeout, look)
	}
	c.loop.After(limit/checksPerTimeout, look)
}
