package consensus

import (
	"slices"

	"github.com/hashicorp/raft"
)

// diskWait says how writeBehind.StoreLogs waits for the disk, and what it does if the write fails.
//
// A leader's StoreLogs must never fail for a membership change. The raft library adopts the new list even
// then, and no later entry would make it drop a list that is not in its log. It would count other majorities
// than the other members. So the entry stays in the log, where the next leader commits or replaces it.
type diskWait int

const (
	// noWait leaves the waiting to durableTransport.
	noWait diskWait = iota
	// writeOrDiscard waits for one attempt. If that fails, the entries are discarded and StoreLogs fails.
	writeOrDiscard
	// writeOrKeep waits for one attempt, and keeps the entries in any case. They cannot be committed without a
	// follower, and the gate sends nothing while the disk fails.
	writeOrKeep
	// writeOrRetry waits until an attempt succeeds, because raft would commit the entries at once.
	writeOrRetry
)

// diskWaitFor returns how this member waits when it stores the entries.
func (n *Node) diskWaitFor(entries []*raft.Log) diskWait {
	if !n.opened.Load() {
		return writeOrDiscard
	}
	if !n.IsLeader() {
		return noWait
	}
	alone := len(n.Members()) < 2
	change := slices.IndexFunc(entries, func(e *raft.Log) bool { return e.Type == raft.LogConfiguration })
	switch {
	case change < 0 && alone:
		return writeOrDiscard
	case change < 0:
		return noWait
	case alone || len(membersOf(raft.DecodeConfiguration(entries[change].Data), raft.Voter)) < 2:
		return writeOrRetry
	}
	return writeOrKeep
}
