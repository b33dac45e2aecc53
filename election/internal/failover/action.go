package failover

import (
	"hash/crc32"
	"time"

	"holdfast/backend/protocol"
	"holdfast/election/internal/group"
)

// Action is one thing to do: a Commit, a Call, an Ask, a Recheck, a Verify or a CheckPort.
type Action interface{ action() }

// Commit proposes a command to raft. At most one is in progress per group.
type Commit struct{ Command group.Command }

// Call is an Action that sends a request to a node. The caller of Step passes the outcome to
// Answers.Answered.
type Call struct {
	Addr string
	protocol.Request
}

// version returns a number that tells apart requests with the same command and epoch. Normally this is the revision
// number of the set of replicas that acknowledge writes. It is 1 if c.Rename is set, which tells the node to take a new
// incarnation. For FEATURES it is a checksum of the content.
func (c *Call) version() uint64 {
	if c.Command == protocol.Features {
		return uint64(c.Features.Level)<<32 | uint64(crc32.ChecksumIEEE([]byte(c.Features.Obstacle)))
	}
	if c.Rename {
		return 1
	}
	return c.HoldersVersion
}

// Ask is an Action that probes the node at Addr immediately, instead of at the next probe interval.
type Ask struct{ Addr string }

// Recheck asks every sentinel whether it still considers the master down. Addr and RunID identify the
// master's process. The caller passes the replies to Answers.Rechecked.
type Recheck struct{ Addr, RunID string }

// Verify is an Action that asks raft to confirm, with a new check, that this sentinel is still the leader. Only then is
// Lease granted to the master. The caller passes the result to Answers.Verified.
type Verify struct{ Lease Lease }

func (Commit) action()  {}
func (Call) action()    {}
func (Ask) action()     {}
func (Recheck) action() {}
func (Verify) action()  {}

// Plan is what Step decided.
type Plan struct {
	Actions []Action
	Wake    time.Duration // call Step again after this time, even if nothing is heard; 0 means at the next tick
}

// step holds the inputs and the resulting plan of one call of Step.
type step struct {
	g    *group.Group
	a    *Answers
	now  time.Time
	plan Plan

	remark string // notice for the operator about a group that is serving normally
}

// Polling and retry intervals.
const (
	askPace     = 2 * time.Millisecond   // interval between probes of a node whose reply Step is waiting for
	askSlowly   = 50 * time.Millisecond  // interval between probes of an awaited node once the current failover phase has lasted longer than askFast
	askFast     = 500 * time.Millisecond // how long nodes are probed at the short interval askPace after the group enters a new phase
	retryFirst  = 20 * time.Millisecond  // base delay before a failed request is retried; doubles with each failure
	retryMost   = 500 * time.Millisecond
	repeatAfter = time.Second // delay before repeating a successful request that had no visible effect
)

// commit adds an action that proposes c to the raft log, unless an earlier proposal for the group is
// still in progress, or c repeats a failover too soon.
func (s *step) commit(c group.Command) {
	if !s.a.Committing && !(s.a.Deaf && restsOnSilence(s.g, c)) && s.admits(c) {
		s.a.Committing = true
		s.plan.Actions = append(s.plan.Actions, Commit{Command: c})
	}
}

// call adds an action to the plan that sends the request r to the node at addr, in the group's current
// epoch. It adds nothing if an identical request is in progress, was just answered, or has just
// failed.
func (s *step) call(addr string, r protocol.Request) {
	n := s.a.node(addr)
	if n.hello == nil {
		return // Step runs again when the node connects
	}
	r.Group, r.Epoch = s.g.ID, s.g.Epoch
	r.Founding, r.Force = s.g.Founding, s.g.Attempt.Cause == group.ForForce
	c := Call{Addr: addr, Request: r}
	epoch, version := r.Epoch, c.version()
	if wait := n.wait(r.Command, epoch, version, s.now); wait > 0 {
		s.wake(wait)
		return
	}
	k := &call{epoch: epoch, version: version, at: s.now, busy: true}
	if old := n.calls[r.Command]; old != nil && old.epoch == epoch && old.version == version {
		k.fails, k.err = old.fails, old.err
	}
	n.calls[r.Command] = k
	s.plan.Actions = append(s.plan.Actions, c)
}

// wait returns how long to wait before sending the node the request identified by command, epoch and
// version. A new request may be sent at once. A repeated request is delayed, with exponential backoff
// after failures.
func (n *node) wait(command protocol.Command, epoch, version uint64, now time.Time) time.Duration {
	k := n.calls[command]
	switch {
	case k == nil || k.epoch != epoch || k.version != version:
		return 0
	case k.busy:
		return time.Hour // the request is still in flight; the caller runs Step again when it completes
	case k.ok:
		return k.at.Add(repeatAfter).Sub(now)
	}
	pause := min(retryMost, retryFirst<<min(k.fails, 8))
	return k.at.Add(pause).Sub(now)
}

// answered reports whether the node has answered OK to the request.
func (n *node) answered(command protocol.Command, epoch, version uint64) bool {
	k := n.calls[command]
	return k != nil && k.ok && k.epoch == epoch && k.version == version
}

// refusal returns the error that the node has answered to the request.
func (n *node) refusal(command protocol.Command, epoch, version uint64) error {
	k := n.calls[command]
	if k == nil || k.busy || k.epoch != epoch || k.version != version {
		return nil
	}
	return k.err
}

// ask probes a node whose answer Step is waiting for.
func (s *step) ask(addr string) {
	if s.inPhase() > askFast+s.trips(connectTrips) {
		s.askEvery(addr, askSlowly)
	} else {
		s.askEvery(addr, askPace)
	}
}

func (s *step) askEvery(addr string, pace time.Duration) {
	n := s.a.node(addr)
	if n.hello == nil || n.probing {
		return
	}
	if wait := n.probedAt.Add(pace).Sub(s.now); wait > 0 {
		s.wake(wait)
		return
	}
	n.probing = true
	s.plan.Actions = append(s.plan.Actions, Ask{Addr: addr})
}

func (s *step) wake(in time.Duration) {
	if s.plan.Wake == 0 || in < s.plan.Wake {
		s.plan.Wake = max(in, time.Millisecond)
	}
}
