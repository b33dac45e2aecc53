package backend

import (
	"time"

	"holdfast/backend/internal/engine"
	"holdfast/backend/internal/repl/dataclock"
	"holdfast/backend/internal/role"
	"holdfast/backend/protocol"
)

// reportedSkew is the smallest difference between the clocks of a replica and its master that is reported.
const reportedSkew = time.Second

// dataClock connects a dataclock.Clock to the node's role and its replication stream. The engine lock is held,
// except for notableSkew and report.
type dataClock struct {
	*engine.State
	dataclock.Clock
	read dataclock.Instant // the node's own time at the last tick
}

// tick sets the time for the commands that follow.
func (c *dataClock) tick(own time.Time) {
	if c.read = dataclock.At(own); c.Role.Kind == role.Master {
		c.Lead()
	} else {
		c.Announced(c.read) // after a promotion, the replicas get the time in their handshakes
	}
	c.DataNow = c.read.Wall - c.Skew(c.read)
}

// reading returns the time for the handshake of a replica. A sealed node gives its own, because it may be promoted
// before that replica's PSYNC. The replica would otherwise keep the former master's time.
func (c *dataClock) reading() dataclock.Reading {
	now := dataclock.At(time.Now())
	if c.Role.Kind != role.Replica {
		return dataclock.Reading{Source: c.RunID, Instant: now}
	}
	return c.Relayed(now)
}

// masterTime returns the master's time in Unix milliseconds. Unlike DataNow, it reads the clock.
func (c *dataClock) masterTime() int64 {
	if c.Role.Kind == role.Master {
		return time.Now().UnixMilli()
	}
	return c.followedTime()
}

// followedTime is like masterTime, but may ignore a promotion until the next tick. It needs no lock.
func (c *dataClock) followedTime() int64 {
	now := dataclock.At(time.Now())
	return now.Wall - c.Skew(now)
}

// announceStep tells the replicas if the master's clock has been set. It runs before any write, because a
// replica that had the old time could take a new key for expired.
func (c *dataClock) announceStep() {
	if c.Unit.Leads && c.WasSet(c.read) {
		c.Unit.Record(c.announce)
	}
}

// heartbeat keeps the replicas from timing out, and tells them the time if they follow it.
func (c *dataClock) heartbeat() {
	if !c.announce() {
		c.Stream.Ping()
	}
	c.Unit.MarkDirty()
}

func (c *dataClock) announce() (written bool) {
	c.Announced(c.read)
	if written = c.Feeds.FollowClock(); written {
		c.Stream.AnnounceClock(dataclock.Reading{Source: c.RunID, Instant: c.read})
	}
	return written
}

// notableSkew returns how far the clock of a replica is ahead of its master's, or 0 if they differ by less than
// reportedSkew.
func (c *dataClock) notableSkew() time.Duration {
	if skew := time.Duration(c.Skew(dataclock.At(time.Now()))) * time.Millisecond; skew.Abs() >= reportedSkew {
		return skew
	}
	return 0
}

// report adds a notice if the clock of a replica differs from its master's.
func (c *dataClock) report(cs *protocol.Conditions) {
	skew, way := c.notableSkew(), "ahead of"
	if skew < 0 {
		way = "behind"
	}
	if skew != 0 {
		cs.Noticef("clock-skew", "the clock of this node is %v %s its master's. It uses the master's clock, but if it becomes the master, "+
			"every time to live changes by that much: synchronize the clocks of both machines", skew.Abs().Round(100*time.Millisecond), way)
	}
}
