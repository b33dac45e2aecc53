package election

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"holdfast/backend/protocol"
	"holdfast/election/internal/consensus"
	"holdfast/election/internal/failover"
	"holdfast/election/internal/group"
)

// shortcuts holds the state of two optimizations that speed up a failover while raft commits are slow. With them, a
// failover needs only three commits in sequence: one starts a new epoch, one names the new master, and one names the
// replicas that must acknowledge its writes. Each extra commit would add two fsyncs to the outage. Neither optimization
// affects data safety:
//
//  1. A sentinel's verdict on whether the master is down counts as soon as it is proposed to raft, so
//     that it is committed together with the new epoch.
//  2. Node status updates (group.See) are delayed briefly, in case a failover is about to begin.
type shortcuts struct {
	verdicts  map[string]group.Verdict // up/down verdicts on the master that are proposed but not committed, by sentinel ID
	newsSince time.Time                // when a node status update was first delayed, or zero
}

// newsDelay is how long the leader delays the raft commit of a node status update, so that a slow
// commit does not hold up a failover that is about to begin. It is long enough for all sentinels to
// detect the same master failure. On slow links their reports and the recheck take up to four more round trips.
const newsDelay = 2 * tick

// proposeVerdicts records the sentinels' up/down verdicts in c, so that they count before raft has
// committed them. The caller must call settled when the proposal has succeeded or failed.
func (s *shortcuts) proposeVerdicts(c *group.Judge) (settled func(error)) {
	if s.verdicts == nil {
		s.verdicts = map[string]group.Verdict{}
	}
	for id, down := range c.Down {
		s.verdicts[id] = group.Verdict{RunID: c.RunID, Down: down}
	}
	return func(error) {
		for id := range c.Down {
			delete(s.verdicts, id)
		}
	}
}

// withVerdicts returns the group state g with the sentinels' latest opinions on whether the master is
// down, including those that raft has not committed yet.
func (s *shortcuts) withVerdicts(g *group.Group) *group.Group {
	if len(s.verdicts) == 0 {
		return g
	}
	next := *g
	next.Verdicts = map[string]group.Verdict{}
	maps.Copy(next.Verdicts, g.Verdicts)
	maps.Copy(next.Verdicts, s.verdicts)
	return &next
}

// delayNews removes a node status update from the plan until it has been pending for newsDelay.
func (s *shortcuts) delayNews(p *failover.Plan, a *failover.Answers, now time.Time) {
	at := slices.IndexFunc(p.Actions, func(action failover.Action) bool {
		commit, _ := action.(failover.Commit)
		_, isNews := commit.Command.(*group.See)
		return isNews
	})
	if s.newsSince.IsZero() {
		s.newsSince = now
	}
	if at < 0 || now.Sub(s.newsSince) >= newsDelay+4*a.RoundTrip {
		s.newsSince = time.Time{}
		return
	}
	p.Actions, a.Committing = slices.Delete(p.Actions, at, at+1), false
}

// A write to raft.db that takes at least slowWrite is reported as slow until slowWriteMemory has
// passed. The report must expire, because a sentinel without a leader writes nothing, and would never learn that
// its disk has recovered.
const (
	slowWrite       = 180 * time.Millisecond
	slowWriteMemory = 5 * time.Minute
)

// reportDisk adds a notice to cs if the disk that holds this sentinel's raft log is failing or slow.
// It is only a notice, not a problem, because the other sentinels can continue without this one.
func reportDisk(cs *protocol.Conditions, d consensus.DiskState) {
	if time.Since(d.Ended) > slowWriteMemory {
		d.Took = 0
	}
	switch took := max(d.Took, d.Running); {
	case d.Err != nil:
		cs.Noticef(protocol.KindRaftDiskFailed, "cannot write raft.db (%v), and neither votes nor leads: free space or repair the disk", d.Err)
	case took >= slowWrite:
		cs.Noticef("raft-disk-slow", "the disk is slow: the last write to raft.db took %v, and a failover needs up to five in a row: move dir to a disk with a faster fsync",
			took.Round(10*time.Millisecond))
	}
}

// failoverSpace is the free space that the commits of a failover may need.
const failoverSpace = 256 << 10

// reportSpace adds a notice to cs if the disk of dir is full. Writes to raft.db reuse its free pages, so they
// may succeed until the middle of the next failover.
func reportSpace(cs *protocol.Conditions, dir string) {
	if isFull(dir) {
		cs.Noticef(protocol.KindRaftDiskFull, "the disk of raft.db is full, so a failover cannot count on this sentinel: free some space")
	}
}

func isFull(dir string) bool {
	var fs unix.Statfs_t
	return unix.Statfs(cmp.Or(dir, "."), &fs) == nil && fs.Blocks > 0 && fs.Bavail*uint64(fs.Bsize) < failoverSpace
}
