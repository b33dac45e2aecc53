package archive

import (
	"cmp"
	"math"
	"slices"

	"holdfast/backend/internal/repl"
)

// unlimited is the offset up to which a stream is identical to itself.
const unlimited = math.MaxUint64

// link says that the streams of two replication ids are identical up to an offset.
type link struct {
	id, other string
	until     uint64
}

func linksOf(id string, ancestors []repl.Ancestor) (links []link) {
	for _, a := range ancestors {
		links = append(links, link{id, a.ID, a.Until})
	}
	return links
}

// lineage has the links of each replication id. Two streams are identical up to the lowest offset on a path
// between them. The lineage keeps only the best path, so it is a forest.
type lineage map[string][]link

func newLineage(links []link) lineage {
	links = slices.Clone(links)
	slices.SortStableFunc(links, func(a, b link) int { return cmp.Compare(b.until, a.until) })
	l, trees := lineage{}, disjointSets{}
	for _, k := range links {
		if k.until > 0 && trees.join(k.id, k.other) {
			l[k.id] = append(l[k.id], k)
			l[k.other] = append(l[k.other], link{k.other, k.id, k.until})
		}
	}
	return l
}

// relative is a replication id whose stream is identical to a given one up to an offset.
type relative struct {
	id    string
	until uint64
}

// relatives returns id itself, and every id that shares its stream beyond the offset base.
func (l lineage) relatives(id string, base uint64) []relative {
	found, seen := []relative{{id, unlimited}}, map[string]bool{id: true}
	for i := 0; i < len(found); i++ {
		for _, k := range l[found[i].id] {
			if k.until > base && !seen[k.other] {
				seen[k.other] = true
				found = append(found, relative{k.other, min(found[i].until, k.until)})
			}
		}
	}
	return found
}

// shared returns the offset up to which two streams are identical.
func (l lineage) shared(id, other string) uint64 {
	for _, r := range l.relatives(id, 0) {
		if r.id == other {
			return r.until
		}
	}
	return 0
}

// disjointSets maps an id to another one of its set. One id of each set has no entry.
type disjointSets map[string]string

func (s disjointSets) root(id string) string {
	if next, ok := s[id]; ok {
		s[id] = s.root(next)
		return s[id]
	}
	return id
}

// join returns false if a and b are in one set already.
func (s disjointSets) join(a, b string) bool {
	if a, b = s.root(a), s.root(b); a != b {
		s[a] = b
	}
	return a != b
}
