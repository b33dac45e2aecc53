package group

import "time"

// Stall says why the sentinels replace a master that answers their probes (LevelProgress).
type Stall struct {
	Kind   StallKind `json:"kind"`
	Reason string    `json:"reason"` // for humans
	// Backoff is the time until the next failover for slowness; 0 if this one is not for slowness.
	Backoff time.Duration `json:"backoff,omitempty"`
}

// StallKind is one way in which a master fails to make progress.
type StallKind string

// The kinds.
const (
	Stuck       StallKind = "stuck"       // one command holds its engine
	Throttled   StallKind = "throttled"   // the system does not run its process
	Unreachable StallKind = "unreachable" // its data port does not answer
)

// Backoff is the pause after the last failover for slowness. It is committed, so that a new leader keeps it.
type Backoff struct {
	Since time.Time     `json:"since"`
	For   time.Duration `json:"for"`
}

// noteStall records why the failover that begins now was decided. s may be nil.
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
