package datadir

import (
	"sync"
	"time"
)

// SoleSentinel keeps a node whose group has one sentinel from obeying a second one with the same raft log.
// That happens if the machine's disk was rolled back to the time before the group grew: the real leader
// then finds a node with a second history under the group's own epoch numbers. It would overwrite that
// history, or take it for the newer one. The zero value is ready to use.
type SoleSentinel struct {
	mu    sync.Mutex
	conn  any // the connection over which the sentinel sends its commands
	heard time.Time
}

// soleSilence is how long a connection may be silent before another takes its place.
const soleSilence = 2 * time.Second

// Admit returns ErrOtherSentinels if another connection than conn is in use. sentinels is the number of
// sentinels that the node knows.
func (s *SoleSentinel) Admit(conn any, sentinels int, now time.Time) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if sentinels == 1 && s.conn != nil && s.conn != conn && now.Sub(s.heard) < soleSilence {
		return ErrOtherSentinels
	}
	s.conn, s.heard = conn, now
	return nil
}

// Closed records the end of a connection, so that a sentinel that connects again need not wait.
func (s *SoleSentinel) Closed(conn any) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.conn == conn {
		s.conn = nil
	}
}
