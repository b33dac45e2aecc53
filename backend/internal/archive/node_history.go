package archive

import (
	"context"
	"fmt"
	"slices"
	"time"
)

// nodeHistory describes the writes in a node's files.
type nodeHistory struct {
	files               *nodeFiles
	dir, group, lineage string
	ids                 map[string]uint64 // the replication IDs in the files, each with its last offset

	base, last, end place // the earliest state, the one after the last write, and the end of the stream
	runs            []writeRun
	flushes         flushList

	damage   error // why the files cannot be read beyond last, or nil
	unusable bool  // the damage is in the base
}

// writeRun is the consecutive writes of one second, or those that have no time.
type writeRun struct {
	before   place
	from, to int64 // the first and the last second in which they may have been made
	untimed  bool
}

// addWrite adds the write that ends at m. Writes without a time lie between the known times around them.
func (h *nodeHistory) addWrite(m place) {
	previous := &writeRun{from: h.base.time}
	if len(h.runs) > 0 {
		previous = &h.runs[len(h.runs)-1]
	}
	switch written := h.files.parts[m.file].lastSecond(); {
	case m.time == 0 && previous.untimed:
		previous.to = written
	case m.time == 0:
		h.runs = append(h.runs, writeRun{h.last, previous.from, written, true})
	case previous.untimed || previous.to != m.time:
		if previous.untimed {
			previous.to = min(previous.to, m.time)
		}
		h.runs = append(h.runs, writeRun{h.last, m.time, m.time, false})
	}
	h.last = m
}

// earliest returns the first second whose beginning is after the base.
func (h *nodeHistory) earliest() int64 {
	if h.base.time == 0 && len(h.runs) > 0 { // there is no base
		return h.runs[0].to + 1
	}
	return h.base.time + 1
}

// continues reports whether h, a snapshot, was written after the given append-only files and has more.
func (h *nodeHistory) continues(log *nodeHistory) bool {
	_, related := log.ids[h.end.id]
	related = related || h.lineage != "" && h.lineage == log.lineage
	return h.end.id != "" && related && h.end.compare(log.end) > 0 && h.files.last().modified.After(log.files.last().modified)
}

// hasAllOf reports whether h ends with the same data as the furthest history.
func (h *nodeHistory) hasAllOf(furthest *nodeHistory) bool {
	return h == furthest || h.end.epoch == furthest.end.epoch && h.end.offset >= furthest.last.offset && furthest.damage == nil
}

// canAnswer reports whether a point that h gives for a target is one of the furthest history.
func (h *nodeHistory) canAnswer(t Target, furthest *nodeHistory) bool {
	hasLaterWrite := !t.Time.IsZero() && h.end.epoch == furthest.end.epoch && t.Time.Unix() <= h.last.time
	return t.Position != "" || hasLaterWrite || h.hasAllOf(furthest)
}

// unfitFor returns an error if h has no stream in which to look for a target.
func (h *nodeHistory) unfitFor(t Target) error {
	switch {
	case h.unusable:
		return h.damage
	case h.files.onlySnapshot && (t.LastFlush || !t.Time.IsZero()):
		return fmt.Errorf("%s is a snapshot of %s, and no append-only file has the writes around it. Only --to latest can be restored",
			h.files.name, formatSecond(h.base.time))
	}
	return nil
}

// nodeResolver is the index of a node's files.
type nodeResolver struct {
	*nodeHistory
	ctx context.Context
}

func (h *nodeHistory) point(m place, warnings ...string) Point {
	return Point{Position: m.position(), Time: unixOrZero(m.time), Bytes: h.files.bytesUpTo(m), Warnings: warnings, Files: h.files.name, in: h, at: m}
}

func (h *nodeHistory) refuse(format string, args ...any) error {
	reason := fmt.Sprintf(format, args...)
	if h.damage != nil {
		reason += fmt.Sprintf("; %v; the last position is %s (before the damage)", h.damage, h.last.position())
	} else if slices.ContainsFunc(h.flushes, func(f flush) bool { return !f.swap }) {
		reason += "; last-flush can be restored for all keys"
	}
	return fmt.Errorf("%s; from %s, %s. Each rewrite has removed what came before it: another node's files or the backup-url may reach further back",
		reason, h.files.name, describeRanges(h.ranges()))
}

func (h *nodeHistory) searchFlushes(of *Selection) (flushSearch, error) {
	found := h.flushes.where(of.includes)
	if len(found) == 0 {
		return flushSearch{}, nil
	}
	return flushSearch{found, h.point(lastOf(found).before), h.damage != nil}, nil
}

func (h *nodeHistory) atLatest() (Point, error) {
	if h.damage != nil {
		return Point{}, h.refuse("the latest state cannot be restored")
	}
	return h.point(h.last), nil
}

func (h *nodeHistory) atSecond(second int64) (Point, error) {
	m, i := h.last, h.runAfter(second, time.Now().Unix())
	switch {
	case second > time.Now().Unix() && second > h.files.last().lastSecond()+1:
		return Point{}, h.refuse("%s is in the future", formatSecond(second))
	case i >= 0 && h.runs[i].from < second:
		return Point{}, h.refuse("cannot tell which writes came before %s: there are no timestamps for those up to %s, because aof-timestamp-enabled was off",
			formatSecond(second), formatSecond(h.runs[i].to))
	case second < h.earliest():
		return Point{}, h.refuse("%s is too early", formatSecond(second))
	case i >= 0:
		m = h.runs[i].before
	case h.damage != nil:
		return Point{}, h.refuse("%s cannot be restored", formatSecond(second))
	}
	return h.point(m, h.timeWarnings(second, m)...), nil
}

// runAfter returns the index of the run that follows the beginning of a second, or -1 if none does. If the times pass
// that second more than once, the closest one counts: a wrong clock has only jumped over it.
func (h *nodeHistory) runAfter(second, now int64) int {
	best, before := -1, true
	for i, r := range h.runs {
		if before && r.to >= second && (best < 0 || r.to < h.runs[best].to) {
			best = i
		}
		before = r.to < second
	}
	if best >= 0 && before && second <= now && now < h.runs[best].to {
		return -1
	}
	return best
}

// timeWarnings returns warnings about m as the state at the beginning of a second.
func (h *nodeHistory) timeWarnings(second int64, m place) (all []string) {
	if written := h.files.last().lastSecond(); second > written+1 {
		all = append(all, fmt.Sprintf("The files were last written at %s. If they were copied then, or the node was stopped or cut off, "+
			"they lack the group's later writes.", formatSecond(written)))
	}
	if slices.ContainsFunc(h.runs, func(r writeRun) bool { return !r.untimed && (r.before.compare(m) >= 0) == (r.to < second) }) {
		all = append(all, fmt.Sprintf("A clock was set back, so the files pass %s more than once. The closest match is restored.", formatSecond(second)))
	}
	return all
}

// atPlace scans the files again. In a group the epoch and the offset decide, because a replica that lags
// takes the ID of a new master before it reaches that master's epoch.
func (h nodeResolver) atPlace(want place) (found Point, _ error) {
	s := newNodeScanner(h.files)
	s.passed = func(from uint64, to place) {
		if from <= want.offset && want.offset <= to.offset && to.epoch == want.epoch && (to.streamID() == want.id || want.epoch > 0 && h.ids[want.id] > 0) {
			found = h.point(s.last)
		}
	}
	s.pass(0)
	if err := s.scan(h.ctx); err != nil || found.in != nil {
		return found, err
	}
	return found, h.refuse("the position %s cannot be restored", want.position())
}

// ranges returns the periods in which every second can be restored.
func (h *nodeHistory) ranges() (all []Range) {
	if h.unusable {
		return nil
	}
	from := h.earliest()
	add := func(to int64, end place) {
		all = append(all, Range{From: utc(from), To: utc(to), Snapshots: 1, Segments: end.file,
			Bytes: h.files.bytesUpTo(end), End: end.position()})
	}
	for _, r := range h.runs {
		if r.untimed && from <= r.from {
			add(r.from, r.before)
		}
		if r.untimed {
			from = max(from, r.to+1)
		}
	}
	to := min(h.files.last().lastSecond()+1, time.Now().Unix())
	switch {
	case h.files.onlySnapshot:
		from = h.base.time
		add(from, h.last)
	case h.damage == nil:
		add(max(from, to), h.last)
	case from <= h.last.time:
		add(h.last.time, h.last)
	}
	return all
}

func unixOrZero(unix int64) time.Time {
	if unix == 0 {
		return time.Time{}
	}
	return utc(unix)
}
