package datafiles

import (
	"slices"
	"time"

	"holdfast/backend/protocol"
)

// state is what files say about the data in them.
type state struct {
	id       string // replication ID; "": the position is unknown
	at       protocol.Position
	lineage  string    // the scan order, which data keeps through restarts and resyncs; "": unknown
	created  int64     // when the snapshot or the base was taken, Unix seconds; 0: unknown
	modified time.Time // of the last file
}

type snapshotState struct {
	state
	empty bool
}

// logState is the state at the end of the append-only files.
type logState struct {
	state
	formerIDs    []string
	baseModified time.Time
}

// supersedes reports whether the snapshot is provably later than the end of the log. promised is the
// highest epoch that the node knows of its group. The first rule that applies decides:
//
//  1. A log that was appended to or cut after the snapshot was written is not stale. An operator who
//     cuts off a FLUSHALL must not get it back from the snapshot.
//  2. A snapshot at the same or an earlier position is not later.
//  3. One that is further in the same stream, or in a later epoch of the node's group, is later.
//  4. Other data is no later state of this data: that of another lineage, that without a position where
//     the log belongs to a group, and the empty snapshot of a server that never loaded anything.
//  5. A snapshot that is further, and was taken after the log's base, is later. Only a full resync moves
//     the position back, and that writes a new base.
//  6. Otherwise the snapshot must have been taken after the last write to the log. The time of its file
//     alone proves nothing, since copying an old backup renews it.
func (s snapshotState) supersedes(log logState, promised uint64) bool {
	positioned := s.id != "" && log.id != ""
	switch {
	case !s.modified.Before(log.baseModified) && s.modified.Before(log.modified):
		return false
	case positioned && !log.at.Before(s.at):
		return false
	case positioned && (s.id == log.id || log.at.Epoch < s.at.Epoch && s.at.Epoch <= promised):
		return true
	case s.lineage != "" && log.lineage != "" && s.lineage != log.lineage, s.id == "" && (log.at.Epoch > 0 || s.empty):
		return false
	case positioned && log.created != 0 && s.created > log.created:
		return true
	}
	return s.created >= log.modified.Unix() && s.modified.After(log.modified)
}

// isRedundant reports whether the log has made the snapshot obsolete in the ordinary way: the snapshot is
// a state that the log passes through, or was there before the log's base.
func (s snapshotState) isRedundant(log logState) bool {
	if s.id != "" && (s.id == log.id || slices.Contains(log.formerIDs, s.id)) {
		return !log.at.Before(s.at)
	}
	return s.empty || !s.modified.After(log.baseModified) && (log.created == 0 || s.created <= log.created)
}
