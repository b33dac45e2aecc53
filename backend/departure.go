package backend

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"holdfast/backend/internal/engine"
	"holdfast/backend/internal/group/rolechange"
	"holdfast/backend/internal/repl"
	"holdfast/backend/internal/role"
)

// Limits on how long a node that shuts down waits for the sentinels.
const (
	leaderSilence   = 1500 * time.Millisecond // without a probe for this long, no sentinel leads; the leader probes at least twice a second
	switchoverStart = time.Second             // time for the leader to begin a switchover once it knows of the shutdown
	departureLimit  = 3 * time.Second         // total time
	holdersChange   = 2 * time.Second         // time for the leader to learn of a holder's shutdown and to replace it
)

// departure delays a master's shutdown until the sentinels have replaced it. The master reports the
// shutdown in its replies to probes and keeps serving, and the leading sentinel responds with a planned
// switchover. The wait ends early when no switchover can come, so that a whole group stops quickly.
type departure struct {
	sentinels atomic.Int32              // open connections from sentinels that understand the report
	probed    atomic.Pointer[time.Time] // when such a sentinel last probed the node; nil if none has
	reported  atomic.Pointer[time.Time] // when a probe first learned of the shutdown; nil if none has
}

// noteProbe records a probe from a sentinel that understands the report of a shutdown.
func (d *departure) noteProbe(stopping bool) {
	now := time.Now()
	d.probed.Store(&now)
	if stopping {
		d.reported.CompareAndSwap(nil, &now)
	}
}

// await waits until another node serves as the master, for at most limit. It returns at once on a node
// that is not the master of a group.
func (d *departure) await(ctx context.Context, m *rolechange.Manager, limit time.Duration) {
	m.Mu.Lock() // this waits for a running script, during which the node would refuse a switchover
	leads := m.Role.Managed && m.Role.Kind == role.Master
	m.Mu.Unlock()
	if !leads || limit == 0 || !d.hasLeader() {
		return
	}
	m.Log.Info("Asking the sentinels for a switchover before shutting down")
	d.reported.Store(nil)
	ctx, cancel := context.WithTimeout(ctx, min(limit, departureLimit))
	defer cancel()
	for m.SharedRole.Load().Kind == role.Master || m.Demotion.Pending() {
		if errors.Is(context.Cause(ctx), errAborted) {
			return
		}
		if obstacle := d.obstacle(ctx, m); obstacle != "" {
			m.Log.Warn("Shutting down without a switchover: " + obstacle)
			return
		}
		_ = engine.Sleep(ctx, 2*time.Millisecond)
	}
	m.Log.Info("Another node has taken over as master", "master", m.SharedRole.Load().Master)
}

// awaitRelease delays a holder's shutdown until writes no longer depend on it, for at most limit. If this is the last
// replica outside the master's zone, a leader that has not seen it shut down holds the writes in case it returns. That
// may be the next leader, because the sentinel on this machine stops right after the node.
func (d *departure) awaitRelease(ctx context.Context, node *engine.State, limit time.Duration) {
	ctx, cancel := context.WithTimeout(ctx, min(limit, holdersChange))
	defer cancel()
	needed := func() bool {
		node.Mu.Lock()
		defer node.Mu.Unlock()
		return node.Role.Kind == role.Replica && node.Stream.CommitInfo().InAnyQuorum()
	}
	for d.hasLeader() && needed() && engine.Sleep(ctx, 2*time.Millisecond) == nil {
	}
}

// obstacle returns the reason to stop waiting for a switchover, or "" if one may still complete.
func (d *departure) obstacle(ctx context.Context, m *rolechange.Manager) string {
	st, reported := m.SharedRole.Load(), d.reported.Load()
	online := func(r repl.ReplicaInfo) bool { return r.State == repl.FeedOnline }
	switch {
	case ctx.Err() != nil:
		return "it did not complete in time"
	case !d.hasLeader():
		return "the sentinels have no leader that reaches this node"
	case reported == nil: // even without a replica, the leader must learn that this is not a crash
	case !st.Serving: // a switchover is in progress
	case !slices.ContainsFunc(m.Feeds.Replicas(), online):
		return "no replica is connected"
	case time.Since(*reported) > switchoverStart:
		return "the sentinels have found no replica that can take over"
	}
	return ""
}

// hasLeader reports whether a sentinel is likely to probe the node soon.
func (d *departure) hasLeader() bool {
	probed := d.probed.Load()
	return d.sentinels.Load() > 0 && probed != nil && time.Since(*probed) < leaderSilence
}
