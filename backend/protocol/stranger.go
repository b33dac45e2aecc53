package protocol

import (
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"
)

// KindStranger is the Condition.Kind that is reported when an address leads to a node or sentinel of
// another replication group.
const KindStranger = "other-group"

// StrangerError means that an address leads to a component of another group.
type StrangerError struct {
	Addr      string
	Component string // "node" or "sentinel"
	Got, Want string // the peer's group ID and the expected group ID; empty if there is none
}

func (e *StrangerError) Error() string {
	ids := ""
	if e.Got != "" && e.Want != "" {
		ids = fmt.Sprintf(" (id %.8s, expected %.8s)", e.Got, e.Want)
	}
	return fmt.Sprintf("%s leads to a %s of another group%s and is not used: if this persists, correct the address or its DNS record", e.Addr, e.Component, ids)
}

// CheckGroup returns a *StrangerError if the node that answered at addr belongs to the wrong
// replication group. The want argument is the expected group ID. The check passes if either ID is
// empty.
func (h HelloReply) CheckGroup(addr, want string) error {
	if h.Group == "" || want == "" || h.Group == want {
		return nil
	}
	return &StrangerError{Addr: addr, Component: "node", Got: h.Group, Want: want}
}

// Strangers remembers the addresses that recently led to a node or sentinel of another replication
// group, so that each address is logged once and can be reported. The zero value is ready to use, and
// is safe for concurrent use.
type Strangers struct {
	mu  sync.Mutex
	met map[string]meeting // the reason and time of the last rejection, by peer address
}

type meeting struct {
	why error
	at  time.Time
}

const (
	strangerMemory = 15 * time.Second // how long an address is remembered; longer than the pause between connection attempts
	maxStrangers   = 64
)

// Note records whether the peer at addr belongs to another group. why is the error with which the peer
// was rejected, or nil if it was accepted. Note returns true if it has recorded a rejected address
// that was not known yet.
func (s *Strangers) Note(addr string, why error, now time.Time) (news bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.expire(now)
	_, known := s.met[addr]
	if why == nil || !known && len(s.met) == maxStrangers {
		delete(s.met, addr)
		return false
	}
	if s.met == nil {
		s.met = map[string]meeting{}
	}
	s.met[addr] = meeting{why, now}
	return !known
}

// Report adds a notice to cs for each address that recently led to a peer of another group.
func (s *Strangers) Report(cs *Conditions, now time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.expire(now)
	for _, addr := range slices.Sorted(maps.Keys(s.met)) {
		cs.Noticef(KindStranger, "%v", s.met[addr].why)
	}
}

func (s *Strangers) expire(now time.Time) {
	maps.DeleteFunc(s.met, func(_ string, m meeting) bool { return now.Sub(m.at) > strangerMemory })
}
