package backup

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"
)

// history has the writes that the group has kept, in the order of their execution. A prefix is given by its length.
type history struct {
	writes []*write
	prints []fingerprint // of the state after each prefix
	last   state
	lost   map[fingerprint]bool // states that the group may have had before it lost writes
}

func newHistory() *history {
	return &history{prints: []fingerprint{0}, last: state{}, lost: map[fingerprint]bool{}}
}

func (h *history) add(w *write) {
	w.applyTo(h.last)
	h.writes, h.prints = append(h.writes, w), append(h.prints, h.last.fingerprint())
}

// addRestore adds a restore into the group that has just ended. It counts as a renewal with an unknown result,
// because it replaces the lease too.
func (h *history) addRestore(began time.Time, s state) {
	h.add(&write{restored: s, renews: true, sent: began, acked: time.Now()})
}

// inRestore reports whether a restore into the group ran at t. It is not atomic, so no prefix has the state of then.
func (h *history) inRestore(t time.Time) bool {
	return slices.ContainsFunc(h.writes, func(w *write) bool { return w.restored != nil && period{w.sent, w.acked}.contains(t) })
}

// fork returns a copy that can be continued differently.
func (h *history) fork() *history {
	return &history{slices.Clone(h.writes), slices.Clone(h.prints), maps.Clone(h.last), maps.Clone(h.lost)}
}

// addConcurrent adds acknowledged writes in the order of their counts, which must be consecutive.
func (h *history) addConcurrent(writes []*write) error {
	slices.SortFunc(writes, func(a, b *write) int { return cmp.Compare(a.count, b.count) })
	for _, w := range writes {
		if h.add(w); w.count != h.last.number(counter) {
			return fmt.Errorf("the group has lost or repeated a write: it counts %d, not %d", w.count, h.last.number(counter))
		}
	}
	return nil
}

func (h *history) stateAfter(prefix int) state {
	s := state{}
	for _, w := range h.writes[:prefix] {
		w.applyTo(s)
	}
	return s
}

// reconcile makes the history end in the state that the group has after a crash. open has the writes that are not
// in the history yet, some of them with an unknown outcome. The group may also have lost earlier writes.
func (h *history) reconcile(open []*write, found state) error {
	want := found.fingerprint()
	if order, ok := h.search(h.last, open, want); ok {
		for _, w := range order {
			h.add(w)
		}
		return nil
	}
	for len(h.writes) > 0 && h.prints[len(h.writes)] != want {
		h.lost[h.prints[len(h.writes)]] = true
		h.writes, h.prints = h.writes[:len(h.writes)-1], h.prints[:len(h.writes)]
	}
	if h.last = h.stateAfter(len(h.writes)); h.last.fingerprint() != want {
		return fmt.Errorf("the group has a state that no prefix of the writes explains: %v", found)
	}
	return nil
}

// search returns an order of some of the open writes that leads from s to the wanted state. It notes every state
// that they can lead to, because the group may have had it before the crash.
func (h *history) search(s state, open []*write, want fingerprint) (order []*write, found bool) {
	h.lost[s.fingerprint()] = true
	found = s.fingerprint() == want
	for i, w := range open {
		if w.count != 0 && w.count != s.number(counter)+1 {
			continue
		}
		next := maps.Clone(s)
		w.applyTo(next)
		if rest, ok := h.search(next, slices.Concat(open[:i], open[i+1:]), want); ok && !found {
			order, found = append([]*write{w}, rest...), true
		}
	}
	return order, found
}

// prefixes is a range of prefixes, including both ends.
type prefixes struct{ shortest, longest int }

func exactly(prefix int) prefixes { return prefixes{prefix, prefix} }

func (h *history) all() prefixes { return prefixes{0, len(h.writes)} }

// at returns the prefixes that have every write acknowledged before t, and none that was sent later.
func (h *history) at(t time.Time) prefixes {
	p := h.all()
	for i, w := range h.writes {
		if !w.acked.IsZero() && w.acked.Before(t) {
			p.shortest = i + 1
		}
		if !w.sent.Before(t) {
			p.longest = min(p.longest, i)
		}
	}
	return p
}

// check returns an error unless s is the state after one of the prefixes.
func (h *history) check(s state, want prefixes) error {
	prefix, err := h.find(s, want)
	if err != nil {
		return err
	}
	return h.checkLease(s, prefix)
}

// find returns which of the prefixes leads to s, apart from the lease.
func (h *history) find(s state, want prefixes) (prefix int, err error) {
	got := s.fingerprint()
	if i := slices.Index(h.prints[want.shortest:want.longest+1], got); i >= 0 {
		return want.shortest + i, nil
	}
	if i := slices.Index(h.prints, got); i >= 0 {
		return 0, fmt.Errorf("it is the state after %s; want from %s to %s", h.describe(i), h.describe(want.shortest), h.describe(want.longest))
	}
	if h.lost[got] {
		return 0, fmt.Errorf("it has writes that the group has lost; want the state after %s", h.describe(want.longest))
	}
	return 0, fmt.Errorf("the group never had this state. Compared with the one after %s:\n%s", h.describe(want.longest), s.difference(h.stateAfter(want.longest)))
}

func (h *history) describe(prefix int) string {
	if prefix == 0 {
		return "no write"
	}
	w := h.writes[prefix-1]
	return fmt.Sprintf("write %d (sent at %s, acknowledged at %s)", prefix, clock(w.sent), clock(w.acked))
}

func clock(t time.Time) string { return t.UTC().Format("15:04:05.000") }

// checkLease requires the lease that the last renewal in the prefix left, however long ago it has expired by now.
// It may be missing only if no later renewal found it alive.
func (h *history) checkLease(s state, prefix int) error {
	previous, next := slices.Clone(h.writes[:prefix]), h.writes[prefix:]
	slices.Reverse(previous)
	got, exists := s[lease]
	switch last := renewalsOfFirst(previous); {
	case !exists && s.number(leaseEnd) != 0 && renewalsOfFirst(next) > 1:
		return fmt.Errorf("the lease is missing after %s, but the next renewal found it", h.describe(prefix))
	case exists && (got.expires != s.number(leaseEnd) || last != 0 && s.number(lease) != last):
		return fmt.Errorf("the lease is %v after %s; want %d renewals and the expiry %d", got, h.describe(prefix), last, s.number(leaseEnd))
	}
	return nil
}

func renewalsOfFirst(writes []*write) int64 {
	if i := slices.IndexFunc(writes, func(w *write) bool { return w.renews }); i >= 0 {
		return writes[i].renewals
	}
	return 0
}

// beforeLastFlush returns the prefix that the last flush follows, or -1.
func (h *history) beforeLastFlush() int {
	for i, w := range slices.Backward(h.writes) {
		if w.flushes {
			return i
		}
	}
	return -1
}
