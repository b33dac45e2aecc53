package repl

import (
	"time"

	"holdfast/backend/protocol"
)

// spareFor is how long after a report the chunks that it released are kept for the writer.
const spareFor = time.Second

// retention is what a Backlog keeps beyond its size for the members of a group:
//
//  1. It keeps the stream from the position of each member on, as the sentinels last reported it,
//     and everything since that report, which the next one may ask for.
//  2. It keeps the backlog's size before those positions too. After a crash, a member's files may
//     end a little before what it reported.
//  3. It keeps nothing for a member that is more than bound behind, or whose position has left the
//     window. That member needs a full resync anyway.
//
// The Backlog's mutex guards it.
type retention struct {
	bound      uint64                 // bytes; 0: nothing is retained
	members    map[string]memberPlace // by address; nil: there was no report yet
	reported   uint64                 // end of the stream at the last report
	reportedAt time.Time
}

// memberPlace is the position from which a member will ask for the stream.
type memberPlace struct {
	from      uint64
	resyncing bool
}

// update takes a report. first and end are the window.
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

// oldest returns the first position of the window that is still needed; end if none is.
func (r *retention) oldest(first, end uint64) uint64 {
	oldest, reach := end, max(first, end-min(end, r.bound))
	for _, place := range r.members {
		if place.from >= reach {
			oldest = min(oldest, place.from)
		}
	}
	if len(r.members) > 0 && r.reported >= reach {
		oldest = min(oldest, r.reported)
	}
	return oldest
}

// Retain makes the backlog keep what the members of its group need, and releases the rest. Any
// goroutine may call it.
func (b *Backlog) Retain(needs []protocol.Need) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.retention.update(needs, b.first.start, b.End())
	b.retention.reportedAt = time.Now()
	// A report releases many chunks at once. The writer uses them again until the next one, so
	// that the stream makes no garbage.
	b.trimKeeping(b.End(), maxSpareBytes/b.chunk)
	b.measure()
}

// BoundRetention sets how many bytes the backlog may keep for members that are behind, and releases
// what it does not need now. It reports whether there was any. Any goroutine may call it.
func (b *Backlog) BoundRetention(bound uint64) (released bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	before := b.Memory()
	b.retention.bound = bound
	b.trim(b.End())
	if len(b.spare) > spareChunks && (uint64(before) > bound || time.Since(b.retention.reportedAt) > spareFor) {
		b.spare = nil
	}
	b.measure()
	return b.Memory() < before
}
