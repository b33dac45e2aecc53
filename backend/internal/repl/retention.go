package repl

import "holdfast/backend/protocol"

// retention decides how much of the stream a Backlog keeps beyond its configured size, so that the
// other nodes (members) of its group can avoid a full resync:
//
//  1. The backlog keeps the stream from each member's offset on, as the sentinels last reported it. It
//     also keeps everything written since that report, which the next report may ask for.
//  2. It also keeps repl-backlog-size bytes before those offsets, because after a crash a member's
//     files may end a little before the offset that it reported.
//  3. It keeps nothing for a member that lags by more than retention.bound bytes, or whose offset is no
//     longer in the backlog. That member needs a full resync anyway.
//  4. A reported offset below retention.floor is raised to that value, because the master has announced
//     that all members have passed it (see announceAcked).
//  5. It keeps what the backup has not stored yet, within the same bound. A master that makes no backup
//     cannot say so. The backlog therefore stops once a term has grown by backupGrace without a record.
//  6. It keeps what the group's standby lacks, within the same bound.
//
// The mutex of the Backlog guards all fields of retention.
type retention struct {
	bound    uint64                 // the backlog keeps data for a node that lags by at most this many bytes; 0 disables retention
	members  map[string]memberPlace // offset that each node of the group needs, by address; nil before the sentinels' first report
	reported uint64                 // end offset of the stream at the sentinels' last report
	floor    uint64

	backup      uint64 // the backup needs the stream from this offset on; 0 if it needs none
	backupUntil uint64 // backup is ignored once the stream has passed this offset

	standby uint64 // the standby needs the stream from this offset on; 0 if it needs none
}

// forStandby returns the lowest offset that the standby needs, or end.
func (r *retention) forStandby(end uint64) uint64 {
	if r.standby == 0 || r.standby+r.bound < end {
		return end
	}
	return r.standby
}

// KeepForStandby sets the offset from which the standby needs the stream, or 0, and releases what precedes it.
func (b *Backlog) KeepForStandby(from uint64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.retention.standby = from
	b.trim(b.End())
	b.measure()
}

// backupGrace is far more than a master that backs up appends before its first hf:backup record.
const backupGrace = 256 << 10

// forBackup returns the lowest offset that the backup needs, or end.
func (r *retention) forBackup(end uint64) uint64 {
	if r.backup == 0 || end > r.backupUntil || r.backup+r.bound < end {
		return end
	}
	return r.backup
}

// keepForBackup sets the offset from which the backup needs the stream, and releases what precedes it.
func (b *Backlog) keepForBackup(from uint64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.retention.backup, b.retention.backupUntil = from, Everything
	b.trim(b.End())
	b.measure()
}

// limitBackup ends the retention for the backup soon after the given offset, unless a record renews it.
func (b *Backlog) limitBackup(at uint64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.retention.backupUntil = min(b.retention.backupUntil, at+backupGrace)
}

// Capacity returns how many bytes the backlog can keep at present. Any goroutine may call it.
func (b *Backlog) Capacity() uint64 {
	b.mu.Lock()
	defer b.mu.Unlock()
	return max(b.size, b.retention.bound)
}

// memberPlace holds the offset from which another node of the group would resume replication.
type memberPlace struct {
	from      uint64
	resyncing bool
}

// update applies the sentinels' report of the offset that each node of the group needs. first and end
// are the offsets that the backlog spans.
func (r *retention) update(needs []protocol.Need, first, end uint64) {
	members := make(map[string]memberPlace, len(needs))
	for _, need := range needs {
		place, known := r.members[need.Member]
		switch resyncing := need.Offset == protocol.NeedResync; {
		case need.Offset >= 0:
			place = memberPlace{from: uint64(need.Offset)}
		case !known, resyncing && !place.resyncing:
			place = memberPlace{from: first, resyncing: resyncing}
		}
		members[need.Member] = place
	}
	r.members, r.reported = members, end
}

// oldest returns the lowest offset in the range [first, end] that a node of the group may still need.
// If nothing is needed, it returns the end of the range.
func (r *retention) oldest(first, end uint64) uint64 {
	oldest, reach := end, max(first, end-min(end, r.bound))
	for _, place := range r.members {
		if from := max(place.from, r.floor); from >= reach {
			oldest = min(oldest, from)
		}
	}
	if from := max(r.reported, r.floor); len(r.members) > 0 && from >= reach {
		oldest = min(oldest, from)
	}
	return oldest
}

// Retain tells the backlog from which offset each node of the group would resume replication. The
// backlog keeps the data that those nodes need, and releases the rest. Any goroutine may call Retain.
func (b *Backlog) Retain(needs []protocol.Need) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.retention.update(needs, b.first.start, b.End())
	b.trim(b.End())
	b.measure()
}

// BoundRetention sets how many bytes the backlog may keep for lagging nodes of the group, and frees
// the chunks that are no longer needed. It reports whether any memory was freed. Any goroutine may
// call it.
func (b *Backlog) BoundRetention(bound uint64) (released bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	before := b.Memory()
	b.retention.bound = bound
	b.trim(b.End())
	if len(b.spares.chunks) > fewSpares && uint64(before) > bound {
		b.spares = spares{}
	}
	b.measure()
	return b.Memory() < before
}
