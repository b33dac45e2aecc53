package protocol

import (
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"
)

// KindStranger is the kind of the condition that names a component of another group.
const KindStranger = "other-group"

// StrangerError says that an address leads to a component of another group.
type StrangerError struct {
	Addr      string
	Component string // "node" or "sentinel"
	Got, Want string // group ids; "": none
}

func (e *StrangerError) Error() string {
	ids := ""
	if e.Got != "" && e.Want != "" {
		ids = fmt.Sprintf(" (id %.8s, expected %.8s)", e.Got, e.Want)
	}
	return fmt.Sprintf("%s leads to a %s of another group%s and is not used: if this lasts, correct the address or its DNS record", e.Addr, e.Component, ids)
}

// CheckGroup returns a *StrangerError if the node, which answered at addr, belongs to another group
// than want. A node without a group passes, and so does any node if want is empty.
func (h HelloReply) CheckGroup(addr, want string) error {
	if h.Group == "" || want == "" || h.Group == want {
		return nil
	}
	return &StrangerError{Addr: addr, Component: "node", Got: h.Group, Want: want}
}

// Strangers remembers where a component has recently met another group, so that it logs each
// address once and can report it. The zero value is ready, and safe for concurrent use.
type Strangers struct {
	mu  sync.Mutex
	met map[string]meeting // by address
}

type meeting struct {
	why error
	at  time.Time
}

const (
	strangerMemory = 15 * time.Second // longer than the pause between two attempts to connect
	maxStrangers   = 64
)

// Note records the outcome of checking the peer at addr: why it was refused, or nil. It reports
// whether the peer is a stranger that was not known yet.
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

// Report adds a notice for each stranger.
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
