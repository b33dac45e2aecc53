package election

import (
	"context"
	"errors"
	"maps"
	"time"

	"holdfast/backend/protocol"
	"holdfast/backend/resp"
	"holdfast/election/internal/consensus"
)

// deafness deals with a sentinel that reaches the others, while they do not reach it. A raft leader only dials, so it
// stays the leader behind a firewall, and would take everybody else for dead. The rules:
//
//  1. A leader is deaf while it lacks the reports of a majority. It then concludes nothing from silence, but still
//     grants leases.
//  2. After deafPatience, or longer on slow or lossy links, it asks the others. It hands the leadership to the first
//     that hears a majority and could be elected. A failed election would only interrupt the leases.
//  3. It then stands back until it hears a majority again: it is nobody's successor, and leaves elections to the others.
type deafness struct {
	since   time.Time            // zero unless this sentinel is a deaf leader
	asked   time.Time            // when it last looked for a successor
	yielded time.Time            // when it last handed the leadership over
	pinged  map[string]time.Time // when each sentinel last sent PING, by raft ID

	standsBack bool
}

const (
	reportLasts   = 800 * time.Millisecond // shorter than the silence that costs a holder the floating address
	pingLasts     = 2500 * time.Millisecond
	deafPatience  = 400 * time.Millisecond // also the time that a new leader gives the first reports
	transferRetry = 2 * time.Second
)

// askReady asks another sentinel whether it hears a majority and could be elected.
var askReady = []string{"HOLDFAST", "LEAD", "READY"}

// isDeaf applies rule 1. It is true on a follower, which gets no reports.
func (l *loop) isDeaf(now time.Time) bool {
	return !l.members.majority(func(id string) bool { return id == l.id || now.Sub(l.reports[id].at) < reportLasts })
}

func (d *deafness) isPingedByMajority(l *loop, now time.Time) bool {
	return l.members.majority(func(id string) bool { return id == l.id || now.Sub(d.pinged[id]) < pingLasts })
}

// update applies the rules in each turn of the loop.
func (d *deafness) update(l *loop, now time.Time) {
	maps.DeleteFunc(d.pinged, func(_ string, at time.Time) bool { return now.Sub(at) >= pingLasts })
	d.standsBack = d.standsBack && l.isDeaf(now) && !d.isPingedByMajority(l, now)
	switch {
	case !l.leads() || !l.isDeaf(now):
		d.since = time.Time{}
	case d.since.IsZero():
		d.since = now
	case now.Sub(d.since) >= deafPatience+l.slack() && now.Sub(d.asked) >= deafPatience:
		d.asked = now
		d.seekSuccessor(l)
	}
}

func (d *deafness) seekSuccessor(l *loop) {
	for id, p := range l.peers {
		p.callSlow(askReady, func(_ resp.Value, err error) {
			if now := time.Now(); err == nil && !d.since.IsZero() && now.Sub(d.yielded) >= transferRetry {
				d.yielded, d.standsBack = now, true
				clear(d.pinged)
				l.transfer(id, "hears a majority of the sentinels, unlike this one: check the firewall of this machine")
			}
		})
	}
}

// report adds a problem to cs if a deaf leader has found no successor.
func (d *deafness) report(cs *protocol.Conditions, now time.Time) {
	if !d.since.IsZero() && now.Sub(d.since) >= 2*deafPatience {
		cs.Problemf(protocol.KindLeaderDeaf, "leads, but does not hear a majority of the sentinels, and no other has taken over, so nothing that fails is replaced: "+
			"check that the sentinels can connect and log in to each other")
	}
}

// Pinged implements api.Local.
func (lc local) Pinged(by string) {
	l := lc.s.loop
	l.enqueue(func() {
		if l.members.has(by) {
			l.deafness.pinged[by] = time.Now()
		}
	})
}

// ReadyToLead implements api.Local.
func (lc local) ReadyToLead() error {
	ready, roundTrip := false, time.Duration(0)
	lc.s.loop.look(func(l *loop) {
		d, now := &l.deafness, time.Now()
		ready = d.isPingedByMajority(l, now) && now.Sub(d.yielded) >= handoverPause
		roundTrip = l.roundTrip()
	})
	ctx, cancel := context.WithTimeout(context.Background(), max(deafPatience, 2*lc.s.settings.Config().Raft.Timeout)+consensus.HandshakeTrips*roundTrip)
	defer cancel()
	if !ready || !lc.s.raft.CouldWin(ctx) {
		return errors.New("ERR this sentinel has no contact with a majority")
	}
	return nil
}
