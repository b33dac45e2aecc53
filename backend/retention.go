package backend

import "holdfast/backend/internal/repl"

// In a group the backlog grows for members that are behind (repl.Backlog.Retain). It may take only
// memory that nothing else needs: a full resync of a member is better than a refused write or an
// evicted key.

// boundRetention lets the backlog grow to most bytes (repl-backlog-max-size), but not beyond a quarter
// of the process's memory, nor much beyond the room that is left.
func (h *headroom) boundRetention(log *repl.Backlog, most int64) {
	if !h.guard.Fits(0) {
		h.releaseRetention(log)
		return
	}
	// Room counts garbage as used, so the backlog may always grow a little until the next measurement.
	limits := h.guard.Limits()
	fits := log.Memory() + max(h.guard.Room(), 0) + limits.Everyday()/4
	log.BoundRetention(uint64(min(most, limits.Budget/4, fits)))
	if h.backlog-log.Memory() > largeReply {
		h.guard.Dropped()
	}
	h.backlog = log.Memory()
}

// yieldRetention releases what the backlog retains if that makes room for a request of so many bytes,
// and reports whether it did.
func (h *headroom) yieldRetention(log *repl.Backlog, bytes int64) bool {
	return bytes <= h.guard.Room()+log.Memory() && h.releaseRetention(log)
}

func (h *headroom) releaseRetention(log *repl.Backlog) bool {
	released := log.BoundRetention(0)
	if released {
		h.guard.Dropped()
	}
	return released
}
