package repl

import (
	"slices"
	"strings"
)

// Kinship says how a replica's data relates to the data of the master that is about to replace it.
type Kinship int

// The degrees of kinship.
const (
	Continued Kinship = iota // nothing shows that the master lacks any of the replica's writes
	Diverged                 // both have a common past, but the master lacks the replica's last writes
	Unrelated                // the data has another origin, so positions and epochs cannot be compared
)

// Origin describes where a replica's data comes from.
type Origin struct {
	History *History
	Offset  uint64
	Lineage string // see protocol.DataSet
	Managed bool   // the replica belongs to a group
}

// UnrelatedTo reports whether the data of the Holdfast master m has another origin. Epoch numbers do not
// tell, because every group counts from 1. The first rule that applies decides:
//
//  1. Data that shares a replication ID is related, unless it has branched off.
//  2. Data of different lineages is unrelated.
//  3. If the master is too old to report its lineage, data from outside any group is unrelated.
//  4. An epoch of a group has one replication ID, so data of the master's own epoch is unrelated. It
//     comes from a copy of the group.
func (o Origin) UnrelatedTo(m Master) bool {
	epoch := o.History.DataEpoch()
	switch {
	case m.History == nil || m.History.names(o.History.ID):
		return false
	case m.History.names(o.History.ID2):
		return o.branchedOff(m.History)
	case m.Lineage != "" && m.Lineage != o.Lineage, m.Lineage == "" && epoch == 0:
		return true
	}
	return o.Managed && epoch > 0 && epoch == m.History.DataEpoch()
}

// branchedOff reports whether a member's data, whose replication ID the master does not know, was written
// to within one of the master's epochs: it is a backup that was changed on a server outside the group.
// Such a server keeps the epoch, so offsets would suggest that the master has those writes.
func (o Origin) branchedOff(theirs *History) bool {
	epoch := o.History.DataEpoch()
	return o.Managed && epoch > 0 && o.Offset > o.History.Second &&
		slices.ContainsFunc(theirs.Epochs, func(m EpochMark) bool { return m.Epoch == epoch })
}

// Kinship compares the replica's data with the snapshot of a full resync. For Diverged, from is the
// offset after which the master lacks the replica's stream, or 0 if that is unknown.
func (o Origin) Kinship(s Sync) (k Kinship, from uint64) {
	own, theirs := o.History, s.Master.History
	switch {
	case theirs == nil && strings.EqualFold(own.ID, s.ID) && o.Offset <= s.Offset:
		return Continued, 0
	case theirs == nil, o.UnrelatedTo(s.Master): // a Redis master reveals nothing but its current ID
		return Unrelated, 0
	}
	at, known := own.Fork(o.Offset, theirs)
	switch epoch := own.DataEpoch(); {
	case known && at < o.Offset:
		return Diverged, at
	case known:
	case epoch > theirs.Epochs[0].Epoch: // the master remembers earlier epochs, and did not go through this one
		return Diverged, 0
	case epoch == 0 && (o.Managed || o.Offset > s.Offset):
		return Diverged, 0
	}
	return Continued, 0
}

// names reports whether id is the current or the previous replication ID.
func (h *History) names(id string) bool {
	return id != "" && (strings.EqualFold(id, h.ID) || strings.EqualFold(id, h.ID2))
}

// HasTail reports whether the backlog still has the whole stream after the given offset. Nothing may be
// appended during the call.
func (s *Stream) HasTail(from uint64) bool {
	tail := s.Tail(from)
	if tail == nil {
		return false
	}
	defer tail.Close()
	return tail.From <= from
}

// ConfirmedAfter reports whether a client may have been told of a write after the given offset. It is
// false for the stream of a master that never began to serve.
func (t *CommitInfo) ConfirmedAfter(offset uint64) bool { return !t.barrier && t.Readable(0) > offset }
