package backup

import (
	"fmt"
	"path"
	"slices"
	"time"
)

func (g *generator) list() {
	g.ranges = g.store.list()
	g.t.Logf("%d writes; the ranges are:\n%s", len(g.history.writes), g.ranges)
}

// second returns the moment at which a second begins.
func (g *generator) second(t time.Time) moment {
	if g.wrongTimes.contain(t) {
		return moment{target(t), g.history.all()}
	}
	return moment{target(t), g.history.at(t)}
}

// listedSeconds returns the seconds of the run that are in one of the ranges, and whose state the history has.
func (g *generator) listedSeconds(listed ranges) []time.Time {
	kept := listed.kept().periods()
	return slices.DeleteFunc(g.run.seconds(), func(t time.Time) bool { return !kept.contain(t) || g.history.inRestore(t) })
}

// anyMoment returns a random second that the store lists, or `latest`.
func (g *generator) anyMoment() moment {
	all := []moment{g.latest()}
	for _, t := range g.listedSeconds(g.store.list()) {
		all = append(all, g.second(t))
	}
	return pick(g.random, all...)
}

// checkGaps requires an event for each end of a range and for each second that is in no range.
func (g *generator) checkGaps() {
	kept := g.ranges.kept()
	for _, r := range kept[:len(kept)-1] {
		if !g.excused.contain(r.To) && !g.jumps.contain(r.To) && !g.wrongTimes.contain(r.To) {
			g.t.Errorf("no event explains why a range ends at %s", target(r.To))
		}
	}
	for _, t := range g.run.seconds() {
		switch {
		case kept.periods().contain(t):
		case g.jumps.contain(t), g.excused.contain(t) && g.wrongTimes.contain(t):
			g.checkRightOrRefused(t)
		case !g.excused.contain(t):
			g.t.Errorf("no event explains why %s is in no range", target(t))
		default:
			g.mustRefuse(t, kept)
		}
	}
	for _, t := range g.lostSeconds {
		if kept.periods().contain(t) && !g.wrongTimes.contain(t) {
			g.t.Errorf("%s is listed, although the backlog could not keep its writes", target(t))
		}
	}
}

// checkRandomTimes restores seconds of the run, none twice before all have been. Every eighth time is instead any
// second of any range, which a wrong clock may have put far from the run.
func (g *generator) checkRandomTimes(n int) {
	listed := g.ranges.kept().periods()
	seconds := g.listedSeconds(g.ranges)
	g.random.Shuffle(len(seconds), func(i, j int) { seconds[i], seconds[j] = seconds[j], seconds[i] })
	exact := 0
	for i := range n {
		t := seconds[(i-i/8)%len(seconds)]
		if far := pick(g.random, pick(g.random, listed...).seconds()...); i%8 == 7 && !g.history.inRestore(far) {
			t = far
		}
		if g.checkRestore(g.store.source, g.second(t), noRefusal); !g.wrongTimes.contain(t) {
			exact++
		}
	}
	g.note("restored %d times among %d listed seconds; no wrong clock affected %d of them", n, len(seconds), exact)
}

// checkEnds restores `latest`, and the position at the end of each range. Only an undone range may have lost writes.
func (g *generator) checkEnds() {
	g.mustRestore("latest", exactly(len(g.history.writes)))
	for _, r := range g.ranges {
		if !r.Undone {
			g.mustRestore(r.End, g.history.all())
		} else if s, err := g.store.restore(r.End); err != nil {
			g.t.Errorf("restoring the undone %s: %v", r.End, err)
		} else if err := g.history.check(s, g.history.all()); err != nil && !g.history.lost[s.fingerprint()] {
			g.t.Errorf("restoring the undone %s: %v", r.End, err)
		}
	}
}

const deleted = "deleted"

// checkDamage deletes or damages one of the objects that were neither pruned nor dismissed, and restores the seconds
// around it. It puts the object back afterwards.
func (g *generator) checkDamage(current []object) {
	objects := g.store.objects()
	kind := pick(g.random, ".rdb", ".zst", ".zst")
	o := pick(g.random, slices.DeleteFunc(slices.Clone(current), func(o object) bool { return path.Ext(o.name) != kind })...)
	what, undo := g.spoil(o)
	defer undo()
	g.note("%s is %s", o.name, what)
	for _, t := range (period{o.time, o.time.Add(time.Second)}).seconds() {
		if g.ranges.kept().periods().contain(t) {
			g.checkRightOrRefused(t)
		}
	}
	if err := g.store.verify(); err == nil && (what != deleted || o.leavesHole(objects)) {
		g.t.Errorf("verify succeeds, although %s is %s", o.name, what)
	}
}

func (g *generator) spoil(o object) (what string, undo func()) {
	content := g.store.read(o)
	damaged, at := slices.Clone(content), g.random.IntN(len(content))
	switch g.random.IntN(3) {
	case 0:
		return deleted, g.store.remove(o)
	case 1:
		what, damaged = fmt.Sprintf("cut to %d of %d bytes", at, len(content)), damaged[:at]
	default:
		what = fmt.Sprintf("changed at byte %d of %d", at, len(content))
		for i := at; i < min(at+8, len(content)); i++ { // a single bit may be one that zstd does not use
			damaged[i] ^= 0xff
		}
	}
	g.store.overwrite(o, damaged)
	return what, func() { g.store.overwrite(o, content) }
}

func (g *generator) checkRightOrRefused(t time.Time) {
	if !g.history.inRestore(t) {
		g.checkRestore(g.store.source, g.second(t), namesRestorable)
	}
}
