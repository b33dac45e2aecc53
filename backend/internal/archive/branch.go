package archive

import (
	"cmp"
	"slices"
)

// branch is the stream of one term, which begins with parts of earlier terms.
type branch struct {
	parent *branch  // of an undone branch, the one that has the stream up to base; otherwise nil
	base   uint64   // the offset of that fork
	id     string   // the term's replication id
	parts  []piece  // of all objects that have bytes of the stream after base, even damaged ones, by offset
	chains []*chain // by offset
	end    uint64   // the highest offset in parts
}

// piece is a part of an object's stream.
type piece struct {
	object   *object
	from, to uint64
}

func whole(o *object) piece { return piece{o, o.from, o.to} }

func (b *branch) undone() bool { return b.parent != nil }

// branches assigns every object to a branch. The first is the whole stream of the replication id first.
func (v *inventory) branches(first string) (all []*branch) {
	covered := map[string]branch{} // for an id, where its stream leaves the branches so far: parent and base
	add := func(b branch, id string) {
		b.id = id
		for _, r := range v.fill(&b, unlimited) {
			covered[r.id] = branch{parent: &b, base: r.until}
		}
		all = append(all, &b)
	}
	add(branch{}, first)
	for _, t := range v.terms {
		fork := covered[t.ID]
		if (!fork.undone() || v.last[t.ID].to > fork.base) && !slices.Contains(v.foreign, t.ID) {
			add(fork, t.ID)
		}
	}
	return all
}

// stream returns the whole stream of a replication id, up to the offset limit.
func (v *inventory) stream(id string, limit uint64) *branch {
	b := &branch{id: id}
	v.fill(b, limit)
	return b
}

// fill gives b the objects of its relatives, each only as far as it shares b's stream, and returns the relatives.
func (v *inventory) fill(b *branch, limit uint64) []relative {
	relatives := v.lineage.relatives(b.id, b.base)
	for _, r := range slices.Backward(relatives) { // older terms first, which leaves little to sort
		until := min(r.until, limit)
		for _, o := range v.objects[r.id] {
			if (o.from < until || o.to == until) && (!b.undone() || o.to > b.base) {
				b.parts = append(b.parts, piece{o, o.from, min(o.to, until)})
				b.end = max(b.end, min(o.to, until))
			}
		}
	}
	slices.SortStableFunc(b.parts, func(p, q piece) int { return cmp.Compare(p.from, q.from) })
	b.chains = connect(slices.DeleteFunc(slices.Clone(b.parts), func(p piece) bool { return v.isDamaged(p.object) }))
	b.setReadings(v.now)
	return relatives
}

// setReadings gives each chain its readings. The objects before its first snapshot, which a gap or a loss has cut
// off, still tell what time it was: the last one counts on which both clocks agree.
func (b *branch) setReadings(now int64) {
	var earlier int64
	rest := b.parts
	for _, c := range b.chains {
		for ; len(c.snapshots) > 0 && len(rest) > 0 && rest[0].from < c.snapshots[0].to; rest = rest[1:] {
			if o := rest[0].object; o.to <= c.snapshots[0].to && distance(o.time, o.stored) <= maxSkew && o.time <= now+maxSkew {
				earlier = o.time
			}
		}
		c.setReadings(b.inherited(c), earlier, now)
	}
}

// inherited returns the first reading of a chain that continues a restorable chain of b's parent, and otherwise nil.
func (b *branch) inherited(c *chain) *reading {
	if !b.undone() || c.from > b.base {
		return nil
	}
	before := b.parent.restoring(b.base)
	if before == nil {
		return nil
	}
	m := before.readingAt(c.from)
	return &reading{from: c.from, to: c.from, time: m.time, stored: m.stored}
}

// restoring returns the chain that can restore an offset, or nil.
func (b *branch) restoring(offset uint64) *chain {
	for _, c := range b.chains {
		if c.restorable() && c.start() <= offset && offset <= c.to {
			return c
		}
	}
	return nil
}

// newest returns the last chain that can be restored, or nil.
func (b *branch) newest() *chain {
	for _, c := range slices.Backward(b.chains) {
		if c.restorable() {
			return c
		}
	}
	return nil
}

// last returns the object that reaches furthest.
func (b *branch) last() *object {
	return slices.MaxFunc(b.parts, func(p, q piece) int {
		return cmp.Or(cmp.Compare(p.to, q.to), cmp.Compare(p.object.stored, q.object.stored))
	}).object
}

func lastOf[T any](s []T) T { return s[len(s)-1] }
