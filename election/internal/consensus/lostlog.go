package consensus

import (
	"cmp"
	"errors"
	"slices"
	"time"
)

// In election timeouts. A member without a leader asks for votes at least once in three.
const hearingTime, candidateMemory = 4, 40

// hearing restricts the votes of a member with an empty log. That member may have lost committed entries, so it first
// listens to all candidates, and then supports only the most complete log.
type hearing struct {
	began, bestAt, firstRefusal time.Time
	best                        []uint64 // term and index of the last entry
}

func (h *hearing) supports(term, index uint64, now time.Time, timeout time.Duration) bool {
	if now.Sub(h.bestAt) > candidateMemory*timeout {
		*h = hearing{began: now}
	}
	switch slices.Compare([]uint64{term, index}, h.best) {
	case 1:
		h.firstRefusal = time.Time{} // a better candidate gets its own time to win
	case -1:
		h.firstRefusal = cmp.Or(h.firstRefusal, now)
		return now.Sub(h.firstRefusal) > candidateMemory*timeout // the best cannot win: it lacks a majority, or is no member
	}
	h.best, h.bestAt = []uint64{term, index}, now
	return index <= 1 || now.Sub(h.began) >= hearingTime*timeout // a new cluster has only its list of members
}

// abstains reports whether this member refuses a candidate with that last entry, although raft might not.
func (t *durableTransport) abstains(term, index uint64) bool {
	own, _ := t.store.LastIndex() // the log is in memory
	return own <= 1 && !t.hearing.supports(term, index, time.Now(), t.timeouts.current())
}

var errDiverged = errors.New("raft: the leader lacks entries that this sentinel has applied, because another sentinel's dir was lost or restored: " +
	"start this sentinel again; if the error recurs, first move raft.db and snapshots out of its dir")

// guardedLog keeps raft from replacing applied entries, since it would never apply their replacements.
type guardedLog struct {
	*store
	n *Node
}

func (l guardedLog) DeleteRange(first, last uint64) error {
	if !l.compacts(first, last) && l.n.cfg.Fail != nil && l.n.opened.Load() && first <= l.n.raft.AppliedIndex() {
		l.n.cfg.Fail(errDiverged)
		return errDiverged
	}
	return l.store.DeleteRange(first, last)
}

// compacts tells a compaction, which deletes the beginning of the log but never all of it, from the deletion of
// conflicting entries. After an installed snapshot, those may be the whole log.
func (l guardedLog) compacts(first, last uint64) bool {
	oldest, _ := l.FirstIndex() // the log is in memory
	newest, _ := l.LastIndex()
	return oldest == 0 || first <= oldest && last != newest
}
