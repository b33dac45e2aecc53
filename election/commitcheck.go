package election

import (
	"context"
	"time"

	"holdfast/backend/protocol"
)

// commitCheck deals with a leader that keeps its followers but commits nothing, whatever the cause. The rules:
//
//  1. After each successful test write to its disk, an idle leader commits an empty entry. The test comes first,
//     because a leader whose raft.db fails steps down, even if nobody can take over.
//  2. After giveWayAfter without a commit, the leader appoints a successor, if enough others are ready.
//  3. After stallReportedAfter, it reports a problem.
type commitCheck struct {
	proving, yielding bool // the goroutine of rule 1 or 2 runs
	yieldedAt         time.Time
}

const (
	giveWayAfter       = 3 * time.Second
	giveWayRetry       = time.Second
	stallReportedAfter = 5 * time.Second // two commits on disks that take a second for an fsync
)

// prove applies rule 1.
func (c *commitCheck) prove(l *loop) {
	if c.proving || !l.leads() {
		return
	}
	c.proving = true
	l.start(func(ctx context.Context) {
		ctx, cancel := context.WithTimeout(ctx, proposeWait)
		defer cancel()
		l.s.raft.ProveCommit(ctx)
		l.enqueue(func() { c.proving = false })
	})
}

// update applies rule 2 in each turn of the loop.
func (c *commitCheck) update(l *loop, now time.Time) {
	if c.yielding || now.Sub(c.yieldedAt) < giveWayRetry || l.s.raft.Stalled() < giveWayAfter {
		return
	}
	c.yielding = true
	l.start(func(ctx context.Context) {
		if successor, err := l.s.raft.GiveWay(ctx); err == nil {
			l.log.Warn("This sentinel could not commit to the raft log, and has transferred the leadership to sentinel " + successor)
		}
		l.enqueue(func() { c.yielding, c.yieldedAt = false, time.Now() })
	})
}

// reportStall applies rule 3.
func reportStall(cs *protocol.Conditions, stalled time.Duration) {
	if stalled >= stallReportedAfter {
		cs.Problemf(protocol.KindLeaderStalled, "leads, but cannot commit to the raft log, and no other can lead, so nothing that fails is replaced: "+
			"check the sentinels' disks, and the network between their raft ports")
	}
}
