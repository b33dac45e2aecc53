package election

import (
	"maps"
	"slices"
	"time"

	"holdfast/backend/protocol"
	"holdfast/election/internal/consensus"
	"holdfast/election/internal/failover"
	"holdfast/election/internal/group"
)

// shortcuts leave a failover three commits in a row while commits are slow: the epoch, the choice and
// the new master's holders. Each further commit would add two fsyncs to the pause. Neither of them
// touches a safety rule:
//
//  1. A verdict counts as soon as it is proposed, so that it is committed together with the new epoch.
//  2. News about nodes waits for a moment, in case a failover is about to begin.
type shortcuts struct {
	verdicts  map[string]group.Verdict // proposed and not committed yet, by sentinel
	newsSince time.Time                // since when news about nodes waits; zero if none does
}

// newsDelay covers the time in which all sentinels find the same master down.
const newsDelay = 2 * tick

// proposeVerdicts makes verdicts count until settled is called.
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

// withVerdicts returns g as it will be when the proposed verdicts are committed.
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

// delayNews takes a commit of news about nodes out of a plan, until it has been planned for newsDelay.
func (s *shortcuts) delayNews(p *failover.Plan, a *failover.Answers, now time.Time) {
	at := slices.IndexFunc(p.Actions, func(action failover.Action) bool {
		commit, _ := action.(failover.Commit)
		_, isNews := commit.Command.(*group.See)
		return isNews
	})
	if s.newsSince.IsZero() {
		s.newsSince = now
	}
	if at < 0 || now.Sub(s.newsSince) >= newsDelay {
		s.newsSince = time.Time{}
		return
	}
	p.Actions, a.Committing = slices.Delete(p.Actions, at, at+1), false
}

// A write to raft.db that takes slowWrite is reported for slowWriteMemory. An idle sentinel writes
// nothing, so it does not learn that its disk has recovered.
const (
	slowWrite       = 180 * time.Millisecond
	slowWriteMemory = 5 * time.Minute
)

// reportDisk names a disk that fails or is slow. The other sentinels can do without it.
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
