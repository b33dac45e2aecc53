package failover

import (
	"fmt"
	"time"

	"holdfast/election/internal/group"
)

// repeats slows down failovers that make no progress. Each attempt interrupts the clients and costs a write on
// every disk, and a cause that persists, such as sentinels that cannot reach a healthy master, would start
// the next one at once. The rules:
//
//  1. An attempt repeats if the leader has already made one against the same master process, and there has
//     been no calm period of repeatsForgotten since.
//  2. Repetitions wait for a pause that doubles each time. The pause is long while the master serves, because
//     waiting then costs nothing, and short while the group has no master.
//  3. An attempt never waits, and does not count, if the leader itself has lost contact with the master. An
//     ordinary failover is thus never delayed, however soon it follows another.
//  4. An operator's command never waits, nor does the end of a switchover, whose master takes no writes.
type repeats struct {
	against  map[string]*attempts // by the run ID of the master
	wantedAt time.Time            // when the leader last wanted to make an attempt
}

// attempts records the attempts against one master process.
type attempts struct {
	count int
	from  uint64    // the group's epoch before the last one
	at    time.Time // when the last one began
}

// pauses describes the pauses between attempts.
type pauses struct {
	free        int // attempts without a pause
	first, last time.Duration
}

var (
	whileServing  = pauses{free: 1, first: 5 * time.Second, last: time.Minute}
	withoutMaster = pauses{free: 3, first: 250 * time.Millisecond, last: 4 * time.Second} // a failover may need a few attempts to find enough replicas
)

const repeatsForgotten = 10 * time.Second

// wait returns how long an attempt against the master of g has to wait.
func (r *repeats) wait(g *group.Group, p pauses, now time.Time) time.Duration {
	if now.Sub(r.wantedAt) > repeatsForgotten {
		r.against = map[string]*attempts{}
	}
	r.wantedAt = now
	a := r.against[g.Master.RunID]
	if a == nil || a.count < p.free || a.from == g.Epoch { // the same epoch means that the last proposal was not committed
		return 0
	}
	return a.at.Add(min(p.first<<min(a.count-p.free, 10), p.last)).Sub(now)
}

// begin records an attempt that wait has allowed.
func (r *repeats) begin(g *group.Group, now time.Time) {
	a := r.against[g.Master.RunID]
	if a == nil {
		r.against[g.Master.RunID] = &attempts{count: 1, from: g.Epoch, at: now}
	} else if a.from != g.Epoch {
		*a = attempts{count: a.count + 1, from: g.Epoch, at: now}
	}
}

// beginsAttempt reports whether c begins a failover or a switchover.
func beginsAttempt(c group.Command) bool {
	switch c := c.(type) {
	case *group.Seal:
		return c.Cause != group.ForSwitch && c.Cause != group.ForAbort
	case *group.Switch:
		return true
	}
	return false
}

// lostMaster reports whether the leader's own probe suggests that the master has failed.
func (s *step) lostMaster() bool {
	m := s.a.node(s.g.Master.Addr)
	return s.g.Phase != group.Sealing && (m.lost || m.down || s.runID(s.g.Master.Addr) != s.g.Master.RunID || s.now.Sub(m.probedAt) > s.g.Settings.DownAfter/2)
}

// postpones reports whether an attempt has to wait, and then has Step run again when it may begin.
func (s *step) postpones(p pauses) bool {
	if s.lostMaster() {
		return false
	}
	left := s.a.repeats.wait(s.g, p, s.now)
	if left > 0 {
		s.wake(left)
	}
	return left > 0
}

// admits reports whether the leader may propose c now, and records the attempt that c begins.
func (s *step) admits(c group.Command) bool {
	if !beginsAttempt(c) || s.lostMaster() {
		return true
	}
	if !s.postpones(withoutMaster) {
		s.a.repeats.begin(s.g, s.now)
		return true
	}
	if !s.g.Serving() {
		s.explainWait("the failover has failed several times, and is tried again after a pause: see the logs of the sentinels and of " + s.g.Master.Addr)
	}
	return false
}

// disputedText explains why the sentinels do not replace a master that a quorum of them reports as down.
func disputedText(g *group.Group) string {
	return fmt.Sprintf("some sentinels report the master %s as down although their leader reaches it, and a failover has not helped, so the next one is delayed: "+
		"check their connections to it, and their DNS answers", g.Master.Addr)
}
