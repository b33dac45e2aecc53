package failover

import (
	"time"

	"holdfast/backend/protocol"
	"holdfast/election/internal/group"
)

// Action is one thing to do: a Commit, a Call, an Ask, a Recheck, a Verify or a CheckPort.
type Action interface{ action() }

// Commit proposes a command to raft. At most one is under way per group.
type Commit struct{ Command group.Command }

// Call sends a request to a node. The outcome comes back through Answered.
type Call struct {
	Addr string
	protocol.Request
}

// version tells requests of one command and epoch apart: by the holders that they name, and a
// second SEAL, which asks for another incarnation, from the first.
func (c *Call) version() uint64 {
	if c.Rename {
		return 1
	}
	return c.HoldersVersion
}

// Ask has a node probed now and not at its next turn.
type Ask struct{ Addr string }

// Recheck asks every sentinel whether the process RunID, the master at Addr, is
// still down for it; the answers come back through Rechecked.
type Recheck struct{ Addr, RunID string }

// Verify asks raft whether this sentinel still leads, from now on; the answer
// comes back through Verified.
type Verify struct{ Lease Lease }

func (Commit) action()  {}
func (Call) action()    {}
func (Ask) action()     {}
func (Recheck) action() {}
func (Verify) action()  {}

// Plan is what Step decided.
type Plan struct {
	Actions []Action
	Wake    time.Duration // call Step again after this time, even if nothing is heard; 0: at the next tick
}

// step is one turn: its inputs and the plan it makes.
type step struct {
	g    *group.Group
	a    *Answers
	now  time.Time
	plan Plan

	remark string // what an operator should know of a group that has a master and waits for nothing
}

// Pace of repetitions.
const (
	askPace     = 2 * time.Millisecond   // between two probes that Step waits for
	askSlowly   = 50 * time.Millisecond  // when the wait has lasted
	askFast     = 500 * time.Millisecond // how long the fast pace is kept up
	retryFirst  = 20 * time.Millisecond  // after a first failure; doubles
	retryMost   = 500 * time.Millisecond
	repeatAfter = time.Second // a request that was answered OK and whose effect does not show
)

// commit proposes c unless a proposal is under way.
func (s *step) commit(c group.Command) {
	if !s.a.Committing {
		s.a.Committing = true
		s.plan.Actions = append(s.plan.Actions, Commit{Command: c})
	}
}

// call sends r, in the group's present epoch, unless the same request is under way, was just
// answered, or just failed.
func (s *step) call(addr string, r protocol.Request) {
	n := s.a.node(addr)
	if n.hello == nil {
		return // its connection will wake us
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

// wait is how long the request must not be sent yet.
func (n *node) wait(command protocol.Command, epoch, version uint64, now time.Time) time.Duration {
	k := n.calls[command]
	switch {
	case k == nil || k.epoch != epoch || k.version != version:
		return 0
	case k.busy:
		return time.Hour // its outcome will wake us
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
	n := s.a.node(addr)
	if n.hello == nil || n.probing {
		return
	}
	pace := askPace
	if s.now.Sub(s.a.phase.at) > askFast {
		pace = askSlowly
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
