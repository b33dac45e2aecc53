package history

import (
	"cmp"
	"fmt"
	"maps"
	"net"
	"slices"
	"strings"
	"time"

	"holdfast/backend/protocol"
	"holdfast/conf"
	"holdfast/election/internal/group"
)

// Event is anything but a failover that has happened to a group.
type Event = protocol.Event

// These limits keep a member that flaps from displacing the events of others.
const (
	keptOfSubject = 48
	keptOfKind    = 256
)

// Add records an event of the named group, unless the history has it: entries are replayed, and changes reported again.
// It reports whether the history has changed.
func (l *Log) Add(name string, e Event) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	all, changed := e.AddTo(l.content.Events[name], keptOfSubject, keptOfKind)
	if changed {
		l.content.Events[name] = all
		l.saveSoon()
	}
	return changed
}

func (l *Log) saveSoon() {
	select {
	case l.minor <- struct{}{}:
	default:
	}
}

// Events returns the events of a group, oldest first.
func (l *Log) Events(name string) []Event {
	l.mu.Lock()
	defer l.mu.Unlock()
	return append([]Event{}, l.content.Events[name]...)
}

// WriteAcksChangedAt returns when write-acks was last lowered or restored, in Unix seconds, or 0.
func (l *Log) WriteAcksChangedAt(name string) int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, e := range slices.Backward(l.content.Events[name]) {
		if e.Kind == "write-acks" {
			return e.At.Unix()
		}
	}
	return 0
}

// keptOutlines limits the components of a group whose settings are remembered, because proxies come and go.
const keptOutlines = 256

// swapOutline stores an outline under an id, and returns the previous one.
func (l *Log) swapOutline(name, id, outline string) (was string, changed bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if was = l.content.Outlines[name][id]; outline == "" || outline == was {
		return was, false
	}
	if n := len(l.content.Outlines[name]); n == 0 || n > keptOutlines {
		l.content.Outlines[name] = map[string]string{} // the nodes and this sentinel soon tell theirs again
	}
	l.content.Outlines[name][id] = outline
	l.saveSoon()
	return was, true
}

// Outlined records the changes in the conf.Outline of a component, whose id outlasts its restarts.
func (l *Log) Outlined(name string, part conf.Part, id, addr, outline string) {
	if was, changed := l.swapOutline(name, id, outline); changed {
		for _, e := range conf.ParseOutline(outline).Since(part, conf.ParseOutline(was)) {
			l.Add(name, Event{At: e.At, Kind: "setting", Subject: part.String() + " " + addr, Text: e.Text})
		}
	}
}

// Journaled records the events of a node's journal. It also compares the users of a new master with those of the previous
// one, which may have stopped before its last events were read.
func (l *Log) Journaled(name string, j protocol.Journal, isMaster bool) {
	for _, e := range j.Events {
		l.Add(name, e)
	}
	if j.Events = nil; !isMaster || j.Led.IsZero() {
		return
	}
	text, _ := l.swapOutline(name, "users", j.String())
	if was := protocol.ParseJournal(text); !was.Led.Equal(j.Led) && was.Users != nil && j.Users != nil {
		for _, user := range slices.AppendSeq(slices.Sorted(maps.Keys(was.Users)), maps.Keys(j.Users)) {
			if before, after := was.Users[user], j.Users[user]; before != after {
				e := protocol.UserEvent(j.UsersAt, user, before, after)
				e.After = was.UsersAt
				l.Add(name, e)
			}
		}
	}
}

// Committed records what a raft entry of the given time has changed. All sentinels derive the same events from it.
func (l *Log) Committed(at time.Time, before, after *group.State, caused []group.Event) {
	for name, g := range after.Groups {
		add := func(kind, subject, text string) { l.Add(name, Event{At: at, Kind: kind, Subject: subject, Text: text}) }
		for _, e := range caused {
			if e.Group == name {
				describe(g, e, add)
			}
		}
		if was := before.Groups[name]; was != g {
			compare(cmp.Or(was, &group.Group{}), g, add)
		}
	}
}

// describe adds what only the published event tells.
func describe(g *group.Group, e group.Event, add func(kind, subject, text string)) {
	words := append(strings.SplitN(e.Text, " ", 6), make([]string, 6)...)
	switch _, why, _ := strings.Cut(e.Text, " #"); e.Name {
	case "+sentinel":
		add("sentinel", net.JoinHostPort(words[2], words[3]), "joined")
	case "-sentinel":
		add("sentinel", net.JoinHostPort(words[2], words[3]), "removed")
	case "+reboot":
		add("node", net.JoinHostPort(words[2], words[3]), "restarted")
	case "+set": // the event hides a password
		add("setting", "group", strings.ToLower(words[4])+" set to "+words[5])
	case "+zone-degraded":
		add("write-acks", "", "no copy outside the master's zone")
	case "-zone-degraded":
		add("write-acks", "", "a copy outside the master's zone again")
	case "+floating-address":
		add("floating-address", words[1], fmt.Sprintf("given to %s (%s)", cmp.Or(g.Floating.Holder, "no machine"), why))
	}
}

// compare adds the differences between two states of a group.
func compare(was, g *group.Group, add func(kind, subject, text string)) {
	for _, addr := range slices.Concat(was.Addrs(), g.Addrs()) {
		if _, had := was.Nodes[addr]; !had {
			add("node", addr, "joined")
		} else if _, has := g.Nodes[addr]; !has {
			add("node", addr, "removed")
		}
	}
	switch {
	case g.Degraded && (!was.Degraded || g.Holders.N != was.Holders.N):
		add("write-acks", "", fmt.Sprintf("lowered to %d instead of %d", g.Holders.N, g.Settings.WriteAcks))
	case was.Degraded && !g.Degraded:
		add("write-acks", "", fmt.Sprintf("restored to %d", g.Settings.WriteAcks))
	}
}
