package election

import (
	"slices"
	"time"
)

// distances holds the usual round trip from each sentinel to the others that answer it, by raft ID.
type distances map[string]map[string]time.Duration

const (
	// worthMoving is the least gain for each commit that justifies a handover, which interrupts the leases.
	worthMoving = 100 * time.Millisecond
	// distancesSettle covers the three PINGs after which followers notice that the links between them are slow too.
	distancesSettle = 4 * time.Second
)

// toMajority returns the round trip within which a sentinel reaches a majority of the voters. As the leader, it would
// need that long for each commit. Only voters with distances of their own count, or else one that does not report
// would seem near to everybody but the leader.
func (d distances) toMajority(id string, voters []string) (_ time.Duration, reaches bool) {
	var trips []time.Duration
	for _, other := range voters {
		if trip, answers := d[id][other]; answers && d[other] != nil || other == id {
			trips = append(trips, trip)
		}
	}
	if len(trips) <= len(voters)/2 {
		return 0, false
	}
	slices.Sort(trips)
	return trips[len(voters)/2], true
}

// muchNearer returns the candidate that is nearest to a majority, or "" unless it is at least twice as near as the
// leader, and gains worthMoving. These margins keep jitter from moving the leadership back and forth.
func (d distances) muchNearer(leader string, candidates, voters []string) (nearest string) {
	own, known := d.toMajority(leader, voters)
	if !known {
		return ""
	}
	limit := min(own/2, own-worthMoving)
	for _, id := range candidates {
		if trip, reaches := d.toMajority(id, voters); reaches && trip < limit {
			nearest, limit = id, trip
		}
	}
	return nearest
}

// reportedDistances returns the distances according to the followers' recent reports. The leader's own come from there
// too. Followers measure them more often, and two sentinels can never disagree about the link between them.
func (l *loop) reportedDistances(now time.Time) distances {
	d := distances{l.id: {}}
	for id, r := range l.reports {
		if trip, measured := r.Trips[l.id]; measured && now.Sub(r.at) < reportFresh {
			d[id], d[l.id][id] = r.Trips, trip
		}
	}
	return d
}

// ownDistances returns the usual round trips to the sentinels that answer this one. Other followers must answer at
// their raft ports too, or this sentinel could not lead them.
func (l *loop) ownDistances() map[string]time.Duration {
	trips, leader, unreached := map[string]time.Duration{}, l.raft.Leader(), l.s.raft.Unreached()
	for id, p := range l.peers {
		raftAnswers := id == leader || !slices.Contains(unreached, id)
		if !p.down && p.trips.Measured() && raftAnswers {
			trips[id] = p.trips.Usual()
		}
	}
	return trips
}
