package history

import (
	"cmp"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	"holdfast/conf"
	"holdfast/election/internal/group"
)

// Event is anything but a failover that has happened to a group. `holdfast status` merges those of all sentinels.
type Event struct {
	At      time.Time `json:"at"`
	Kind    string    `json:"kind"`              // node, sentinel, proxy, write-acks, floating-address or setting
	Subject string    `json:"subject,omitempty"` // an address; for a setting, the component
	Text    string    `json:"text"`
	Seen    bool      `json:"seen,omitempty"` // this sentinel's observation; the others have their own, at other times
}

// These limits keep a member that flaps from displacing the events of others.
const (
	keptOfSubject = 48
	keptOfKind    = 256
)

// Add records an event of the named group, unless the history has it: entries are replayed, and changes reported again.
func (l *Log) Add(name string, e Event) {
	l.mu.Lock()
	defer l.mu.Unlock()
	e.At = e.At.UTC()
	all := l.content.Events[name]
	if slices.Contains(all, e) {
		return
	}
	all = append(all, e)
	slices.SortStableFunc(all, func(a, b Event) int { return a.At.Compare(b.At) })
	all = limit(all, keptOfSubject, func(o Event) bool { return o.Kind == e.Kind && o.Subject == e.Subject })
	l.content.Events[name] = limit(all, keptOfKind, func(o Event) bool { return o.Kind == e.Kind })
	l.saveSoon()
}

func (l *Log) saveSoon() {
	select {
	case l.minor <- struct{}{}:
	default:
	}
}

// limit keeps only the newest n of the events that match.
func limit(all []Event, n int, matches func(Event) bool) []Event {
	for i, e := range slices.Backward(all) {
		if matches(e) {
			if n--; n < 0 {
				all = slices.Delete(all, i, i+1)
			}
		}
	}
	return all
}

// Events returns the events of a group, oldest first.
func (l *Log) Events(name string) []Event {
	l.mu.Lock()
	defer l.mu.Unlock()
	return append([]Event{}, l.content.Events[name]...)
}

// keptOutlines limits the components of a group whose settings are remembered, because proxies come and go.
const keptOutlines = 256

// Outlined records the changes in the conf.Outline of a component, whose id outlasts its restarts.
func (l *Log) Outlined(name string, part conf.Part, id, addr, outline string) {
	l.mu.Lock()
	was := l.content.Outlines[name][id]
	if outline == "" || outline == was {
		l.mu.Unlock()
		return
	}
	if n := len(l.content.Outlines[name]); n == 0 || n > keptOutlines {
		l.content.Outlines[name] = map[string]string{} // the nodes and this sentinel soon tell theirs again
	}
	l.content.Outlines[name][id] = outline
	l.mu.Unlock()
	l.saveSoon()
	for _, e := range conf.ParseOutline(outline).Since(part, conf.ParseOutline(was)) {
		l.Add(name, Event{At: e.At, Kind: "setting", Subject: part.String() + " " + addr, Text: e.Text})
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
