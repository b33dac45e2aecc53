// Package roster keeps the list of a group's proxies. It does no I/O.
//
// Each sentinel reports the proxies that are connected to it. The leader makes the list from that, and the followers
// keep a copy in memory. From feature level 2 the leader also commits its changes. The rules:
//
//  1. A proxy is live while any sentinel hears it, and gone after goneAfter without that.
//  2. A gone proxy stays until SENTINEL RESET, until its machine is removed or its token revoked, or until another
//     proxy has its address. A token's proxy replaces only those of its token.
//  3. A gone sidecar is forgotten after sidecarFor, unless no proxy is live.
//  4. A proxy without a lasting ID is listed only while it is live.
//  5. A new leader continues with the newest copy that it hears of, or else with the committed records.
package roster

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"holdfast/election/internal/group"
)

const (
	goneAfter  = 5 * time.Second // longer than a restart, and than a new leader waits for reports
	sidecarFor = time.Minute     // shorter than the alert HoldfastProxyGone waits
	copyFor    = 2 * time.Second // how long a follower trusts its copy without a leader's confirmation
)

// Stamp orders the versions of a list: the raft term of the leader that made it, and a counter. It is zero until a
// sentinel has made or received a list.
type Stamp [2]uint64

// Copy is a version of the list.
type Copy struct {
	Stamp Stamp `json:"stamp"`
	List  List  `json:"list,omitempty"`
}

// Report is what a follower tells the leader about the proxies of a group.
type Report struct {
	Copy      // without its List once this leader has answered
	Live List `json:"live,omitempty"`
}

// Roster is one sentinel's state. The zero value is ready for use.
type Roster struct {
	held        Copy
	confirmedAt time.Time

	// Only the leader uses these.
	inherited Stamp // of the copy with which it continues
	live      List
	missing   map[string]time.Time // since when, by ID
}

// list returns the copy in memory or, after a restart, the committed records.
func (r *Roster) list(g *group.Group) List {
	if r.held.Stamp == (Stamp{}) {
		return Bounded(slices.Collect(maps.Values(g.Proxies)))
	}
	return r.held.List
}

// View returns the list. Without a leader that keeps it, only the sentinel's own connections count as live.
func (r *Roster) View(g *group.Group, own List, now time.Time) List {
	if now.Sub(r.confirmedAt) < copyFor {
		return r.held.List
	}
	all, live := slices.Clone(own), own.byID()
	for _, p := range r.list(g) {
		if _, is := live[p.ID]; !is && !p.Unnamed {
			p.GoneAt = cmp.Or(p.GoneAt, now.Unix())
			all = append(all, p)
		}
	}
	return Bounded(all)
}

// Report returns a follower's report to the leader of the given term.
func (r *Roster) Report(own List, term uint64) Report {
	if r.held.Stamp[0] == term {
		return Report{Copy{Stamp: r.held.Stamp}, own}
	}
	return Report{r.held, own}
}

// Answer takes a follower's copy by rule 5, and returns the leader's, without its List if the follower has that.
func (r *Roster) Answer(from Report) Copy {
	if from.Stamp[0] < r.held.Stamp[0] && slices.Compare(from.Stamp[:], r.inherited[:]) > 0 {
		r.inherited = from.Stamp
		r.replace(from.List)
	}
	if from.Stamp == r.held.Stamp {
		return Copy{Stamp: from.Stamp}
	}
	return r.held
}

// Follow takes the leader's answer.
func (r *Roster) Follow(c Copy, now time.Time) {
	if r.confirmedAt = now; c.Stamp != r.held.Stamp {
		r.held = c
	}
}

func (r *Roster) replace(next List) {
	if next = Bounded(next); !slices.Equal(next, r.held.List) {
		r.held.List = next
		r.held.Stamp[1]++
	}
}

// Lead updates the leader's list from the live proxies of each sentinel.
func (r *Roster) Lead(state *group.State, g *group.Group, term uint64, heard []List, now time.Time) {
	if r.held.Stamp[0] != term {
		*r = Roster{held: Copy{Stamp{term}, r.list(g)}, inherited: r.held.Stamp}
	}
	r.live, r.confirmedAt = merge(heard), now
	next, live, missing := slices.Clone(r.live), r.live.byID(), map[string]time.Time{}
	for _, p := range r.held.List {
		if _, is := live[p.ID]; is || p.Unnamed {
			continue
		}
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
	r.missing = missing
	r.replace(next)
}

// Reset makes the leader forget the proxies that are not live. No older copy brings them back.
func (r *Roster) Reset() {
	r.inherited = r.held.Stamp
	r.replace(r.live)
}

// Votes returns the number of votes among which the leader needs a majority for an outage.
func (r *Roster) Votes() int { return r.live.Votes() }

// Change returns the command that makes g's records match the leader's list, or nil if they do.
func (r *Roster) Change(g *group.Group) *group.Enroll {
	c, stale := new(group.Enroll), maps.Clone(g.Proxies)
	for _, p := range r.held.List {
		if delete(stale, p.ID); !p.Unnamed && g.Proxies[p.ID] != p {
			c.Put = append(c.Put, p)
		}
	}
	if c.Drop = slices.Sorted(maps.Keys(stale)); len(c.Put)+len(c.Drop) == 0 {
		return nil
	}
	return c
}
