package repl

import "slices"

// tally computes how far the replication stream is confirmed, that is, acknowledged by enough
// replicas. It is the logic of the Confirm type, without locks, callbacks or clocks.
type tally struct {
	term    uint64
	any     bool // no sentinel manages the node: any n of the connected replicas must acknowledge
	n       int
	current *Holders // the replicas that must acknowledge; nil after a promotion, until the first Commit
	pending *change
	best    map[string]confirmed // highest acknowledgement since reset, by incarnation
	live    []*Holder            // connected replicas, including those that connected before the last reset
	blind   int                  // number of connected replicas that the master must tell which offset is confirmed, because they cannot infer it
	scratch []uint64
}

// confirmed holds the highest stream offset that one replica has acknowledged with its current copy of
// the data.
type confirmed struct {
	pos  uint64
	by   *Holder // the connection whose acknowledgements advance pos; nil after it has closed
	last *Holder // the connection that most recently set pos, even if it has closed
}

type change struct {
	Holders
	noted uint64
}

func (t *tally) reset() {
	*t = tally{term: t.term + 1, best: map[string]confirmed{}, live: t.live, scratch: t.scratch}
	t.recount()
}

// pairs returns the quorums in force. Each quorum is a set of replicas and the number of them that
// must acknowledge a write. ok is false if the node was promoted and has not committed its first
// quorum yet.
func (t *tally) pairs() (pairs []Holders, ok bool) {
	switch {
	case t.any && t.n == 0:
		return nil, true
	case t.any:
		return []Holders{{N: t.n, Members: []string{anybody}}}, true
	case t.current == nil:
		return nil, false
	case t.pending == nil:
		return []Holders{*t.current}, true
	}
	return []Holders{*t.current, t.pending.Holders}, true
}

// recount updates t.blind, the number of replicas that the master must tell which offset is confirmed. A replica need
// not be told if its own acknowledgement is enough to confirm a write, unless it reports having replicas of its own.
// Plain Redis has no use for the offset but follows the same rule, because it may have unreported replicas that need
// the offset.
func (t *tally) recount() {
	t.blind = 0
	pairs, _ := t.pairs()
	for _, h := range t.live {
		sees := !h.followed.Load()
		for i := range pairs {
			sees = sees && (pairs[i].N == 0 || pairs[i].N == 1 && pairs[i].has(h.incarnation))
		}
		if !sees && len(pairs) > 0 {
			t.blind++
		}
	}
}

func (t *tally) propose(h Holders, noted uint64) bool {
	switch {
	case t.current == nil && t.pending == nil: // no replica set is in force or proposed, as on a standalone node
		return false
	case t.current != nil && h.Version <= t.current.Version:
		return false
	case t.pending != nil && h.Version <= t.pending.Version:
		return false
	}
	t.pending = &change{Holders: h, noted: noted}
	t.recount()
	return true
}

func (t *tally) commit(version uint64) bool {
	if t.pending == nil || t.pending.Version != version || !t.ready() {
		return false
	}
	t.current, t.pending = &t.pending.Holders, nil
	t.recount()
	return true
}

func (t *tally) ready() bool { return t.confirmedBy(&t.pending.Holders) >= t.pending.noted }

func (t *tally) ack(h *Holder, pos uint64) bool {
	if h.term != t.term || pos < h.acked.Load() {
		return false
	}
	advanced := pos > h.acked.Load() || !h.heard.Load()
	h.acked.Store(pos)
	h.heard.Store(true)
	if t.counts(h) && pos >= t.best[h.incarnation].pos {
		t.best[h.incarnation] = confirmed{pos, h, h}
	}
	return advanced
}

// counts reports whether acknowledgements on connection h count. The replica must have reported an incarnation, and no
// other connection may be acknowledging under the same incarnation.
func (t *tally) counts(h *Holder) bool {
	by := t.best[h.incarnation].by
	return h.incarnation != "" && (by == nil || by == h)
}

func (t *tally) leave(h *Holder) bool {
	if b := t.best[h.incarnation]; b.by == h {
		t.best[h.incarnation] = confirmed{pos: b.pos, last: h}
	}
	h.term = 0 // ignore acknowledgements that are still read from the departed replica
	if i := slices.Index(t.live, h); i >= 0 {
		t.live = slices.Delete(t.live, i, i+1)
		t.recount()
	}
	return false
}

// allowed returns the stream offset that enough replicas have acknowledged. While the replica set is
// changing, both the current and the pending set must have reached the offset.
func (t *tally) allowed() uint64 {
	switch {
	case t.any:
		return t.confirmedByAny()
	case t.current == nil:
		return 0
	case t.pending == nil:
		return t.confirmedBy(t.current)
	case len(t.pending.Members) == 0 && t.current.N > 0:
		return min(t.confirmedBy(t.current), t.pending.noted)
	}
	return min(t.confirmedBy(t.current), t.confirmedBy(&t.pending.Holders))
}

// leased reports whether the current or the pending replica set requires no acknowledgements. The master then needs a
// lease.
func (t *tally) leased() bool {
	return t.current != nil && t.current.N == 0 || t.pending != nil && t.pending.N == 0
}

func (t *tally) confirmedBy(h *Holders) uint64 {
	t.scratch = t.scratch[:0]
	for _, m := range h.Members {
		if b, ok := t.best[m]; ok {
			t.scratch = append(t.scratch, b.pos)
		}
	}
	return nth(t.scratch, h.N)
}

func (t *tally) confirmedByAny() uint64 {
	t.scratch = t.scratch[:0]
	for _, h := range t.live {
		if h.term == t.term && h.heard.Load() {
			t.scratch = append(t.scratch, h.acked.Load())
		}
	}
	return nth(t.scratch, t.n)
}

// nth returns the n-th largest offset in pos, which is the highest offset that n replicas have
// reached.
func nth(pos []uint64, n int) uint64 {
	switch {
	case n <= 0:
		return Everything
	case len(pos) < n:
		return 0
	}
	slices.Sort(pos)
	return pos[len(pos)-n]
}
