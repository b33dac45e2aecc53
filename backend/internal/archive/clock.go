package archive

import (
	"slices"
	"sort"
)

const (
	maxSkew = 60                // seconds by which clocks may differ before one of them counts as wrong
	month   = 30 * 24 * 60 * 60 // seconds
)

// reading is what the master's clock showed at the offset to, according to an object's name. The hf:backup
// records since the previous reading lie between from and to.
type reading struct {
	from, to     uint64
	time, stored int64 // by the master's clock, and when the store received the object

	inexact bool // no name states the time, so it is that of the reading before, and the records may be later
	jump    bool // the clock was set since the reading before, so the seconds between the two did not occur
	ahead   bool // the clock was ahead of the true time
	behind  bool // the clock was behind it
}

// lead returns by how many seconds the master's clock was ahead of the store's. A delayed upload makes it lower.
func (m reading) lead() int64 { return m.time - m.stored }

func (m reading) wrong() bool { return m.ahead || m.behind }

// setReadings gives c its readings, beginning with first or else with its first snapshot. earlier is
// described at findJumps.
func (c *chain) setReadings(first *reading, earlier, now int64) {
	switch {
	case first != nil:
		c.readings = []reading{*first}
	case len(c.snapshots) > 0:
		s := c.snapshots[0]
		c.readings = []reading{{from: s.to, to: s.to, time: s.time, stored: s.stored}}
	default:
		return
	}
	c.addEnd(c.addSegments())
	findJumps(c.readings, earlier, now)
}

// addSegments adds a reading for each segment that has a new time. It returns the offset after which the names
// say nothing about the records.
func (c *chain) addSegments() (from uint64) {
	from = c.start()
	var before *object
	for _, p := range c.between(from, c.to) {
		o := p.object
		if p.to < o.to { // the time in the name may be that of a write beyond the fork
			continue
		}
		if before == nil || o.time != before.time || p.from > from {
			c.addReading(reading{from: from, to: p.to, time: o.time, stored: o.stored})
		}
		from, before = p.to, o
	}
	return from
}

func (c *chain) addReading(m reading) {
	first := c.readings[0]
	corrected := first.lead() > maxSkew && m.lead() <= maxSkew
	if len(c.readings) == 1 && m.time < first.time && !corrected { // the last write may precede the snapshot
		m.time, m.stored, m.inexact = first.time, first.stored, true
	}
	c.readings = append(c.readings, m)
}

// addEnd covers the stream after from, and the idle time up to the snapshots that follow the last write.
func (c *chain) addEnd(from uint64) {
	written := lastOf(c.readings)
	end := reading{from: from, to: c.to, time: written.time, stored: written.stored, inexact: from < c.to}
	for _, s := range c.snapshots {
		later := s.time > end.time && (s.to > written.from || s.to == written.to)
		if setBack := s.time < end.time && s.to >= written.to; later || setBack {
			end.time, end.stored = s.time, s.stored
			c.readings = append(c.readings, end)
			end.from, end.inexact = c.to, false
		}
	}
	if end.inexact {
		c.readings = append(c.readings, end)
	}
}

// findJumps notes where the master's clock was set. A long step forward is normally an idle period. It is a
// jump if:
//
//  1. it takes the clock ahead of the store's, or of the present;
//  2. the clock later steps back into it, and the store's clock does not show that the later step was the error;
//  3. it makes up for an earlier step back, or follows one and is too long for the store's clock; or
//  4. it takes months, and the clock was that far behind the store's.
//
// earlier is a time that a right clock showed before the first reading, or 0. It reveals a clock that is behind from
// the first reading on, whose correction would otherwise pass for an idle period.
func findJumps(readings []reading, earlier, now int64) {
	var left, drop int64 // while the clock is behind: the time at which it stepped back, and by how much
	if readings[0].time < earlier-maxSkew {
		readings[0].behind, left, drop = true, earlier, earlier-readings[0].time
	}
	readings[0].ahead = readings[0].lead() > maxSkew || readings[0].time > now+maxSkew
	for i := 1; i < len(readings); i++ {
		a, b := readings[i-1], &readings[i]
		step := b.time - a.time
		b.ahead, b.behind = a.ahead, a.behind && b.time < left
		switch {
		case step < -maxSkew:
			b.jump, b.ahead = true, b.lead() > maxSkew
			if !a.wrong() && !findEarlierJump(readings[:i], *b) {
				b.behind, left, drop = true, a.time, -step
			}
		case step <= maxSkew, a.ahead && b.stored == a.stored: // a tool may have set all modification times
		case b.lead()-max(a.lead(), 0) > maxSkew, a.time <= now+maxSkew && b.time > now+2*maxSkew:
			b.jump, b.ahead = true, true
		case a.behind && !b.behind && step >= drop-maxSkew, step > month && -a.lead() > month:
			b.jump = true
		case a.behind && b.lead()-a.lead() > maxSkew:
			b.jump, b.behind = true, b.time < left-maxSkew
		}
	}
}

// findEarlierJump applies rule 2 of findJumps to the step back from the last of readings to b.
func findEarlierJump(readings []reading, b reading) bool {
	a := lastOf(readings)
	if -a.lead() <= maxSkew && -b.lead() > maxSkew {
		return false
	}
	i := len(readings) - 1
	for i > 0 && !readings[i].jump && readings[i-1].time > b.time {
		i--
	}
	if i == 0 || readings[i].time-readings[i-1].time < a.time-b.time {
		return false
	}
	readings[i].jump = true
	for ; i < len(readings); i++ {
		readings[i].ahead = true
	}
	return true
}

// clockErred reports whether the master's clock is known to have been wrong. A constant difference from the
// store's clock does not show which of the two was.
func (c *chain) clockErred(now int64) bool {
	return slices.ContainsFunc(c.readings, func(m reading) bool { return m.jump || m.time > now+maxSkew })
}

// readingAt returns the last reading at or before an offset, or else the first one.
func (c *chain) readingAt(offset uint64) reading {
	return c.readings[max(0, sort.Search(len(c.readings), func(i int) bool { return c.readings[i].to > offset })-1)]
}
