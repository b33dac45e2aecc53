package deadproxy

import (
	"time"

	"golang.org/x/sys/unix"
)

// tcpState is what the kernel knows of the other end of a link. The zero value is a link that works.
type tcpState struct {
	silence    time.Duration // since the last packet from there
	backlog    bool          // a silent link has bytes to deliver, so the kernel is asking already; a heartbeat would only queue up
	unanswered bool          // a packet and its repetition have both had their time to be acknowledged, and were not
}

// answers reports whether the link has been heard since about the previous heartbeat.
func (s tcpState) answers() bool { return s.silence < interval*3/2 }

// acknowledges is like answers. It also accepts a link that has been heard since a heartbeat of the given age, because
// its silence is then the master's own.
func (s tcpState) acknowledges(age time.Duration) bool {
	const tick = 10 * time.Millisecond // of the kernel's clock, at most
	return s.answers() || s.silence <= age+tick
}

func readState(fd int) tcpState {
	info, err := unix.GetsockoptTCPInfo(fd, unix.IPPROTO_TCP, unix.TCP_INFO)
	if err != nil {
		return tcpState{}
	}
	return stateOf(info)
}

func stateOf(info *unix.TCPInfo) tcpState {
	s := tcpState{silence: time.Duration(min(info.Last_ack_recv, info.Last_data_recv)) * time.Millisecond}
	s.backlog = !s.answers() && (info.Unacked > 0 || info.Notsent_bytes > 0)
	// Both counters include the packet that has just left. Probes of a full window get one more try, because a host
	// ignores a probe that follows another within half a second.
	s.unanswered = info.Retransmits >= 2 || info.Probes >= 4
	return s
}
