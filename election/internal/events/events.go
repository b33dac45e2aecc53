// Package events logs Redis Sentinel events, such as +sdown and +switch-master, and delivers them to subscribers.
package events

import (
	"context"
	"log/slog"
	"net"
	"strings"
	"sync"

	"holdfast/election/internal/group"
)

// Bus logs and publishes events. It is safe for concurrent use, and all subscribers receive events in the
// same order.
type Bus struct {
	log  *slog.Logger
	self string // this sentinel's run ID

	mu          sync.Mutex
	subscribers map[Subscriber]struct{}
	down        map[string]map[string]bool // instances for which +sdown was published, by group and address
}

// Subscriber receives events. group is empty for an event that concerns no group. Event must not block.
type Subscriber interface {
	Event(group, name, text string)
}

// New returns a Bus for the sentinel whose run ID is self.
func New(log *slog.Logger, self string) *Bus {
	return &Bus{log: log, self: self, subscribers: map[Subscriber]struct{}{}, down: map[string]map[string]bool{}}
}

// Subscribe delivers all future events to s.
func (b *Bus) Subscribe(s Subscriber) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.subscribers[s] = struct{}{}
}

// Unsubscribe stops the delivery of events to s.
func (b *Bus) Unsubscribe(s Subscriber) {
	b.mu.Lock()
	defer b.mu.Unlock()
	delete(b.subscribers, s)
}

// Publish publishes an event that is local to this sentinel. group may be empty.
func (b *Bus) Publish(group, name, text string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.emit(group, name, text)
}

// emit logs and delivers an event. The caller must hold mu.
func (b *Bus) emit(group, name, text string) {
	b.log.Log(context.Background(), Level(name), name+" "+text)
	for s := range b.subscribers {
		s.Event(group, name, text)
	}
}

// PublishCommitted publishes the events that a committed entry has caused, with no local event between them.
func (b *Bus) PublishCommitted(caused []group.Event) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, ev := range caused {
		b.emitCommitted(ev)
	}
}

// emitCommitted emits one such event. If the quorum found a master down before this sentinel did, it emits
// +sdown first, so that +sdown always precedes +odown. The caller must hold mu.
func (b *Bus) emitCommitted(ev group.Event) {
	switch ev.Name {
	case "+odown":
		instance, _, _ := strings.Cut(ev.Text, " #")
		words := strings.Fields(instance) // master <name> <ip> <port>
		if len(words) == 4 && b.markDown(ev.Group, net.JoinHostPort(words[2], words[3])) {
			b.emit(ev.Group, "+sdown", instance)
		}
	case "+switch-master":
		b.forgetNodes(ev.Group)
	case "+sentinel":
		if strings.HasPrefix(ev.Text, "sentinel "+b.self+" ") {
			return // a sentinel does not announce its own discovery
		}
	}
	b.emit(ev.Group, ev.Name, ev.Text)
}

// forgetNodes clears the +sdown state of a group's nodes, whose roles have changed.
func (b *Bus) forgetNodes(group string) {
	for key := range b.down[group] {
		if !strings.HasPrefix(key, PeerPrefix) {
			delete(b.down[group], key)
		}
	}
}

// PeerPrefix, followed by a raft ID, takes the place of the address when SetDown refers to a sentinel.
const PeerPrefix = "sentinel "

// SetDown publishes +sdown or -sdown if the instance's state has changed. instance returns the event's text,
// and no other event is published while it runs.
func (b *Bus) SetDown(group, addr string, instance func() string, down bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	switch {
	case down && b.markDown(group, addr):
		b.emit(group, "+sdown", instance())
	case !down && b.down[group][addr]:
		delete(b.down[group], addr)
		b.emit(group, "-sdown", instance())
	}
}

func (b *Bus) markDown(group, addr string) bool {
	if b.down[group] == nil {
		b.down[group] = map[string]bool{}
	}
	if b.down[group][addr] {
		return false
	}
	b.down[group][addr] = true
	return true
}

// Level returns the log level that Redis gives an event (see the calls of sentinelEvent in
// sentinel.c). Most events are warnings; routine events and the later steps of a failover are
// informational.
func Level(name string) slog.Level {
	switch name {
	case "+slave", "+sentinel", "-sentinel", "+failover-state-send-slaveof-noone",
		"+failover-state-wait-promotion", "+slave-reconf-sent", "+slave-reconf-inprog", "+slave-reconf-done",
		"+convert-to-slave", "+reboot", "-waiting", "+role-change", "-role-change":
		return slog.LevelInfo
	}
	return slog.LevelWarn
}
