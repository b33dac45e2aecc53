package proxy

import (
	"time"

	"holdfast/backend/protocol"
)

// standing says whether a replica should get reads.
type standing uint8

const (
	unchecked standing = iota // the polls are too old or too few to tell
	sound
	slow   // it answers much later than the master
	silent // it did not answer the last poll
	stale  // it lacks what the master had max-replica-lag ago: it is loading, or cut off from the master
)

// slowness decides from response times whether a replica is slow. It does no I/O and reads no clock.
// Late answers add to a score and prompt ones take from it, so that one hiccup changes nothing.
type slowness struct {
	score     int
	penalty   int // the score with which it last became slow
	isSlow    bool
	recovered time.Time
}

const (
	// An answer is late after lateAfter, if it also took lateFactor times as long as the master's. When the
	// proxy or the whole group is overloaded, moving reads would not help.
	lateAfter  = 20 * time.Millisecond
	lateFactor = 4

	slowScore = 6 // three late answers, or two very late ones
	// A throttled replica answers promptly as long as it gets no reads. If it is slow again within
	// relapseWithin, it needs twice as many prompt answers as the last time, up to maxPenalty.
	relapseWithin = 10 * time.Second
	maxPenalty    = 4 * slowScore
)

// observe takes the response times of the replica and of the master.
func (s *slowness) observe(took, master time.Duration, now time.Time) {
	switch late := max(lateAfter, lateFactor*master); {
	case took > 5*late:
		s.add(3, now)
	case took > late:
		s.add(2, now)
	default:
		s.add(-1, now)
	}
}

func (s *slowness) add(points int, now time.Time) {
	s.score = max(0, s.score+points)
	switch {
	case s.isSlow && s.score == 0:
		s.isSlow, s.recovered = false, now
	case s.isSlow:
		s.score = min(s.score, s.penalty)
	case s.score >= slowScore:
		if now.Sub(s.recovered) > relapseWithin {
			s.penalty = 0
		}
		s.penalty = min(max(slowScore, 2*s.penalty), maxPenalty)
		s.isSlow, s.score = true, s.penalty
	}
}

// report names a replica that gets no reads. Other nodes answer them, so it is no problem.
func (s standing) report(cs *protocol.Conditions, addr string) {
	switch s {
	case slow:
		cs.Noticef("replica-slow", "reads avoid the replica %s, which is slow: check its CPU limit, its machine and the network to it", addr)
	case silent:
		cs.Noticef("replica-unreachable", "reads avoid the replica %s, which does not answer the proxy: check that it runs, and the network in both directions", addr)
	case stale:
		cs.Noticef("replica-stale", "reads avoid the replica %s, which lags by more than max-replica-lag: unless it is loading, check its link to the master", addr)
	}
}
