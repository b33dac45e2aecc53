package site_test

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"

	"holdfast/backend/protocol"
)

// record is a unit of a side's stream, with the state that it leads to.
type record struct {
	stream  string // the replication ID of the master that wrote it
	write   int    // the write that it adds, or 0
	copied  bool   // it replaces all data
	setSite bool

	site     protocol.Site
	followed protocol.StreamPoint
	data     []int
	kept     []int // what copies have replaced, and saved in files
}

// side is a group, reduced to what its failover protocol guarantees: confirmed records stay, and the others may be
// lost from the end. A server is a side without an ID, whose records are confirmed at once.
type side struct {
	id, addr  string
	masters   int
	log       []record
	confirmed int
	held      map[int][]func() // replies, by the offset that they wait for

	committed   protocol.Site // by the sentinels
	uncommitted []func()      // confirmed reports that wait for them
}

func newSide(id, addr string) *side {
	return &side{id: id, addr: addr, log: []record{{stream: addr}}, held: map[int][]func(){}}
}

func (s *side) isServer() bool      { return s.id == "" }
func (s *side) end() int            { return len(s.log) - 1 }
func (s *side) last() *record       { return &s.log[s.end()] }
func (s *side) site() protocol.Site { return s.last().site }
func (s *side) acknowledges() bool  { return s.log[s.confirmed].site.State == protocol.SitePrimary }

func (s *side) is(state protocol.SiteState) bool { return s.last().site.State == state }

func (s *side) point(offset int) protocol.StreamPoint {
	return protocol.StreamPoint{ID: s.log[offset].stream, Offset: uint64(offset)}
}

func (s *side) continues(p protocol.StreamPoint) bool {
	return int(p.Offset) <= s.end() && s.point(int(p.Offset)) == p
}

func (s *side) report() protocol.SiteReport {
	return protocol.SiteReport{
		Site: s.site(), Group: s.id, Master: s.addr, Nodes: []string{s.addr}, End: s.point(s.end()), Followed: s.last().followed,
	}
}

func (s *side) promotion() protocol.SitePromotion {
	return protocol.SitePromotion{Old: s.last().followed, New: s.point(s.end())}
}

// add appends a record with a write, or with none if write is 0. The caller completes it.
func (s *side) add(write int) *record {
	r := *s.last()
	r.stream, r.write, r.copied, r.setSite = fmt.Sprint(s.addr, s.masters), write, false, false
	if write != 0 {
		r.data = append(slices.Clip(r.data), write)
	}
	s.log = append(s.log, r)
	if s.isServer() {
		s.confirmed++
	}
	return s.last()
}

func (s *side) whenConfirmed(reply func()) {
	if s.confirmed == s.end() {
		reply()
		return
	}
	s.held[s.end()] = append(s.held[s.end()], reply)
}

func (s *side) confirm(records int) {
	for range min(records, s.end()-s.confirmed) {
		s.confirmed++
		for _, reply := range s.held[s.confirmed] {
			reply()
		}
		delete(s.held, s.confirmed)
	}
}

func (s *side) commit() {
	s.committed = s.log[s.confirmed].site
	for _, send := range s.uncommitted {
		send()
	}
	s.uncommitted = nil
}

// world is one history of two sides, their network and their operator.
type world struct {
	*rand.Rand
	flaw  flaw
	sides [2]*side
	clone *side // a copy of one side's machines at another address, or nil

	network []func() // messages on their way
	old     []func() // messages that were lost or delivered, and may still arrive at any time
	command int      // counts the operator's commands; each interrupts the one before

	writes       int
	acknowledged []int
	forced, left bool // the operator has allowed two primaries
	lost         bool // a side has lost confirmed records

	seen      map[string]int // how often each transition happened
	story     []string
	violation string
}

func (w *world) tell(format string, args ...any) {
	if w.violation == "" {
		w.story = append(w.story, fmt.Sprintf(format, args...))
	}
}

func (w *world) require(holds bool, violation string) {
	if !holds && w.violation == "" {
		w.violation = violation
	}
}

func (w *world) other(s *side) *side {
	if s.id == w.sides[0].id {
		return w.sides[1]
	}
	return w.sides[0]
}

func (w *world) send(message func()) { w.network = append(w.network, message) }

// take removes any one message from the network.
func (w *world) take() (message func()) {
	if len(w.network) == 0 {
		return func() {}
	}
	i := w.IntN(len(w.network))
	message = w.network[i]
	w.network, w.old = slices.Delete(w.network, i, i+1), append(w.old, message)
	return message
}

// repeat delivers an old message, most often a recent one.
func (w *world) repeat() {
	if n := len(w.old); n > 0 {
		w.old[n-1-w.IntN(min(n, 4<<w.IntN(8)))]()
	}
}

func (w *world) failOver(s *side) {
	if s.isServer() {
		return
	}
	was := s.site()
	s.log = s.log[:s.confirmed+1+w.IntN(len(s.log)-s.confirmed)]
	s.masters++
	clear(s.held)
	s.uncommitted = nil
	if !reflect.DeepEqual(was, s.site()) {
		w.tell("%s fails over, and loses its records after %d", s.addr, s.end())
	}
}

// loseData restarts a group without its last records, from an old snapshot, or empty.
func (w *world) loseData(s *side) {
	s.confirmed = []int{max(s.confirmed-w.IntN(4), 0), w.IntN(s.confirmed + 1), 0}[w.IntN(3)]
	s.log, w.lost = s.log[:s.confirmed+1], true
	w.failOver(s)
	w.tell("%s loses its data after %d", s.addr, s.end())
	if s.committed.Version > s.site().Version && w.flaw != roleFromData {
		w.recover(s)
	}
}

func (w *world) cloneMachines(s *side) {
	if !w.sides[0].isServer() {
		w.clone = newSide(s.id, "clone")
		w.clone.log, w.clone.confirmed = slices.Clone(s.log), s.confirmed
		w.tell("%s is cloned", s.addr)
	}
}
