package election

import (
	"context"
	"maps"
	"slices"
	"strconv"
	"time"

	"holdfast/backend/acl"
	"holdfast/backend/netio/resolver"
	"holdfast/backend/resp"
	"holdfast/conf"
	"holdfast/election/internal/api"
	"holdfast/election/internal/consensus"
	"holdfast/election/internal/group"
	"holdfast/election/internal/membership"
)

// members caches the raft membership, refreshed at the start of each loop iteration. The raft.members
// directive cannot serve as this list, because it is used only to bootstrap the cluster.
type members struct {
	voters  []consensus.Member
	joining []consensus.Member // members that are still copying the raft log and have no vote yet
	written string             // the list of raft members as saved in the configuration file
	saving  conf.Retrier       // saves that list once a full disk has space again

	contacts   map[string]time.Time // the leader's last contact with each member
	contactsAt time.Time            // when the leader last sent the contacts map; zero if the leader runs a release that does not send it
}

// readMembers refreshes the member list and drops the reports of non-members.
func (l *loop) readMembers() {
	l.members.voters, l.members.joining = l.s.raft.Members(), l.s.raft.Joining()
	maps.DeleteFunc(l.reports, func(id string, _ report) bool { return !l.members.has(id) })
	l.saveMembers()
	for _, m := range l.members.voters {
		resolver.Default.Prefetch(m.Addr) // resolve early: a follower does not dial the others until an election
	}
}

func (m *members) has(id string) bool {
	return membership.Contains(m.voters, id) || membership.Contains(m.joining, id)
}

func (m *members) voterIDs() (ids []string) {
	for _, voter := range m.voters {
		ids = append(ids, voter.ID)
	}
	return ids
}

// majority reports whether counts is true for a majority of the voters.
func (m *members) majority(counts func(id string) bool) bool {
	n := 0
	for _, voter := range m.voters {
		if counts(voter.ID) {
			n++
		}
	}
	return n > len(m.voters)/2
}

// lastContact returns the time of the last raft contact with a sentinel, or the zero time. The leader knows
// it directly. A follower learns it from the leader or, during an election, from its vote requests.
func (l *loop) lastContact(id string, now time.Time) time.Time {
	m, leader := &l.members, l.raft.Leader()
	switch {
	case id == l.id:
		return now
	case leader == "" || leader == l.id || leader == id:
		return l.s.raft.Heard(id)
	case m.contactsAt.IsZero() && l.peers[id] != nil:
		return now.Add(-l.peers[id].health.Unanswered(now))
	}
	return m.contacts[id]
}

// hears reports whether raft has had recent contact with a sentinel.
func (l *loop) hears(id string, now time.Time) bool {
	return now.Sub(l.lastContact(id, now)) < max(minSilence, 4*l.cfg.Raft.Timeout)
}

// minSilence is the minimum time without contact before a sentinel counts as unreachable.
const minSilence = time.Second

// heard returns the voters with recent raft contact, including this sentinel.
func (l *loop) heard(now time.Time) (ids []string) {
	for _, m := range l.members.voters {
		if l.hears(m.ID, now) {
			ids = append(ids, m.ID)
		}
	}
	return ids
}

// memberStatus returns the voters followed by the joining members.
func (l *loop) memberStatus(now time.Time) (all []api.Member) {
	for i, m := range slices.Concat(l.members.voters, l.members.joining) {
		all = append(all, api.Member{Member: m, Voter: i < len(l.members.voters), Heard: l.hears(m.ID, now), LastContact: l.lastContact(m.ID, now)})
	}
	return all
}

// setContacts stores when the leader last had contact with each sentinel. v is the leader's reply to
// HOLDFAST REPORT. A leader that runs an older release replies only OK, which leaves the times empty.
func (m *members) setContacts(v resp.Value, now time.Time) {
	m.contacts, m.contactsAt = map[string]time.Time{}, time.Time{}
	if v.Kind != '*' {
		return
	}
	m.contactsAt = now
	for i := 0; i+1 < len(v.Elems); i += 2 {
		ms, _ := strconv.ParseInt(v.Elems[i+1].Text, 10, 64)
		m.contacts[v.Elems[i].Text] = now.Add(-time.Duration(ms) * time.Millisecond)
	}
}

// ErrRemoved is wrapped by the error that Run returns if the sentinel was removed from its group.
var ErrRemoved = consensus.ErrRemoved

const askRemovedPace = time.Second

// askWhetherRemoved asks the other sentinels whether this sentinel is still a raft member. It asks
// at its start, and while no leader is known: a removed sentinel gets no notice and may have been down,
// so a missing leader is its only symptom.
//
// The question goes to the raft ports, and also to the client ports, where earlier releases forward it
// to their leader. There it includes a hash which proves that the sender knows the ID of a monitored
// group, so that an unrelated cluster at a reused address refuses to answer.
//
// A removed sentinel shuts down, because it would give clients outdated masters.
func (l *loop) askWhetherRemoved(state *group.State, now time.Time) {
	due := l.removalAskedAt.IsZero() || l.waitTimes.leaderlessFor(now) >= 1 && now.Sub(l.removalAskedAt) >= askRemovedPace
	if !due || membership.Contains(l.members.joining, l.id) {
		return
	}
	l.removalAskedAt = now
	l.start(func(ctx context.Context) {
		if l.s.raft.WasRemoved(ctx) {
			l.s.endWith(l.s.raft.NoteRemoved())
		}
	})
	names := state.Names()
	if len(names) == 0 || l.waitTimes.leaderlessFor(now) < 1 {
		return
	}
	name, self := names[0], l.s.asMember()
	for _, p := range l.peers {
		p.callSlow([]string{"HOLDFAST", "LEAD", "MEMBER", self, name, memberProof(state.Groups[name], self)}, func(v resp.Value, err error) {
			if err == nil && v.Kind == ':' && v.Int == 0 {
				l.s.endWith(l.s.raft.NoteRemoved())
			}
		})
	}
}

func memberProof(g *group.Group, member string) string { return acl.Proof(g.ID, "", "member", member) }

// asMember returns the raft ID and address with which this sentinel joined, as id=host:port. It does
// not look the address up in the local raft log, because a replacement sentinel can reuse an ID. The
// log may then hold the address of this sentinel's successor or, while the log is catching up, of its
// predecessor. Only the leader can tell which.
func (s *Sentinel) asMember() string { return membership.Format([]consensus.Member{s.raft.Self()}) }
