// Package roster keeps the list of a group's proxies. It does no I/O.
//
// Each sentinel reports the proxies that are connected to it. The leader makes the list from that, and the followers
// keep a copy in memory. From feature level 2 the leader also commits its changes. The rules:
//
//  1. A proxy is live while any sentinel hears it, and gone after goneAfter without that.
//  2. A gone proxy stays until SENTINEL RESET, until its machine is removed or its token revoked, or until another
//     proxy has its address. A token's proxy replaces only those of its token. SENTINEL RESET spares a running machine's.
//  3. A gone sidecar is forgotten after sidecarFor, unless no proxy is live.
//  4. A proxy without a lasting ID is listed only while it is live.
//  5. A new leader continues with every proxy that the committed records or any sentinel's copy have. An old copy
//     can thus bring back a forgotten proxy, but never hide one.
package roster

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"holdfast/election/internal/group"
)

const (
	goneAfter  = 5 * time.Second // longer than a restart, and than a new leader waits for reports
	sidecarFor = time.Minute     // shorter than the alert HoldfastProxyGone waits
	copyFor    = 2 * time.Second // how long a follower trusts its copy without a leader's confirmation
)

// Report is what a follower tells the leader about the proxies of a group.
type Report struct {
	Live List `json:"live,omitempty"`
	Copy List `json:"copy,omitempty"` // an earlier leader's list, until this one has answered
}

// Roster is one sentinel's state. The zero value is ready for use.
type Roster struct {
	held        List
	term        uint64 // the raft term of the leader that made held
	confirmedAt time.Time

	// Only the leader uses these.
	live    List
	missing map[string]time.Time // since when, by ID
}

// known returns the copy in memory, completed by the committed records.
func (r *Roster) known(g *group.Group) List {
	return slices.Concat(r.held, r.held.lacks(slices.Collect(maps.Values(g.Proxies))))
}

// Confirmed reports whether a leader keeps the list.
func (r *Roster) Confirmed(now time.Time) bool { return now.Sub(r.confirmedAt) < copyFor }

// View returns the list. Without a leader that keeps it, only the sentinel's own connections count as live.
func (r *Roster) View(g *group.Group, own List, now time.Time) List {
	if r.Confirmed(now) {
		return r.held
	}
	unheard := own.lacks(r.known(g))
	for i, p := range unheard {
		unheard[i].GoneAt = cmp.Or(p.GoneAt, now.Unix())
	}
	return Bounded(append(unheard, own...))
}

// Report returns a follower's report to the leader of the given term.
func (r *Roster) Report(own List, term uint64) Report {
	if r.term == term {
		return Report{Live: own}
	}
	return Report{Live: own, Copy: r.held}
}

// Answer adds a follower's copy to the leader's list by rule 5, and returns the list.
func (r *Roster) Answer(from Report) List {
	r.held = slices.Concat(r.held, r.held.lacks(from.Copy))
	return r.held
}

// Follow takes the answer of the leader of the given term.
func (r *Roster) Follow(list List, term uint64, now time.Time) {
	*r = Roster{held: list, term: term, confirmedAt: now}
}

// Lead updates the leader's list from the live proxies of each sentinel.
func (r *Roster) Lead(state *group.State, g *group.Group, term uint64, heard []List, now time.Time) {
	if r.term != term {
		*r = Roster{held: r.known(g), term: term}
	}
	r.live, r.confirmedAt = merge(heard), now
	next, missing := slices.Clone(r.live), map[string]time.Time{}
	for _, p := range r.live.lacks(r.held) {
		since := cmp.Or(r.missing[p.ID], now)
		if missing[p.ID] = since; !p.Gone() && now.Sub(since) >= goneAfter {
			p.GoneAt = since.Unix()
		}
		removed := state.HasDeparted(p.Machine) || p.Token != "" && !g.HasToken(p.Token)
		replaced := slices.ContainsFunc(r.live, func(q group.Proxy) bool { return q.Addr == p.Addr && (q.Token == "" || q.Token == p.Token) })
		expired := p.Sidecar && now.Sub(since) >= sidecarFor && len(r.live) > 0
		if !removed && !replaced && !expired {
			next = append(next, p)
		}
	}
	r.held, r.missing = Bounded(next), missing
}

// Pardon makes the leader disregard how long proxies have been missing so far.
func (r *Roster) Pardon() { clear(r.missing) }

// Reset makes the leader forget the proxies that are not live. It keeps those of machines that run, or the group would
// seem whole without them.
func (r *Roster) Reset(runs func(machine string) bool) {
	missed := r.live.lacks(r.held).where(func(p group.Proxy) bool { return runs(p.Machine) })
	r.held = Bounded(slices.Concat(r.live, missed))
}

// Votes returns the number of votes among which the leader needs a majority for an outage.
func (r *Roster) Votes() int { return r.live.Votes() }

// HasVote reports whether Votes includes the witness of an outage, whose last word is its ID or its token. Any witness
// may be a proxy without an ID. Other reports must not count: after a partition, that of the proxy that was cut off may
// arrive before a sentinel hears it again, and as one of two would depose a healthy master.
func (r *Roster) HasVote(witness string) bool {
	return slices.ContainsFunc(r.live, func(p group.Proxy) bool { return p.Unnamed || strings.HasSuffix(witness, " "+cmp.Or(p.Token, p.ID)) })
}

// Change returns the command that makes g's records match the leader's list, or nil if they do.
func (r *Roster) Change(g *group.Group) *group.Enroll {
	c, stale := new(group.Enroll), maps.Clone(g.Proxies)
	for _, p := range r.held {
		if delete(stale, p.ID); !p.Unnamed && g.Proxies[p.ID] != p {
			c.Put = append(c.Put, p)
		}
	}
	if c.Drop = slices.Sorted(maps.Keys(stale)); len(c.Put)+len(c.Drop) == 0 {
		return nil
	}
	return c
}
