package group

import (
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"strings"
	"time"

	"holdfast/backend/protocol"
)

// ErrStale is wrapped by the error for a command whose preconditions no longer hold.
var ErrStale = errors.New("the group's state has changed since this operation was proposed")

// Command is a state change that can be written to the log. Implementations are pointer types.
type Command interface{ apply(t *turn) error }

// MissingLevel returns the feature level that the named group must reach before c may enter the log, or 0 if
// there is no obstacle. A command is gated if it has the method Needs.
func (s *State) MissingLevel(name string, c Command) protocol.FeatureLevel {
	gated, ok := c.(interface{ Needs() protocol.FeatureLevel })
	if g := s.Groups[name]; !ok || g != nil && g.FeatureLevel >= gated.Needs() {
		return protocol.BaseLevel
	}
	return gated.Needs()
}

// kinds maps each command's name in the raft log to its constructor. Names are never reused, because
// newer releases replay old logs.
var kinds = map[string]func() Command{
	"join":    func() Command { return new(Join) },
	"create":  func() Command { return new(Create) },
	"set":     func() Command { return new(Set) },
	"see":     func() Command { return new(See) },
	"forget":  func() Command { return new(Forget) },
	"enroll":  func() Command { return new(Enroll) },
	"judge":   func() Command { return new(Judge) },
	"explain": func() Command { return new(Explain) },
	"belong":  func() Command { return new(Belong) },
	"seal":    func() Command { return new(Seal) },
	"choose":  func() Command { return new(Choose) },
	"open":    func() Command { return new(Open) },
	"switch":  func() Command { return new(Switch) },
	"change":  func() Command { return new(Change) },
	"adopt":   func() Command { return new(Adopt) },
	"raise":   func() Command { return new(Raise) },
	"move":    func() Command { return new(Move) },
	"leave":   func() Command { return new(Leave) },
	"float":   func() Command { return new(Float) },
	"site":    func() Command { return new(Site) },
	"free":    func() Command { return new(Free) },
	"remove":  func() Command { return new(Remove) },
	"grant":   func() Command { return new(Grant) },
	"redeem":  func() Command { return new(Redeem) },
	"revoke":  func() Command { return new(Revoke) },
}

// KindOf returns a command's name in the log, which is the name of its type in lower case.
func KindOf(c Command) string { return strings.ToLower(reflect.TypeOf(c).Elem().Name()) }

type entry struct {
	Kind  string          `json:"kind"`
	At    time.Time       `json:"at"`
	Group string          `json:"group,omitempty"`
	Body  json.RawMessage `json:"body"`
}

// Encode returns the raft log entry for command c on the named group. The entry records at, the time
// of the leader's decision.
func Encode(group string, at time.Time, c Command) []byte {
	body, err := json.Marshal(c)
	if err == nil {
		body, err = json.Marshal(entry{Kind: KindOf(c), At: at.UTC().Truncate(time.Millisecond), Group: group, Body: body})
	}
	if err != nil { // no field of a command can fail to marshal
		panic(err)
	}
	return body
}

// TimeOf returns the time that a valid entry records.
func TimeOf(b []byte) time.Time {
	e, _, _ := decode(b)
	return e.At
}

func decode(b []byte) (e entry, c Command, err error) {
	if err := json.Unmarshal(b, &e); err != nil {
		return e, nil, fmt.Errorf("group: cannot read an entry of %d bytes in the raft log: %w", len(b), err)
	}
	fresh, ok := kinds[e.Kind]
	if !ok {
		return e, nil, fmt.Errorf("group: entry of unknown kind %q; this sentinel is older than the group's leader: upgrade it to the leader's release", e.Kind)
	}
	c = fresh()
	if err := json.Unmarshal(e.Body, c); err != nil {
		return e, nil, fmt.Errorf("group: cannot read a %s entry in the raft log: %w", e.Kind, err)
	}
	return e, c, nil
}

// stale returns an error that wraps ErrStale, for a command whose precondition does not match the
// current state.
func stale(cmd, what string, expected, is any) error {
	return fmt.Errorf("group: %s expected %s %v, it is %v: %w", cmd, what, expected, is, ErrStale)
}

// in returns ErrStale unless the group is in the given epoch and in one of the phases.
func (t *turn) in(cmd string, epoch uint64, phases ...Phase) error {
	if t.g.Epoch != epoch {
		return stale(cmd, "epoch", epoch, t.g.Epoch)
	}
	for _, p := range phases {
		if t.g.Phase == p {
			return nil
		}
	}
	return stale(cmd, "phase", phases, t.g.Phase)
}

func (t *turn) enter(p Phase) {
	t.g.Phase, t.g.Since = p, t.at
}
