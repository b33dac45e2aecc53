package group

import "time"

// Stall says why the sentinels replace a master that still answers their probes. It requires the log
// format LevelProgress.
type Stall struct {
	Kind   StallKind `json:"kind"`
	Reason string    `json:"reason"` // explanation for operators
	// Backoff is the minimum time before another master may be replaced for being slow. It is 0 if
	// this failover is not caused by slowness.
	Backoff time.Duration `json:"backoff,omitempty"`
}

// StallKind is one way in which a master fails to make progress.
type StallKind string

// The ways in which a master can stall.
const (
	Stuck       StallKind = "stuck"       // a long-running command blocks the master
	Throttled   StallKind = "throttled"   // the master's process is starved of CPU time
	Unreachable StallKind = "unreachable" // the master's data port does not answer
)

// Backoff is the period after the replacement of a slow master during which no other master is
// replaced for being slow. It is committed, so that a new leader observes it too.
type Backoff struct {
	Since time.Time     `json:"since"`
	For   time.Duration `json:"for"`
}

// noteStall records why a master that still answers probes is being replaced, starts the pause before
// the next such failover if s specifies one, and emits +master-stalled. It does nothing if s is nil.
func (t *turn) noteStall(s *Stall) {
	if s == nil {
		return
	}
	t.g.Stall = s
	if s.Backoff > 0 {
		t.g.Backoff = Backoff{Since: t.at, For: s.Backoff}
	}
	t.say(t.g, "+master-stalled", t.g.master()+" #"+s.Reason)
}
