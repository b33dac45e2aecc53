// Package fsm is the state machine that raft replicates. It applies committed entries to a group.State
// and publishes the resulting events and topologies.
package fsm

import (
	"encoding/json"
	"sync"
	"sync/atomic"

	"holdfast/election/internal/events"
	"holdfast/election/internal/group"
	"holdfast/election/internal/history"
	"holdfast/election/topology"
)

// Machine applies committed log entries. It holds the latest state, records failovers in the history,
// publishes events, and sends new topologies to watchers.
type Machine struct {
	events  *events.Bus
	history *history.Log
	state   atomic.Pointer[group.State]
	changed chan struct{} // signals a state change; capacity 1

	mu      sync.Mutex
	watches map[string]*topology.Watch // by group
}

// New returns a Machine with an empty state.
func New(e *events.Bus, h *history.Log) *Machine {
	m := &Machine{events: e, history: h, changed: make(chan struct{}, 1), watches: map[string]*topology.Watch{}}
	m.state.Store(group.NewState())
	return m
}

// State returns the latest committed state. It is immutable, so any goroutine may read it.
func (m *Machine) State() *group.State { return m.state.Load() }

// Changed returns a channel that signals state changes to a single receiver.
func (m *Machine) Changed() <-chan struct{} { return m.changed }

// Apply implements consensus.Machine. It publishes no events for an entry that is replayed after a
// restart, because they were logged before the restart.
func (m *Machine) Apply(entry []byte, replay bool) error {
	before := m.state.Load()
	next, caused, err := before.Apply(entry)
	if err != nil {
		return err
	}
	m.state.Store(next)
	for name, g := range next.Groups {
		if was := before.Groups[name]; was != g {
			m.history.Changed(was, g, caused)
		}
	}
	m.history.Committed(group.TimeOf(entry), before, next, caused)
	if !replay {
		m.events.PublishCommitted(caused)
	}
	m.publish(before, next)
	return nil
}

// snapshot is the JSON structure of a raft snapshot: the state's fields, and the history.
type snapshot struct {
	*group.State
	History json.RawMessage `json:"history,omitempty"`
}

// Snapshot implements consensus.Machine.
func (m *Machine) Snapshot() ([]byte, error) {
	return json.Marshal(snapshot{m.state.Load(), m.history.Export()})
}

// Restore implements consensus.Machine.
func (m *Machine) Restore(b []byte) error {
	s, err := group.Unmarshal(b)
	if err != nil {
		return err
	}
	var rest struct{ History json.RawMessage }
	_ = json.Unmarshal(b, &rest) // b is valid JSON
	m.history.Import(rest.History)
	m.state.Store(s)
	m.publish(group.NewState(), s)
	return nil
}

// publish sends the topologies of the changed groups to their watchers, and signals Changed.
func (m *Machine) publish(old, s *group.State) {
	for name, g := range s.Groups {
		switch was := old.Groups[name]; {
		case was == nil: // a new group: replace any topology left by a removed group of the same name
			m.Watch(name).Replace(g.Topology())
		case was != g:
			m.Watch(name).Offer(g.Topology())
		}
	}
	select {
	case m.changed <- struct{}{}:
	default:
	}
}

// Watch returns the Watch that delivers the named group's topology, creating it if necessary. The
// group need not exist yet.
func (m *Machine) Watch(name string) *topology.Watch {
	m.mu.Lock()
	defer m.mu.Unlock()
	w := m.watches[name]
	if w == nil {
		w = new(topology.Watch)
		m.watches[name] = w
	}
	return w
}

// HasGroup reports whether the group is monitored.
func (m *Machine) HasGroup(name string) bool { return m.state.Load().Groups[name] != nil }
