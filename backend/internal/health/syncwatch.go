package health

import "time"

// syncPatience exceeds the time between the attempts of a port check, so that every check sees any progress.
const syncPatience = 300 * time.Millisecond

// SyncWatch notices that replies wait for an fsync that hangs. The engine then runs, and yet the master serves nobody,
// so it leaves port checks unanswered. The zero value is ready for use.
type SyncWatch struct {
	synced uint64
	since  time.Time // when writes were first seen to wait at that offset
}

// Hangs reports whether the synced offset is behind the stream's end, and has not risen for some time.
func (w *SyncWatch) Hangs(synced, end uint64, now time.Time) bool {
	if synced >= end {
		return false
	}
	if synced != w.synced || w.since.IsZero() {
		*w = SyncWatch{synced, now}
	}
	return now.Sub(w.since) >= syncPatience
}
