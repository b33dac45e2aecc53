// Package failovercmd implements the FAILOVER command for nodes outside a sentinel group.
//
// FAILOVER makes this master and one of its replicas swap roles without losing a write
// (replication.c, failoverCommand):
//
//  1. The node pauses writes and appends nothing more to the stream.
//  2. It waits until the target, or any replica if none is named, has the whole stream. Then it
//     becomes the target's replica. With FORCE it does so even if the time runs out first.
//  3. It asks the target to take over (PSYNC … FAILOVER). The target becomes the master and lets
//     the node continue from its own offset. The paused writes are then refused, as any replica
//     refuses them.
//
// If the failover is aborted, or the target refuses to take over, this node becomes the master again.
// While this node is a replica and the target has not yet taken over, neither of them is a master.
package failovercmd

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"holdfast/backend/internal/engine"
	"holdfast/backend/internal/group/rolechange"
	"holdfast/backend/internal/repl"
	"holdfast/backend/internal/role"
)

// Deps is what a Coordinator needs from its node.
type Deps struct {
	*engine.State
	Roles *rolechange.Manager

	PauseWrites  func() // delays the writes of clients; called with the engine lock held
	ResumeWrites func() // undoes PauseWrites; called with the engine lock held
}

// Coordinator runs at most one FAILOVER at a time.
type Coordinator struct {
	Deps

	phase    atomic.Int32 // stage of the current FAILOVER, as a Phase value
	takeover *takeover    // the FAILOVER in progress, or nil; guarded by the engine lock
}

// takeover is a FAILOVER in progress. The engine lock guards it.
type takeover struct {
	Options
	abort context.CancelFunc // ends the failover; this node stays, or becomes again, the master
}

// Options holds the arguments of FAILOVER.
type Options struct {
	Target  string // host:port of the replica to promote; empty means any replica
	Timeout time.Duration
	Force   bool
}

// Phase is the stage that a FAILOVER has reached, which INFO reports as master_failover_state. INFO
// may read it without the engine lock.
type Phase int32

const (
	noFailover Phase = iota
	waitingForSync
	failoverInProgress
)

func (p Phase) String() string {
	return [...]string{"no-failover", "waiting-for-sync", "failover-in-progress"}[p]
}

// Phase returns the current phase. It is safe for concurrent use.
func (c *Coordinator) Phase() Phase { return Phase(c.phase.Load()) }

// Active reports whether a failover is in progress. The engine lock is held.
func (c *Coordinator) Active() bool { return c.takeover != nil }

// Abort cancels the failover in progress. The engine lock is held.
func (c *Coordinator) Abort() { c.takeover.abort() }

// Check returns why a failover cannot begin, or "".
func (c *Coordinator) Check(o Options) (problem string) {
	all := c.Feeds.Replicas()
	switch {
	case c.Role.Managed:
		return "FAILOVER is not allowed: the sentinel group '" + c.Role.Group + "' decides the role of this node; run holdfast switchover, or use SENTINEL FAILOVER there"
	case c.takeover != nil:
		return "FAILOVER already in progress."
	case c.Role.Kind != role.Master:
		return "FAILOVER is not valid when server is a replica."
	case len(all) == 0:
		return "FAILOVER requires connected replicas."
	case o.Force && (o.Timeout == 0 || o.Target == ""):
		return "FAILOVER with force option requires both a timeout and target HOST and IP."
	case o.Target == "":
		return ""
	}
	for _, r := range all {
		if r.Addr() != o.Target {
			continue
		}
		if r.State != repl.FeedOnline {
			return "FAILOVER target replica is not online."
		}
		return ""
	}
	return "FAILOVER target HOST and PORT is not a replica."
}

// Begin starts a FAILOVER. It pauses everything that appends to the replication stream, and starts a
// goroutine that waits for the target and swaps the roles. The engine lock is held.
func (c *Coordinator) Begin(o Options) {
	c.Log.Info("FAILOVER requested to " + o.describeTarget() + ".")
	ctx, abort := context.WithCancel(c.Tasks.Context())
	t := &takeover{Options: o, abort: abort}
	c.takeover = t
	c.phase.Store(int32(waitingForSync))
	c.PauseWrites()
	c.Roles.SetDraining(true)
	c.Tasks.Go(func() {
		defer abort()
		c.run(ctx, t)
	})
}

func (o Options) describeTarget() string {
	if o.Target == "" {
		return "any replica"
	}
	return o.Target
}

// run waits until the target replica has caught up, makes this node a replica of the target, and waits
// for the target to accept or refuse the master role.
func (c *Coordinator) run(ctx context.Context, t *takeover) {
	target, problem := c.awaitTarget(ctx, t)
	if problem != "" {
		c.end(t, problem)
		return
	}
	answers := make(chan bool, 1)
	c.followTarget(target, answers)
	select {
	case accepted := <-answers:
		if !accepted {
			problem = "Failover target rejected psync request"
		}
	case <-ctx.Done():
		problem = "Failover manually aborted"
	}
	c.end(t, problem)
}

// awaitTarget waits until the requested replica, or any replica if none was named, has acknowledged
// the whole replication stream, and returns its address. On abort, or on timeout without FORCE, it
// returns the reason instead.
func (c *Coordinator) awaitTarget(ctx context.Context, t *takeover) (addr, problem string) {
	began := time.Now()
	for {
		end := c.Stream.Published()
		for _, r := range c.Feeds.Replicas() {
			if addr := r.Addr(); r.State == repl.FeedOnline && r.Offset >= end && (t.Target == "" || addr == t.Target) {
				c.Log.Info("Failover target " + addr + " is synced, failing over.")
				return addr, ""
			}
		}
		switch late := t.Timeout > 0 && time.Since(began) >= t.Timeout; {
		case late && t.Force:
			c.Log.Info("FAILOVER to " + t.Target + " time out exceeded, failing over.")
			return t.Target, ""
		case late:
			return "", "Replica never caught up before timeout"
		}
		if engine.Sleep(ctx, time.Millisecond) != nil {
			return "", "Failover manually aborted"
		}
	}
}

// followTarget makes this node a replica of the target.
func (c *Coordinator) followTarget(addr string, answers chan bool) {
	c.Roles.Changing.Lock()
	defer c.Roles.Changing.Unlock()
	c.phase.Store(int32(failoverInProgress))
	c.Roles.BecomeReplica(addr, 0, func(accepted bool) {
		select {
		case answers <- accepted:
		default: // only the first answer is needed
		}
	})
	c.Feeds.DropAll("this node became a replica")
}

// end finishes a FAILOVER and resumes the paused writes, which are refused if this node is now a
// replica. A non-empty problem is the reason why the FAILOVER failed; this node then remains or again
// becomes the master.
func (c *Coordinator) end(t *takeover, problem string) {
	if problem != "" {
		c.Log.Info(fmt.Sprintf("FAILOVER to %s aborted: %s", t.describeTarget(), problem))
		if c.Phase() == failoverInProgress {
			c.Roles.ReplicaOfNoOne()
		}
	}
	c.Mu.Lock()
	defer c.Mu.Unlock()
	c.takeover = nil
	c.phase.Store(int32(noFailover))
	c.Roles.SetDraining(false)
	c.ResumeWrites()
}

// Wait waits until no failover is in progress.
func (c *Coordinator) Wait() {
	for c.Phase() != noFailover {
		if engine.Sleep(c.Tasks.Context(), time.Millisecond) != nil {
			return
		}
	}
}
