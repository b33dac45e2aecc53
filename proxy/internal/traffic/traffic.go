// Package traffic defines the figures that the event loops keep about their clients and requests.
package traffic

import (
	"time"

	"holdfast/proxy/internal/cluster"
)

// Load is what the event loops hold at one moment. Reading it does not involve them.
type Load struct {
	Clients                 int64
	HeldRequests, HeldBytes int64         // that wait for a master
	IdleFor                 time.Duration // since a client last sent a request, to within a second
}

// Counts holds the counters of one event loop, or their sum over all loops.
type Counts struct {
	Connections    uint64
	Local          uint64 // requests answered by the proxy
	ToMaster       uint64
	ToReplica      uint64
	ReadsOfMaster  uint64 // reads that a replica could have served but that went to the master; included in ToMaster
	CrossZoneReads uint64 // those of ToReplica and ReadsOfMaster that went to another zone
	Unknown        uint64 // -UNKNOWN replies
	Resolved       uint64 // requests in flight on a broken connection whose replies were then fetched from the next master
	Unavailable    uint64 // -UNAVAILABLE replies
	NotApplied     uint64 // -NOTAPPLIED replies
	NoAcks         uint64 // writes that replicas did not acknowledge in time
	Unconfirmed    uint64 // reads resent because they saw writes that replicas did not acknowledge in time
	ProtocolErrors uint64
	Refusals       uint64 // number of times a node refused requests, so that they had to be resent
	Links          int    // open connections to nodes

	Rounds       uint64 // queries for the master's position on behalf of fresh reads
	FailedRounds uint64 // those whose reads went to the master for lack of an answer; included in Rounds
	Reaches      uint64 // number of times a replica was told to reach such a position

	Redirects [cluster.Ask + 1]uint64 // by cluster.RedirectKind
	Shards    map[int]Shard           // by shard index
}

// Shard holds the counters of one shard.
type Shard struct {
	Requests uint64
	Held     int64
}

// Add adds another loop's counters to c.
func (c *Counts) Add(other Counts) {
	c.Connections += other.Connections
	c.Local += other.Local
	c.ToMaster += other.ToMaster
	c.ToReplica += other.ToReplica
	c.ReadsOfMaster += other.ReadsOfMaster
	c.CrossZoneReads += other.CrossZoneReads
	c.Unknown += other.Unknown
	c.Resolved += other.Resolved
	c.Unavailable += other.Unavailable
	c.NotApplied += other.NotApplied
	c.NoAcks += other.NoAcks
	c.Unconfirmed += other.Unconfirmed
	c.ProtocolErrors += other.ProtocolErrors
	c.Refusals += other.Refusals
	c.Links += other.Links
	c.Rounds += other.Rounds
	c.FailedRounds += other.FailedRounds
	c.Reaches += other.Reaches
	for kind, n := range other.Redirects {
		c.Redirects[kind] += n
	}
	if c.Shards == nil {
		c.Shards = map[int]Shard{}
	}
	for i, s := range other.Shards {
		c.Shards[i] = Shard{c.Shards[i].Requests + s.Requests, c.Shards[i].Held + s.Held}
	}
}
