package backup

import (
	"context"
	"time"

	"holdfast/backend/internal/archive"
	"holdfast/backend/internal/engine"
)

// firstSegmentTime is how long a shutdown waits for a term's first segment if the store has all writes.
const firstSegmentTime = time.Second

// Finish waits until the store has the confirmed writes of a node that has stopped executing commands, for at
// most limit.
func (u *Uploader) Finish(limit time.Duration) {
	if u.store == nil || u.Loading.Load() {
		return
	}
	var t *term
	u.locked(func() { u.beginIfDue(); t = u.term })
	if t != nil {
		ctx, cancel := context.WithTimeout(u.Tasks.Context(), limit)
		defer cancel()
		t.finish(ctx)
	}
}

// finish waits for the last uploads of a stopping node.
func (t *term) finish(ctx context.Context) {
	var writes, segment bool
	for began := time.Now(); t.ctx.Err() == nil; {
		t.locked(func() {
			t.finishing = true
			t.wakeSnapshots.Send()
			writes, segment = t.outstanding()
		})
		if !writes && (!segment || time.Since(began) > firstSegmentTime) {
			return
		}
		if engine.Sleep(ctx, confirmPoll) != nil {
			break
		}
	}
	if writes && ctx.Err() != nil {
		t.Log.Warn("Shutting down before the backup's store has accepted the last writes", "url", t.stats.URL)
	}
}

// outstanding reports whether the store lacks confirmed writes, and whether it lacks a segment of this term. Without
// that segment, a node that restarts from a snapshot cannot tell how its history relates to the backup's.
func (t *term) outstanding() (writes, segment bool) {
	if t.streamReplaced() || t.branch.State == archive.Dismissed {
		return false, false
	}
	stored := t.stored()
	if stored == 0 && !t.canBeginChain() {
		return false, false
	}
	writes = min(t.Stream.Stamps().WriteEnd(), t.confirmed()) > stored
	return writes, stored > 0 && (!t.attached || t.chain != nil && !t.chain.hasSegment())
}

// canBeginChain reports whether a snapshot that begins the chain can be uploaded without further acknowledgements.
func (t *term) canBeginChain() bool {
	limit := t.confirmed()
	if t.chain != nil {
		return limit >= t.chain.end
	}
	return limit >= t.Stream.Offset() && limit >= t.Stream.Stamps().Earliest()
}
