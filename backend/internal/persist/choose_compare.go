package persist

import (
	"slices"
	"time"

	"holdfast/backend/protocol"
)

// fileState describes the data in a snapshot or in the append-only files.
type fileState struct {
	id       string // replication ID; "" if the files record no replication position
	at       protocol.Position
	lineage  string    // identifies the data set: the secret that determines its SCAN order, which survives restarts and resyncs; "" if unknown
	created  int64     // when the snapshot or the AOF's base file was created, in Unix seconds; 0 if unknown
	modified time.Time // modification time of the last file
}

type snapshotState struct {
	fileState
	empty bool
}

// logState describes the data that loading all the append-only files would produce.
type logState struct {
	fileState
	formerIDs    []string
	baseModified time.Time
}

// supersedes reports whether the snapshot is provably newer than the end of the append-only files (AOF). A position is
// an epoch and a replication offset. The last parameter is the highest epoch that the node has accepted from its
// sentinels. The first rule that applies decides:
//
//  1. The snapshot is not newer if the AOF was appended to or truncated after the snapshot was written.
//     An operator who removes a FLUSHALL from the AOF must not get its effect back from the snapshot.
//  2. A snapshot at the AOF's position, or at an earlier one, is not newer.
//  3. A snapshot is newer if it has a later position under the same replication ID, or is from a later
//     epoch of the node's group.
//  4. A snapshot of unrelated data is not newer. It is unrelated if it has a different data set
//     identifier (state.lineage), has no position although the AOF belongs to a group, or is the empty
//     snapshot of a server that never loaded anything.
//  5. A snapshot is newer if it has a later position and was taken after the AOF's base file. Only a
//     full resync moves the position back, and that writes a new base file.
//  6. Otherwise the snapshot is newer only if it was taken after the last write to the AOF. The file's
//     modification time alone proves nothing, since copying an old backup updates it.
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

// wasBrought reports whether the snapshot has other data than the append-only files, and arrived after
// their base file was written. Its own times do not show that, because mv and cp -p preserve them.
func (s snapshotState) wasBrought(log logState, arrived time.Time) bool {
	related := s.id != "" && (s.id == log.id || slices.Contains(log.formerIDs, s.id)) || s.lineage != "" && s.lineage == log.lineage
	return !s.empty && !related && arrived.After(log.baseModified)
}

// isRedundant reports whether the append-only files make the snapshot obsolete: they continue the
// snapshot's replication history at least as far, or the snapshot is empty or older than their base
// file.
func (s snapshotState) isRedundant(log logState) bool {
	if s.id != "" && (s.id == log.id || slices.Contains(log.formerIDs, s.id)) {
		return !log.at.Before(s.at)
	}
	return s.empty || !s.modified.After(log.baseModified) && (log.created == 0 || s.created <= log.created)
}
