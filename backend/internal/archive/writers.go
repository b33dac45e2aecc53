package archive

import (
	"cmp"
	"slices"
	"strings"

	"holdfast/backend/internal/repl"
)

// Branch describes the history of one writer. A group has several if a clone of it uses the same store.
type Branch struct {
	ID     string   // the replication id of its newest master
	State  string   // the first that applies of Dismissed, Contested, Copied and Original, or empty
	Copy   bool     // it began on copied disks
	Others []string // the other writers; empty while the store has nothing of this master
}

// Branch returns the branch that a Catalog from Open restores.
func (c *Catalog) Branch() Branch {
	id := c.view.terms[0].ID
	if slices.Contains(c.view.original, id) {
		return Branch{ID: id, State: Original}
	}
	return c.view.describe(id)
}

// BranchOf returns the branch of the master with the history h.
func (c *Catalog) BranchOf(h *repl.History) Branch { return c.view.withHistory(h).describe(h.ID) }

func (v *inventory) describe(id string) Branch {
	b := Branch{ID: id, Copy: v.marked(id, Copied)}
	if i := slices.Index(v.writers, id); i >= 0 {
		b.Others = slices.Concat(v.writers[:i], v.writers[i+1:])
	}
	switch {
	case v.marked(id, Dismissed):
		b.State = Dismissed
	case len(v.writers) > 1:
		b.State = Contested
	case b.Copy:
		b.State = Copied
	}
	return b
}

// rivals reports whether the streams of two terms have different writers. Each must have objects beyond their fork.
//
//  1. They have one writer if a process has seen masters of both alive. That is a failover, however long the old
//     master continued to write: a copy of a disk has seen none.
//  2. They have two if a master of one has seen a term of the other appear. This needs no clock.
//  3. They have two if each has grown after the other began.
func (v *inventory) rivals(a, b string) bool {
	ours, theirs := v.beyond(a, b), v.beyond(b, a)
	failover := slices.ContainsFunc(ours, func(id string) bool { return v.akin(id, theirs) })
	if failover || !slices.Contains(ours, a) || !slices.Contains(theirs, b) {
		return false
	}
	return v.met(ours, theirs) || v.met(theirs, ours) || v.outlasts(a, theirs) && v.outlasts(b, ours)
}

// akin reports whether only failovers separate a term from one of some others.
func (v *inventory) akin(id string, others []string) bool {
	return slices.ContainsFunc(others, func(other string) bool { return v.kin.root(id) == v.kin.root(other) })
}

// met reports whether one of some masters has seen one of some other terms appear.
func (v *inventory) met(masters, others []string) bool {
	return slices.ContainsFunc(v.markers, func(m Marker) bool {
		return m.kind == met && slices.Contains(masters, m.id) && slices.Contains(others, m.other)
	})
}

// beyond returns the terms that have objects on id's side of its fork with other.
func (v *inventory) beyond(id, other string) (ids []string) {
	fork := v.lineage.shared(id, other)
	for _, r := range v.lineage.relatives(id, fork) {
		if last := v.last[r.id]; last != nil && last.to > fork {
			ids = append(ids, r.id)
		}
	}
	return ids
}

// outlasts reports whether a term has grown after the first of some others began, by both clocks. In a copy of the
// store only the masters' clocks count.
func (v *inventory) outlasts(id string, others []string) bool {
	other := slices.MinFunc(others, func(a, b string) int { return cmp.Compare(v.objects[a][0].to, v.objects[b][0].to) })
	last, first := v.last[id], v.objects[other][0]
	began := cmp.Or(v.began[other], first.time+maxSkew) // 0.2.0 does not state rule 1, so its failovers get a margin
	copies := min(last.stored-last.time, first.stored-began) > maxSkew
	return last.time > began && last.time <= v.now+maxSkew && (copies || compareStored(last, first) > 0)
}

// recentBranches is the number of branches whose rivals are sought. To compare all pairs would take cubic time.
const recentBranches = 4

// findWriters notes the newest term of each writer, and of each dismissed branch.
func (v *inventory) findWriters() {
	var tips []string // the last terms of all other branches, the newest first
	for _, b := range newView(v).all {
		if !v.marked(b.id, Dismissed) {
			tips = append(tips, b.id)
		} else {
			v.dismissed = append(v.dismissed, b.id)
		}
	}
	recent := tips[:min(len(tips), recentBranches)]
	for _, id := range tips {
		rival := func(other string) bool { return v.rivals(id, other) }
		if !slices.ContainsFunc(v.writers, func(w string) bool { return !rival(w) }) && slices.ContainsFunc(recent, rival) {
			v.writers = append(v.writers, id)
		}
	}
	if len(tips) > 0 && !slices.Contains(v.writers, tips[0]) {
		v.writers = append(v.writers, tips[0])
	}
	if len(v.writers) == 1 && v.marked(tips[0], Copied) {
		v.findOriginal(tips[0])
	}
}

// findOriginal notes the history that a copy has left, if that has grown since the fork. Its group may only be idle or
// stopped. Otherwise the copy continues all of it, as after a move to other machines.
func (v *inventory) findOriginal(copyID string) {
	others := slices.DeleteFunc(slices.Clone(v.terms), func(t Term) bool { return v.marked(t.ID, Copied) || v.marked(t.ID, Dismissed) })
	if len(others) == 0 {
		return
	}
	if id := slices.MaxFunc(others, v.compareTerms).ID; v.last[id].to > v.lineage.shared(id, copyID) {
		v.original = []string{id}
	}
}

// seenBy returns the inventory in which a term survives, and the other writers have no branches.
func (v *inventory) seenBy(id string) *inventory {
	next := *v
	next.terms, next.foreign = slices.Clone(v.terms), nil
	slices.SortStableFunc(next.terms, func(a, b Term) int { return compareBools(b.ID == id, a.ID == id) })
	for _, t := range v.terms {
		if slices.Contains(v.writers, t.ID) || v.marked(t.ID, Dismissed) || v.rivals(id, t.ID) {
			next.foreign = append(next.foreign, v.beyond(t.ID, id)...)
		}
	}
	return &next
}

// HasTerm reports whether the master with a replication id has stored an object.
func (c *Catalog) HasTerm(id string) bool { return c.view.last[id] != nil }

// Strangers returns the terms that may be another writer's, for a process that has seen the given masters alive.
func (c *Catalog) Strangers(seen []string) (ids []string) {
	for _, t := range c.view.terms {
		if !c.view.akin(t.ID, seen) && !c.view.marked(t.ID, Dismissed) {
			ids = append(ids, t.ID)
		}
	}
	return ids
}

// Lacks reports whether an entry of the group's directory is a term or marker that c does not have. A directory can
// precede its first object.
func (c *Catalog) Lacks(entry string) bool {
	t, isTerm := parseTerm(c.group, strings.TrimSuffix(entry, "/"))
	m, isMarker := parseMarker(c.group + "/" + entry)
	return isTerm && !c.HasTerm(t.ID) || isMarker && !slices.Contains(c.view.markers, m)
}
