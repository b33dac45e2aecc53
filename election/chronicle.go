package election

import (
	"net"
	"path/filepath"
	"time"

	"holdfast/backend/protocol"
	"holdfast/conf"
	"holdfast/election/internal/group"
	"holdfast/election/internal/health"
	"holdfast/election/internal/history"
)

const (
	chronicleEvery = 250 * time.Millisecond
	// proxiesReturn is how long the proxies may need to find a sentinel that has just learned of their group.
	// After a long absence, raft may take ten seconds to tell it.
	proxiesReturn = 5 * time.Second
	// outageStep is how often a time without a master is recorded. For a shorter one, the failover's record suffices.
	outageStep = 3 * time.Second
)

// chronicle adds to a group's history what this sentinel observes, and no raft entry says. It therefore works
// without a leader. Only the main loop accesses it.
type chronicle struct {
	at, began time.Time          // of the latest update, and of the first
	last      map[subject]string // the text of the latest observation
	outage    history.Event      // the current time without a master, as last recorded
}

type subject struct{ kind, addr string }

func (c *chronicle) update(l *loop, g *group.Group, now time.Time) {
	if now.Sub(c.at) < chronicleEvery || l.tilt {
		return
	}
	h := l.s.history
	h.Alive(now)
	if c.at = now; c.last == nil {
		c.began, c.last = now, map[subject]string{}
		for _, e := range h.Events(g.Name) {
			if e.Text == "removed" {
				delete(c.last, subject{e.Kind, e.Subject})
			} else if e.Seen {
				c.last[subject{e.Kind, e.Subject}] = e.Text
			}
		}
		h.Add(g.Name, history.Event{At: l.s.started, After: h.LastAlive, Kind: "sentinel", Subject: l.s.announced(), Text: "started"})
		for _, f := range l.s.setAside {
			h.Add(g.Name, history.Event{At: f.At, Kind: protocol.KindDamagedFile, Subject: l.s.announced(), Text: f.Name + " was damaged, and is kept in " + filepath.Base(f.Folder)})
		}
	}
	h.Outlined(g.Name, conf.Sentinel, "self", l.s.announced(), l.s.settings.Outline())
	note := func(s subject, text string, at time.Time) {
		if c.last[s] != text && (text != "back" || c.last[s] == "down" || c.last[s] == "stopped") {
			c.last[s] = text
			h.Add(g.Name, history.Event{At: at, Kind: s.kind, Subject: s.addr, Text: text, Seen: true})
		}
	}
	// The time is that of the last reply, so that a failure precedes the failover that it causes.
	judge := func(s subject, down bool, stoppedAt time.Time, n *health.Node) {
		switch at := now.Add(-n.Silence(now)); {
		case !stoppedAt.IsZero():
			note(s, "stopped", stoppedAt)
		case c.last[s] == "stopped" && !n.HasReplied(): // since before this sentinel's start
		case down:
			note(s, "down", at)
		case n.HasReplied():
			note(s, "back", at)
		}
	}
	for addr, w := range l.groups[g.Name].nodes {
		judge(subject{"node", addr}, w.down, w.stoppedAt, &w.health)
	}
	for _, p := range l.peers {
		judge(subject{"sentinel", p.addr}, p.down, p.stoppedAt, &p.health)
	}
	c.updateProxies(l.proxiesOf(g, now), l.groups[g.Name].proxies.Confirmed(now), note)
	c.updateOutage(h, g, l.groups[g.Name].nodes[g.Master.Addr])
}

// updateOutage records the times in which no master serves, also if no failover ends them.
func (c *chronicle) updateOutage(h *history.Log, g *group.Group, master *node) {
	e, lasts := &c.outage, g.Opened.Epoch > 0 && (g.Phase != group.Stable || master == nil || master.down)
	if !e.At.IsZero() && (lasts && c.at.Sub(e.Until) >= outageStep || !lasts && c.at.Sub(e.At) >= outageStep) {
		e.Until = c.at
		h.Add(g.Name, *e)
	}
	if !lasts {
		*e = history.Event{}
	} else if e.At.IsZero() {
		*e = history.Event{At: c.at, Until: c.at, Kind: "writes", Text: "refused: no master serves", Seen: true}
		if master != nil {
			e.At = c.at.Add(-master.health.Silence(c.at))
		}
	}
}

func (c *chronicle) updateProxies(list []group.Proxy, confirmed bool, note func(subject, string, time.Time)) {
	settled, live, machines := c.at.Sub(c.began) > proxiesReturn, map[subject]bool{}, map[subject]string{}
	for _, p := range list {
		s := subject{"proxy", p.Addr}
		live[s], machines[s] = live[s] || !p.Gone(), p.Machine
	}
	for s, is := range live {
		switch {
		case is && c.last[s] == "":
			note(s, "joined", c.at)
		case is:
			note(s, "back", c.at)
		case c.last[s] == "stopped":
		case c.last[s] != "down" && c.hasStoppedAt(machines[s]):
			note(s, "stopped", c.at)
		case settled:
			note(s, "down", c.at)
		}
	}
	for s := range c.last {
		if _, listed := live[s]; s.kind == "proxy" && !listed && settled && confirmed {
			note(s, "removed", c.at)
			delete(c.last, s)
		}
	}
}

// hasStoppedAt reports whether the node or the sentinel of a machine has stopped cleanly. Its proxy stops before them.
func (c *chronicle) hasStoppedAt(machine string) bool {
	for s, text := range c.last {
		if host, _, _ := net.SplitHostPort(s.addr); text == "stopped" && s.kind != "proxy" && host == machine {
			return true
		}
	}
	return false
}

// stoppedAndHeard returns the values of api.Group.Stopped and Heard.
func (l *loop) stoppedAndHeard(state *group.State, g *group.Group) (stopped, heard []string) {
	m := l.groups[g.Name]
	add := func(kind string, hasReplied bool, names ...string) {
		if m.chronicle.last[subject{kind, names[0]}] == "stopped" {
			stopped = append(stopped, names...)
		}
		if hasReplied {
			heard = append(heard, names...)
		}
	}
	for _, addr := range g.Addrs() {
		w := m.nodes[addr]
		add("node", w != nil && w.health.HasReplied(), addr)
	}
	for _, id := range state.SentinelIDs() {
		p := l.peers[id]
		add("sentinel", id == l.id || p != nil && p.health.HasReplied(), state.Sentinels[id].Addr, id)
	}
	return stopped, heard
}
