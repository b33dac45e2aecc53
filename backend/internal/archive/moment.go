package archive

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"

	"holdfast/backend/internal/encryption"
	"holdfast/backend/internal/format/aof"
)

const (
	latest   = math.MaxInt64 // as a second, is after every write
	rounding = 2             // seconds by which the store's clock may seem earlier than a write
)

// crossing is an offset at which the master's clock reached a given second.
type crossing struct {
	chain         *chain
	offset        uint64
	before, after int64 // the clock on both sides
	stored        int64 // when the store received what follows
}

// refuted reports whether the store had the writes after x before the second began. Their time is then wrong.
func (x crossing) refuted(second int64) bool { return x.stored+rounding < second }

func (r resolver) atSecond(second int64) (Point, error) {
	p, offset, err := r.findSecond(second)
	if err != nil {
		return Point{}, err
	}
	p.Warnings = append(p.Warnings, r.undoneWarnings(p, offset, second)...)
	return p, nil
}

// findSecond returns the state at the beginning of a second. In the order of preference, that is:
//
//  1. where the master's clock reached it, unless the store's clock refutes that;
//  2. the end of the surviving history, if a right clock puts that before the second;
//  3. where a clock that was ahead reached it;
//  4. what the store had by then, if the master's clock was wrong at the time;
//  5. the end of a history that has no later write.
func (r resolver) findSecond(second int64) (_ Point, offset uint64, _ error) {
	found, err := r.crossings(r.datedChains(), second)
	if err != nil {
		return Point{}, 0, err
	}
	over, trusted := r.all[0].endsBefore(second, r.now)
	ended := over && trusted && (len(found) == 0 || found[0].refuted(second) && second <= r.now)
	if len(found) > 0 && !ended {
		x := found[0]
		return r.point(x.chain, x.offset, slices.Concat(x.warnings(second), alternatives(found[1:], second))...), x.offset, nil
	}
	for _, c := range r.datedChains() {
		if i := c.wrongAt(second); i > 0 && !ended && c.clockErred(r.now) {
			return r.byStoreClock(c, i, second)
		}
	}
	if !over {
		return r.atEndOfRange(second)
	}
	p, err := r.atEnd(formatSecond(second))
	p.Warnings = append(p.Warnings, alternatives(found, second)...)
	return p, r.all[0].end, err
}

// endsBefore reports whether second is after all that can be restored of b, and whether the clock was right at the end.
func (b *branch) endsBefore(second, now int64) (over, trusted bool) {
	newest := b.newest()
	if newest == nil {
		return false, false
	}
	for _, c := range b.chains {
		if slices.ContainsFunc(c.readings, func(m reading) bool { return !m.ahead && m.time >= second }) {
			return false, false
		}
	}
	end := lastOf(newest.readings)
	return second > end.time || second > end.stored && newest.clockErred(now), !end.wrong()
}

// crossings returns every offset at which a clock reached second, the most credible first.
func (r resolver) crossings(chains []*chain, second int64) (found []crossing, err error) {
	for _, c := range chains {
		for i := 1; i < len(c.readings); i++ {
			a, b := c.readings[i-1], c.readings[i]
			setBack := b.time < a.time && b.time-maxSkew <= second && second <= a.time+maxSkew
			if a.time < second && second <= b.time || b.jump || b.inexact || setBack {
				records, err := r.records(c.between(b.from, b.to))
				if errors.Is(err, encryption.ErrKey) && !b.jump && !b.inexact && !setBack {
					records, err = r.recordsWithoutKey(c, b, second)
				}
				if err != nil {
					return nil, err
				}
				found = append(found, c.crossings(a, b, records, second)...)
			}
		}
	}
	slices.SortStableFunc(found, func(x, y crossing) int { return compareCrossings(x, y, second) })
	return found, nil
}

// recordsWithoutKey returns the records of b. One record stands for the last pieces, if their labels show that they
// have no write before second. Otherwise the idle time before a change of keys would need the new key.
func (r resolver) recordsWithoutKey(c *chain, b reading, second int64) ([]record, error) {
	end := b.to
	for _, p := range slices.Backward(c.between(c.start(), b.to)) {
		since := fetchOne(r.ctx, r.store, p).since
		later := p.to > b.from && second <= since && since <= b.time // any other later time is that of a wrong clock
		if since != NoWrite && !later {
			break
		}
		end = p.from
	}
	records, err := r.records(c.between(b.from, end))
	return append(records, record{end, b.time}), err
}

// crossings returns those among the records between the readings a and b.
func (c *chain) crossings(a, b reading, records []record, second int64) (found []crossing) {
	before := a.time
	for _, next := range append(records, record{b.to, b.time}) {
		if before < second && second <= next.time && (!b.jump || next.time-before <= maxSkew) {
			found = append(found, crossing{c, next.offset, before, next.time, b.stored})
		}
		before = next.time
	}
	return found
}

// compareCrossings prefers the crossing that the store received soonest after the second. If the store's
// times say nothing, as in a copy, it prefers the smaller step of the master's clock.
func compareCrossings(x, y crossing, second int64) int {
	if x.refuted(second) || y.refuted(second) {
		return cmp.Compare(y.stored, x.stored)
	}
	apart := distance(x.stored, y.stored)
	if apart > maxSkew || apart > rounding && min(x.stored-x.after, y.stored-y.after) <= maxSkew {
		return cmp.Compare(x.stored, y.stored)
	}
	return cmp.Compare(x.after-x.before, y.after-y.before)
}

func (x crossing) warnings(second int64) []string {
	if x.stored+maxSkew >= second {
		return nil
	}
	return []string{fmt.Sprintf("The master's clock showed %s when the store's showed %s or earlier. One of them was wrong.",
		formatSecond(second), formatSecond(x.stored))}
}

func alternatives(others []crossing, second int64) []string {
	var positions []string
	for _, x := range others {
		positions = append(positions, x.chain.position(x.offset))
	}
	if len(positions) == 0 {
		return nil
	}
	return []string{fmt.Sprintf("The time %s occurs more than once, because a clock was set or two masters wrote. Its other positions are: %s.",
		formatSecond(second), abridge(positions, 5))}
}

// wrongAt returns the index of the first reading that the store received at second or later, if the master's
// clock was wrong there. Otherwise it returns 0.
func (c *chain) wrongAt(second int64) int {
	i := slices.IndexFunc(c.readings, func(m reading) bool { return m.stored >= second })
	if i > 0 && (c.readings[i].jump || c.readings[i].wrong()) {
		return i
	}
	return 0
}

// byStoreClock returns the writes that are known to precede second: those that the store had by then, and
// those up to the last record of reading i that has an earlier time on which the clocks agree.
func (r resolver) byStoreClock(c *chain, i int, second int64) (_ Point, offset uint64, _ error) {
	a, b := c.readings[i-1], c.readings[i]
	records, err := r.records(c.between(b.from, b.to))
	offset, earlier := b.from, false
	for _, next := range append(records, record{b.to, latest}) {
		if earlier || next.time == second {
			offset = next.offset
		}
		earlier = a.stored-maxSkew <= next.time && next.time < second
	}
	return r.point(c, offset, fmt.Sprintf("The master's clock was wrong around %s, so the store's clock has decided. "+
		"The last writes before that time may be missing; the position %s includes them, and possibly later ones.",
		formatSecond(second), c.position(b.to))), offset, err
}

// atEndOfRange resolves the one second that a range has after its last write, or says why second has no state.
func (r resolver) atEndOfRange(second int64) (_ Point, offset uint64, _ error) {
	for _, b := range r.all {
		if c := b.newest(); c != nil && !b.undone() && c.to == b.end && lastOf(c.readings).time+1 == second && lastOf(b.ranges()).To.Unix() == second {
			return r.point(c, c.to, "This history ends in the second before. Later writes, if there were any, were not uploaded."), c.to, nil
		}
	}
	for _, b := range r.all {
		if position, ok := r.undoneAt(b, second); ok && second <= lastOf(b.newest().readings).time {
			return Point{}, 0, r.refuse("only writes that were undone later cover %s; the position %s restores them", formatSecond(second), position)
		}
	}
	return Point{}, 0, r.refuse("%s cannot be restored: it lies %s", formatSecond(second), r.whereIs(second))
}

func (v *view) whereIs(second int64) string {
	if slices.ContainsFunc(v.datedChains(), func(c *chain) bool { return c.readings[0].time < second }) {
		return "in a gap of the backup"
	}
	return "before the first snapshot"
}

// undoneWarnings names the undone writes that the group had at second. p is the surviving state at that
// time, and offset its offset.
func (r resolver) undoneWarnings(p Point, offset uint64, second int64) (warnings []string) {
	for _, b := range r.all {
		c := b.newest()
		if c == nil || !b.undone() {
			continue
		}
		if end := lastOf(c.readings).time; second > end && offset > b.base && p.Time.Unix() > end {
			continue // the surviving history has gone on since
		}
		if position, ok := r.undoneAt(b, second); ok {
			warnings = append(warnings, fmt.Sprintf("A failover or a restart has undone writes that the group had around that time, "+
				"and this state lacks them. The position %s restores them.", position))
		}
	}
	return warnings
}

// undoneAt returns the position of second in an undone branch, if undone writes precede it. It serves only
// to advise the operator, so a segment that cannot be read is no error.
func (r resolver) undoneAt(b *branch, second int64) (position string, ok bool) {
	c := b.newest()
	if c == nil || !b.undone() || second <= b.firstReading().time {
		return "", false
	}
	offset := c.to
	if found, _ := r.crossings(b.chains, second); len(found) > 0 {
		c, offset = found[0].chain, found[0].offset
	} else if second <= lastOf(c.readings).time {
		return "", false
	}
	return c.position(offset), c.from > b.base || r.mayWrite(c.between(b.base, offset))
}

// mayWrite returns false if the pieces are known to have only records and messages.
func (r resolver) mayWrite(pieces []piece) (writes bool) {
	for got := range fetch(r.ctx, r.store, pieces) {
		if err := got.walk(func(u *aof.Unit, _ uint64) { writes = writes || u.Writes() }); err != nil || writes {
			return true
		}
	}
	return false
}

// firstReading returns the first reading of a branch that has one.
func (b *branch) firstReading() reading {
	return b.chains[slices.IndexFunc(b.chains, (*chain).restorable)].readings[0]
}
