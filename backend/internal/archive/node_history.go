package archive

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
)

// nodeHistory describes the writes in a node's files.
type nodeHistory struct {
	files               *nodeFiles
	dir, group, lineage string
	ids                 map[string]bool // the replication IDs in the files

	base, last, end nodeMark // the earliest state, the one after the last write, and the end of the stream
	runs            []writeRun
	flushes         []nodeFlush // the last one, after some that came shortly before it

	damage   error // why the files cannot be read beyond last, or nil
	unusable bool  // the damage is in the base
}

// writeRun is the consecutive writes of one second, or those that have no time.
type writeRun struct {
	before   nodeMark
	from, to int64 // the first and the last second in which they may have been made
	untimed  bool
}

// nodeFlush is a unit with a FLUSHALL or a FLUSHDB.
type nodeFlush struct {
	command string // as Point.Flush
	time    int64  // 0 if unknown
	before  nodeMark
}

// addFlush adds a flush. Of a long series it keeps the last ones and the first, before which nothing was lost.
func (h *nodeHistory) addFlush(f nodeFlush) {
	const most = 5
	h.flushes = append(slices.DeleteFunc(h.flushes, func(e nodeFlush) bool { return e.time < f.time-shortly || e.before == f.before }), f)
	if len(h.flushes) > most {
		h.flushes = slices.Delete(h.flushes, 1, 2)
	}
}

// lastFlush returns the zero value if there is none.
func (h *nodeHistory) lastFlush() (f nodeFlush) {
	if len(h.flushes) > 0 {
		f = h.flushes[len(h.flushes)-1]
	}
	return f
}

// addWrite adds the write that ends at m. Writes without a time lie between the known times around them.
func (h *nodeHistory) addWrite(m nodeMark) {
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
	related := log.ids[h.end.id] || h.lineage != "" && h.lineage == log.lineage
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

const furtherBack = "Another node's files or the backup-url may reach further back"

// locate returns the mark that a target stands for.
func (h *nodeHistory) locate(ctx context.Context, t Target) (m nodeMark, err error) {
	switch {
	case h.unusable:
		return m, h.damage
	case t.Position != "":
		m, err = h.find(ctx, t.Position)
	case h.files.onlySnapshot && (t.LastFlush || !t.Time.IsZero()):
		return m, fmt.Errorf("%s is a snapshot of %s, and no append-only file has the writes around it. Only --to latest can be restored",
			h.files.name, formatSecond(h.base.time))
	case !t.Time.IsZero():
		m, err = h.at(t.Time.Unix())
	case t.LastFlush && len(h.flushes) == 0 && h.damage == nil:
		err = fmt.Errorf("%s has no FLUSHALL or FLUSHDB since it was created or last rewritten, at %s. %s",
			h.files.name, formatSecond(h.base.time), furtherBack)
	case t.LastFlush:
		m, err = h.lastFlush().before, h.damage
	default:
		m, err = h.last, h.damage
	}
	if err != nil && ctx.Err() == nil {
		err = fmt.Errorf("%w. %s", err, h.choices())
	}
	return m, err
}

// at returns the state at the beginning of a second.
func (h *nodeHistory) at(second int64) (nodeMark, error) {
	switch {
	case second > time.Now().Unix() && second > h.files.last().lastSecond()+1:
		return nodeMark{}, fmt.Errorf("%s is in the future", formatSecond(second))
	case second < h.earliest() && h.base.time != 0:
		return nodeMark{}, fmt.Errorf("%s is too early: %s was created or last rewritten at %s. %s",
			formatSecond(second), h.files.name, formatSecond(h.base.time), furtherBack)
	}
	i := slices.IndexFunc(h.runs, func(r writeRun) bool { return r.to >= second })
	switch {
	case i < 0:
		return h.last, h.damage
	case h.runs[i].from < second || h.runs[i].untimed && h.runs[i].from == 0:
		return nodeMark{}, fmt.Errorf("cannot tell which writes came before %s: %s has no timestamps for those up to %s, because aof-timestamp-enabled was off",
			formatSecond(second), h.files.name, formatSecond(h.runs[i].to))
	case second < h.earliest():
		return nodeMark{}, fmt.Errorf("%s is too early: %s begins at %s", formatSecond(second), h.files.name, formatSecond(h.runs[0].to))
	}
	return h.runs[i].before, nil
}

// flushWarnings names the flushes that came shortly before the last one.
func (h *nodeHistory) flushWarnings() (all []string) {
	for _, f := range slices.Backward(h.flushes[:len(h.flushes)-1]) {
		if f.time != 0 {
			f.command += " at " + formatSecond(f.time)
		}
		all = append(all, fmt.Sprintf("There was an earlier %s. The position %s is just before it.", f.command, f.before.position()))
	}
	return all
}

// timeWarnings returns warnings about m as the state at the beginning of a second.
func (h *nodeHistory) timeWarnings(second int64, m nodeMark) (all []string) {
	if written := h.files.last().lastSecond(); second > written+1 {
		all = append(all, fmt.Sprintf("The files were last written at %s. If they were copied then, or the node was stopped or cut off, "+
			"they lack the group's later writes.", formatSecond(written)))
	}
	if slices.ContainsFunc(h.runs, func(r writeRun) bool { return r.before.compare(m) > 0 && !r.untimed && r.to < second }) {
		all = append(all, fmt.Sprintf("A clock was set back, so the files pass %s more than once. The first time is restored.", formatSecond(second)))
	}
	return all
}

// find returns the mark of a position. In a group the epoch and the offset decide, because a replica that lags
// takes the ID of a new master before it reaches that master's epoch.
func (h *nodeHistory) find(ctx context.Context, position string) (found nodeMark, err error) {
	var want nodeMark
	if want.id, want.offset, err = parsePosition(position); err != nil {
		return found, err
	}
	term, _ := parseTerm("", position[:strings.IndexByte(position, '@')])
	want.epoch = term.Epoch
	s, ok := newNodeScanner(h.files), false
	s.passed = func(from uint64, to nodeMark) {
		if from <= want.offset && want.offset <= to.offset && to.epoch == want.epoch && (to.streamID() == want.id || want.epoch > 0 && h.ids[want.id]) {
			found, ok = s.last, true
		}
	}
	s.pass(0)
	switch err := s.scan(ctx); {
	case err != nil || ok:
		return found, err
	case h.base.id == "" || want.compare(h.base) < 0:
		return found, fmt.Errorf("%s does not have the position %s. Its rewrite at %s has removed all earlier positions", h.files.name, position, formatSecond(h.base.time))
	}
	return found, errors.Join(h.damage, fmt.Errorf("%s does not have the position %s", h.files.name, position))
}

// ranges returns the periods in which every second can be restored.
func (h *nodeHistory) ranges() (all []Range) {
	if h.unusable {
		return nil
	}
	from := h.earliest()
	add := func(to int64, end nodeMark) {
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

// choices returns a sentence that says what can be restored.
func (h *nodeHistory) choices() string {
	var all []string
	for _, r := range h.ranges() {
		if r.From.Before(r.To) {
			all = append(all, fmt.Sprintf("a time from %s to %s", formatSecond(r.From.Unix()), formatSecond(r.To.Unix())))
		}
	}
	switch {
	case h.damage != nil && len(h.flushes) > 0:
		all = append(all, h.lastFlush().before.position()+" (before the last "+h.lastFlush().command+" that can be read)", h.last.position()+" (before the damage)")
	case h.damage != nil:
		all = append(all, h.last.position()+" (before the damage)")
	case len(h.flushes) > 0:
		all = append(all, "last-flush", "latest")
	default:
		all = append(all, "latest")
	}
	return "From these files, --to can be " + strings.Join(all, ", or ")
}

func unixOrZero(unix int64) time.Time {
	if unix == 0 {
		return time.Time{}
	}
	return utc(unix)
}
