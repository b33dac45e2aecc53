package api

import (
	"strings"

	"holdfast/backend/protocol"
	"holdfast/backend/resp"
)

// The failures of SENTINEL SIMULATE-FAILURE, as bits (sentinel.c,
// SENTINEL_SIMFAILURE_*).
const (
	CrashAfterElection  = 1 << iota // crash after this sentinel has committed the start of a failover to the raft log
	CrashAfterPromotion             // after the new master starts serving
)

// leadIfSimulating asks for the lead if this sentinel is to crash in a failover. In Redis, the sentinel
// that gets SENTINEL FAILOVER performs it, so that is where users set the simulation. A leader of an
// earlier release is not asked, and performs the failover itself.
func (c *conn) leadIfSimulating() {
	if c.server.Local.Snapshot().SimulatedFailures != 0 {
		at := len(c.out)
		c.forwardIfKnown(protocol.CapTransfer, "TRANSFER", c.server.ID)
		c.out = c.out[:at]
	}
}

// simulateFailure handles SENTINEL SIMULATE-FAILURE. Each call replaces the previous flags.
func simulateFailure(c *conn, args [][]byte) {
	s := c.server
	var flags uint32
	defer func() { s.Local.SimulateFailure(flags) }()
	for _, a := range args {
		switch strings.ToLower(string(a)) {
		case "crash-after-election":
			flags |= CrashAfterElection
			s.Log.Warn("Failure simulation: this Sentinel will crash after being successfully elected as failover leader")
		case "crash-after-promotion":
			flags |= CrashAfterPromotion
			s.Log.Warn("Failure simulation: this Sentinel will crash after promoting the selected replica to master")
		case "help":
			c.out = resp.AppendArray(c.out, 2)
			c.out = resp.AppendBulkString(c.out, "crash-after-election")
			c.out = resp.AppendBulkString(c.out, "crash-after-promotion")
			return
		default:
			c.fail("ERR Unknown failure simulation specified")
			return
		}
	}
	c.ok()
}
