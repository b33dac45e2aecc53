package freshness

import (
	"time"

	"holdfast/backend/protocol"
)

// Health indicates whether a replica should get reads.
type Health uint8

// The health states of a replica. The states after Healthy are in order of severity.
const (
	Unchecked Health = iota // there are too few recent polls to judge the replica
	Healthy
	Slow   // the replica answers much more slowly than the master
	Silent // the replica did not answer the last poll
	Stale  // the replica lags by more than max-replica-lag: it is loading, or cut off from the master
)

// Slowness decides from response times whether a replica is slow. It does no I/O and reads no clock.
// Late answers add to a score and prompt ones take from it, so that one hiccup changes nothing.
type Slowness struct {
	score     int
	penalty   int // how many prompt answers the replica needs to recover; set when it becomes slow
	IsSlow    bool
	recovered time.Time
}

const (
	// A replica's answer counts as late if it takes longer than lateAfter and also lateFactor times as
	// long as the master's. The comparison matters because moving reads would not help when the proxy
	// or the whole group is overloaded.
	lateAfter  = 20 * time.Millisecond
	lateFactor = 4

	slowScore = 6 // score at which a replica counts as slow: three late answers, or two very late ones
	// A throttled replica answers promptly as long as it gets no reads, and so seems to recover. If it
	// becomes slow again within relapseWithin, its next recovery takes twice as many prompt answers as
	// the previous one, up to maxPenalty.
	relapseWithin = 10 * time.Second
	maxPenalty    = 4 * slowScore
)

// Observe updates the slowness score from one poll, given the response times of the replica (took) and
// of the master.
func (s *Slowness) Observe(took, master time.Duration, now time.Time) {
	switch late := max(lateAfter, lateFactor*master); {
	case took > 5*late:
		s.add(3, now)
	case took > late:
		s.add(2, now)
	default:
		s.add(-1, now)
	}
}

func (s *Slowness) add(points int, now time.Time) {
	s.score = max(0, s.score+points)
	switch {
	case s.IsSlow && s.score == 0:
		s.IsSlow, s.recovered = false, now
	case s.IsSlow:
		s.score = min(s.score, s.penalty)
	case s.score >= slowScore:
		if now.Sub(s.recovered) > relapseWithin {
			s.penalty = 0
		}
		s.penalty = min(max(slowScore, 2*s.penalty), maxPenalty)
		s.IsSlow, s.score = true, s.penalty
	}
}

// Report adds a notice to cs if the replica at addr gets no reads because of its health. This is a
// notice rather than a problem, because other nodes serve the reads.
func (s Health) Report(cs *protocol.Conditions, addr string) {
	switch s {
	case Slow:
		cs.Noticef("replica-slow", "reads avoid the replica %s, which is slow to answer: check its links to this proxy and to the master, and then its CPU and its machine", addr)
	case Silent:
		cs.Noticef("replica-unreachable", "reads avoid "+protocol.PhraseReplica+"which does not answer the proxy: check that it runs, and the network in both directions", addr)
	case Stale:
		cs.Noticef("replica-stale", "reads avoid the replica %s, which lags by more than max-replica-lag: unless it is loading, check its link to the master", addr)
	default:
		return
	}
	cs.About(addr)
}

// NoteStall marks the replica as slow because it has left reads unanswered.
func (s *Slowness) NoteStall(now time.Time) { s.add(slowScore, now) }
