package archive

import (
	"cmp"
	"slices"
)

// sortTerms puts the term of the surviving history first. The rules:
//
//  1. A term that another one names as its predecessor comes after those that have no successor. A clone is
//     no successor, and a dismissed term comes last.
//  2. The higher epoch is newer, unless the lower one began after its end by both clocks. The group was then
//     started from older disks, and counts its epochs again.
//  3. Within an epoch, the term that was written last is newer.
func (v *inventory) sortTerms() {
	succeeded, dismissed := map[string]bool{}, map[string]bool{}
	for _, t := range v.terms {
		dismissed[t.ID] = v.marked(t.ID, Dismissed)
	}
	for _, k := range v.links {
		if succeeded[k.other] || dismissed[k.id] || v.last[k.id] == nil {
			continue
		}
		forks := v.last[k.other] != nil && v.last[k.other].to > k.until
		succeeded[k.other] = !forks || !v.rivals(k.id, k.other)
	}
	slices.SortStableFunc(v.terms, func(a, b Term) int {
		return cmp.Or(compareBools(dismissed[a.ID], dismissed[b.ID]), compareBools(succeeded[a.ID], succeeded[b.ID]), v.compareTerms(b, a))
	})
}

func (v *inventory) compareTerms(a, b Term) int {
	if a.Epoch > b.Epoch {
		return -v.compareTerms(b, a)
	}
	if a.Epoch == b.Epoch {
		return compareWritten(v.lastWritten(a), v.lastWritten(b), v.now)
	}
	first, last := v.objects[a.ID][0], v.lastWritten(b)
	if first.time > last.time && first.time <= v.now+maxSkew && compareWritten(first, last, v.now) > 0 {
		return 1
	}
	return -1
}

// lastWritten returns the object that dates the end of a term: of its last three, the one that was stored
// first. So an old term does not become the newest when someone replaces an object.
func (v *inventory) lastWritten(t Term) *object {
	objects := v.objects[t.ID]
	return slices.MinFunc(objects[max(0, len(objects)-3):], compareStored)
}

func compareStored(a, b *object) int {
	return cmp.Or(cmp.Compare(a.stored, b.stored), cmp.Compare(a.fraction, b.fraction))
}

// compareWritten orders objects that have no common history. The store's clock decides, unless it was ahead
// of the present, or both objects may be copies. The offsets break a tie.
func compareWritten(a, b *object, now int64) int {
	byStore := compareStored(a, b)
	if mayBeCopies(a, b) {
		byStore = 0
	}
	return cmp.Or(compareBools(b.stored > now+maxSkew, a.stored > now+maxSkew), byStore, cmp.Compare(a.time, b.time), cmp.Compare(a.to, b.to))
}

// mayBeCopies reports whether a copy explains the modification times of two objects better than a wrong clock
// of a master does.
func mayBeCopies(a, b *object) bool {
	delay := min(a.stored-a.time, b.stored-b.time)
	if distance(a.stored, b.stored) <= 1 {
		return delay > rounding || a.time != b.time
	}
	return delay > maxSkew || delay > rounding && distance(a.time, b.time) <= maxSkew
}

func distance(a, b int64) int64 { return max(a-b, b-a) }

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
