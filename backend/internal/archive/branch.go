package archive

import (
	"cmp"
	"slices"
)

// inventory is all that planning knows. It does not change: new knowledge makes a new inventory.
type inventory struct {
	terms   []Term               // the newest first
	objects map[string][]*object // by replication id, in the order of their names
	links   []link
	lineage lineage
	damaged []*damage
	now     int64 // the time of the listing, by this machine's clock
}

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
		for _, r := range v.fill(&b, endless) {
			covered[r.id] = branch{parent: &b, base: r.until}
		}
		all = append(all, &b)
	}
	add(branch{}, first)
	for _, t := range v.terms {
		fork := covered[t.ID]
		if !fork.undone() || slices.ContainsFunc(v.objects[t.ID], func(o *object) bool { return o.to > fork.base }) {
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
	b.chains = connect(v.intact(b.parts))
	for _, c := range b.chains {
		c.date(b.inherited(c), v.now)
	}
	return relatives
}

func (v *inventory) intact(parts []piece) []piece {
	if len(v.damaged) == 0 {
		return parts
	}
	bad := map[*object]bool{}
	for _, d := range v.damaged {
		bad[d.object] = true
	}
	return slices.DeleteFunc(slices.Clone(parts), func(p piece) bool { return bad[p.object] })
}

// inherited returns the first mark of a chain that continues a restorable chain of b's parent, and otherwise nil.
func (b *branch) inherited(c *chain) *mark {
	if !b.undone() || c.from > b.base {
		return nil
	}
	before := b.parent.restoring(b.base)
	if before == nil {
		return nil
	}
	m := before.markAt(c.from)
	return &mark{from: c.from, to: c.from, time: m.time, stored: m.stored}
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

// sortTerms puts the term of the surviving history first. The rules:
//
//  1. A term that another one names as its predecessor comes after those that have no successor.
//  2. The higher epoch is newer, unless the lower one began after its end by both clocks. The group was then
//     started from older disks, and counts its epochs again.
//  3. Within an epoch, the term that was written last is newer.
func (v *inventory) sortTerms() {
	succeeded := map[string]bool{}
	for _, k := range v.links {
		succeeded[k.other] = true
	}
	slices.SortStableFunc(v.terms, func(a, b Term) int {
		return cmp.Or(compareBools(succeeded[a.ID], succeeded[b.ID]), v.compareTerms(b, a))
	})
}

func (v *inventory) compareTerms(a, b Term) int {
	if a.Epoch > b.Epoch {
		return -v.compareTerms(b, a)
	}
	first, last := v.objects[a.ID][0], lastOf(v.objects[b.ID])
	switch {
	case a.Epoch == b.Epoch:
		return compareWritten(lastOf(v.objects[a.ID]), last, v.now)
	case first.time > last.time && first.stored > last.stored && first.time <= v.now+slack:
		return 1
	}
	return -1
}

// compareWritten orders objects that have no common history. The store's clock decides, unless it was ahead
// of the present, or both objects may be copies. The offsets break a tie.
func compareWritten(a, b *object, now int64) int {
	byStore := cmp.Or(cmp.Compare(a.stored, b.stored), cmp.Compare(a.fraction, b.fraction))
	delay := min(a.stored-a.time, b.stored-b.time)
	if together := max(a.stored-b.stored, b.stored-a.stored) <= 1; delay > slack || together && (delay > rounding || a.time != b.time) {
		byStore = 0
	}
	return cmp.Or(compareBools(b.stored > now+slack, a.stored > now+slack), byStore, cmp.Compare(a.time, b.time), cmp.Compare(a.to, b.to))
}

// compareBools orders false before true.
func compareBools(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return 1
	}
	return -1
}

func lastOf[T any](s []T) T { return s[len(s)-1] }
