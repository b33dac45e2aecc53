package archive

import (
	"slices"
	"sort"
)

const (
	slack = 60                // seconds by which clocks may differ before one of them counts as wrong
	month = 30 * 24 * 60 * 60 // seconds
)

// mark says what the master's clock showed at the offset to. The records since the mark before it lie
// between from and to.
type mark struct {
	from, to     uint64
	time, stored int64

	vague  bool // no name states the time, so it is that of the mark before, and the records may be later
	jump   bool // the clock was set since the mark before, so the seconds between the two did not occur
	ahead  bool // the clock was ahead of the true time
	behind bool // the clock was behind it
}

// lead returns by how many seconds the master's clock was ahead of the store's. A delayed upload makes it lower.
func (m mark) lead() int64 { return m.time - m.stored }

func (m mark) wrong() bool { return m.ahead || m.behind }

// date gives c its marks, beginning with first or else with its first snapshot.
func (c *chain) date(first *mark, now int64) {
	switch {
	case first != nil:
		c.marks = []mark{*first}
	case len(c.snapshots) > 0:
		s := c.snapshots[0]
		c.marks = []mark{{from: s.to, to: s.to, time: s.time, stored: s.stored}}
	default:
		return
	}
	c.markEnd(c.markSegments())
	findJumps(c.marks, now)
}

// markSegments adds a mark for each segment that has a new time. It returns the offset after which the names
// say nothing about the records.
func (c *chain) markSegments() (from uint64) {
	from = c.start()
	var before *object
	for _, p := range c.between(from, c.to) {
		o := p.object
		if p.to < o.to { // the time in the name may be that of a write beyond the fork
			continue
		}
		if before == nil || o.time != before.time || p.from > from {
			c.addMark(mark{from: from, to: p.to, time: o.time, stored: o.stored})
		}
		from, before = p.to, o
	}
	return from
}

func (c *chain) addMark(m mark) {
	first := c.marks[0]
	corrected := first.lead() > slack && m.lead() <= slack
	if len(c.marks) == 1 && m.time < first.time && !corrected { // the last write may precede the snapshot
		m.time, m.stored, m.vague = first.time, first.stored, true
	}
	c.marks = append(c.marks, m)
}

// markEnd covers the stream after from, and the idle time up to the snapshots that follow the last write.
func (c *chain) markEnd(from uint64) {
	written := lastOf(c.marks)
	end := mark{from: from, to: c.to, time: written.time, stored: written.stored, vague: from < c.to}
	for _, s := range c.snapshots {
		later := s.time > end.time && (s.to > written.from || s.to == written.to)
		if setBack := s.time < end.time && s.to >= written.to; later || setBack {
			end.time, end.stored = s.time, s.stored
			c.marks = append(c.marks, end)
			end.from, end.vague = c.to, false
		}
	}
	if end.vague {
		c.marks = append(c.marks, end)
	}
}

// findJumps notes where the master's clock was set. A long step forward is normally an idle period. It is a
// jump if:
//
//  1. it takes the clock ahead of the store's, or of the present;
//  2. the clock later steps back into it, and the store's clock does not blame that later step;
//  3. it makes up for an earlier step back, or follows one and is too long for the store's clock; or
//  4. it takes months, and the clock was that far behind the store's.
func findJumps(marks []mark, now int64) {
	var left, drop int64 // while the clock is behind: the time at which it stepped back, and by how much
	marks[0].ahead = marks[0].lead() > slack || marks[0].time > now+slack
	for i := 1; i < len(marks); i++ {
		a, b := marks[i-1], &marks[i]
		step := b.time - a.time
		b.ahead, b.behind = a.ahead, a.behind && b.time < left
		switch {
		case step < -slack:
			b.jump, b.ahead = true, b.lead() > slack
			if !a.wrong() && !blameEarlierStep(marks[:i], *b) {
				b.behind, left, drop = true, a.time, -step
			}
		case step <= slack, a.ahead && b.stored == a.stored: // a tool may have set all modification times
		case b.lead()-max(a.lead(), 0) > slack, a.time <= now+slack && b.time > now+2*slack:
			b.jump, b.ahead = true, true
		case a.behind && !b.behind && step >= drop-slack, step > month && -a.lead() > month:
			b.jump = true
		case a.behind && b.lead()-a.lead() > slack:
			b.jump, b.behind = true, b.time < left-slack
		}
	}
}

// blameEarlierStep applies rule 2 of findJumps to the step back from the last of marks to b.
func blameEarlierStep(marks []mark, b mark) bool {
	a := lastOf(marks)
	if -a.lead() <= slack && -b.lead() > slack {
		return false
	}
	i := len(marks) - 1
	for i > 0 && !marks[i].jump && marks[i-1].time > b.time {
		i--
	}
	if i == 0 || marks[i].time-marks[i-1].time < a.time-b.time {
		return false
	}
	marks[i].jump = true
	for ; i < len(marks); i++ {
		marks[i].ahead = true
	}
	return true
}

// clockErred reports whether the master's clock is known to have been wrong. A constant difference from the
// store's clock does not show which of the two was.
func (c *chain) clockErred(now int64) bool {
	return slices.ContainsFunc(c.marks, func(m mark) bool { return m.jump || m.time > now+slack })
}

// markAt returns the last mark at or before an offset, or else the first one.
func (c *chain) markAt(offset uint64) mark {
	return c.marks[max(0, sort.Search(len(c.marks), func(i int) bool { return c.marks[i].to > offset })-1)]
}
