package group

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"time"
)

// Sentinel is one member of the sentinel group, as clients reach it.
type Sentinel struct {
	ID    string `json:"id"`     // its raft ID
	Addr  string `json:"addr"`   // host:port of its client port
	RunID string `json:"run_id"` // what SENTINEL MYID answers
}

// State is everything that the sentinels agree on. A State never changes; each entry makes a
// new one.
type State struct {
	Sentinels map[string]Sentinel `json:"sentinels"`         // by raft ID
	Groups    map[string]*Group   `json:"groups"`            // by name
	Removed   map[string]bool     `json:"removed,omitempty"` // names of removed groups, which configuration files may still list
	Level     int                 `json:"level,omitempty"`   // newest log format version that may be written (see Raise)

	// Departed lists the raft IDs of removed sentinels, oldest first. Like Group.Retired, it follows from
	// the Leave and Join entries, and earlier releases ignore it.
	Departed []string `json:"departed,omitempty"`
}

// NewState returns the state before the first entry.
func NewState() *State {
	return &State{Sentinels: map[string]Sentinel{}, Groups: map[string]*Group{}}
}

// Names returns the names of the groups, sorted.
func (s *State) Names() []string { return slices.Sorted(maps.Keys(s.Groups)) }

// SentinelIDs returns the raft IDs of the sentinels that have joined, sorted.
func (s *State) SentinelIDs() []string { return slices.Sorted(maps.Keys(s.Sentinels)) }

// SentinelAddrs returns the addresses at which clients reach the sentinels, in the order of their raft IDs.
func (s *State) SentinelAddrs() (addrs []string) {
	for _, id := range s.SentinelIDs() {
		addrs = append(addrs, s.Sentinels[id].Addr)
	}
	return addrs
}

// Unmarshal reads the state from the JSON of a raft snapshot.
func Unmarshal(b []byte) (*State, error) {
	s := NewState()
	if err := json.Unmarshal(b, s); err != nil {
		return nil, fmt.Errorf("group: cannot read a snapshot of %d bytes: %w", len(b), err)
	}
	return s, nil
}

// Event is one thing that happened, as Redis Sentinel logs and publishes it.
type Event struct {
	Group string // name of the group that the event concerns
	Name  string // event type, such as "+switch-master"
	Text  string // event details, such as "mymaster 10.0.0.1 6379 10.0.0.2 6379"
}

// turn holds the working state while one raft log entry is applied.
type turn struct {
	at     time.Time
	state  *State
	g      *Group // mutable copy of the command's group; nil if it has none
	events []Event
}

// Apply returns the state after a committed entry, and the entry's events. After an error the
// state is the old one: the entry cannot be read, or was based on a state that no longer holds.
func (s *State) Apply(entry []byte) (*State, []Event, error) {
	e, cmd, err := decode(entry)
	if err != nil {
		return s, nil, err
	}
	t := &turn{at: e.At, state: &State{Sentinels: maps.Clone(s.Sentinels), Groups: maps.Clone(s.Groups), Removed: maps.Clone(s.Removed), Level: s.Level, Departed: s.Departed}}
	before := s.Groups[e.Group]
	if _, creates := cmd.(*Create); e.Group != "" && !creates {
		if before == nil {
			return s, nil, fmt.Errorf("group: no such master with that name: %s", e.Group)
		}
		t.g = before.clone()
	}
	if err := cmd.apply(t); err != nil {
		return s, nil, err
	}
	if t.g != nil {
		t.updateZoneDegraded(before)
		t.g.number(before)
		t.state.Groups[t.g.Name] = t.g
	}
	return t.state, t.events, nil
}
