package archive

import (
	"fmt"
	"slices"
	"strings"
)

// view is an inventory with its branches.
type view struct {
	*inventory
	all []*branch // the surviving history first; empty without objects
}

func newView(v *inventory) *view {
	if len(v.terms) == 0 {
		return &view{inventory: v}
	}
	return &view{v, v.branches(v.terms[0].ID)}
}

// ranges lists earlier histories before later ones, and each before the writes that were undone in it.
func (v *view) ranges() (ranges []Range) {
	forks := map[*branch][]*branch{}
	for _, b := range slices.Backward(v.all) {
		forks[b.parent] = append(forks[b.parent], b)
	}
	var visit func(parent *branch)
	visit = func(parent *branch) {
		for _, b := range forks[parent] {
			ranges = append(ranges, b.ranges()...)
			visit(b)
		}
	}
	visit(nil)
	return ranges
}

// ranges returns a Range for each period of a chain in which the clock did not jump.
//
// A period may lie within one second, and then contains the beginning of none. At the end of the branch
// it stands for the next second, since no later write is known. Elsewhere only its position restores it.
func (b *branch) ranges() (ranges []Range) {
	for _, c := range b.chains {
		periods := c.periods()
		for i, r := range periods {
			switch r.Undone = b.undone(); {
			case !r.From.After(r.To):
			case r.Undone:
				r.From = r.To
			case i == len(periods)-1 && c.to == b.end:
				r.To = r.From
			default:
				continue
			}
			ranges = append(ranges, r)
		}
	}
	return ranges
}

func (c *chain) periods() (ranges []Range) {
	from, counted := uint64(0), 0
	for readings := c.readings; len(readings) > 0; {
		n, latest := 1, readings[0].time
		for ; n < len(readings) && !readings[n].jump; n++ {
			latest = max(latest, readings[n].time)
		}
		to := c.to
		if n < len(readings) {
			to = readings[n].from
		}
		r := Range{From: utc(readings[0].time + 1), To: utc(latest), End: c.position(to)}
		snapshots := c.snapshotsUpTo(to)
		r.count(snapshots[counted:], c.between(max(from, c.start()), to))
		ranges = append(ranges, r)
		readings, from, counted = readings[n:], to, len(snapshots)
	}
	return ranges
}

func (r *Range) count(snapshots []*object, pieces []piece) {
	r.Snapshots, r.Segments, r.Encrypted = len(snapshots), len(pieces), len(snapshots)+len(pieces) > 0
	for _, s := range snapshots {
		r.Bytes += s.size
		r.Encrypted = r.Encrypted && s.encrypted
	}
	for _, p := range pieces {
		r.Bytes += p.object.size
		r.Encrypted = r.Encrypted && p.object.encrypted
	}
}

// describeRanges says in a clause which times the ranges restore.
func describeRanges(ranges []Range) string {
	var periods []string
	for _, r := range ranges {
		if !r.Undone {
			periods = append(periods, fmt.Sprintf("%s to %s (ends at position %s)", formatSecond(r.From.Unix()), formatSecond(r.To.Unix()), r.End))
		}
	}
	if len(periods) == 0 {
		return "no time can be restored"
	}
	return "these times can be restored: " + abridge(periods, 10)
}

// abridge joins the last n items.
func abridge(items []string, n int) string {
	if len(items) <= n {
		return strings.Join(items, ", ")
	}
	return fmt.Sprintf("%s, and %d more", strings.Join(items[len(items)-n:], ", "), len(items)-n)
}

// restorable is describeRanges for v. It adds the surviving chains that no range shows.
func (v *view) restorable() string {
	ranges := v.ranges()
	shown := map[string]bool{}
	for _, r := range ranges {
		shown[r.End] = true
	}
	var others []string
	for _, c := range v.datedChains() {
		if end := c.position(c.to); !shown[end] {
			others = append(others, fmt.Sprintf("%s (within %s)", end, formatSecond(lastOf(c.readings).time)))
		}
	}
	if len(others) == 0 {
		return describeRanges(ranges)
	}
	return describeRanges(ranges) + "; these positions can be restored: " + abridge(others, 3)
}

// datedChains returns the chains that a time can refer to, the newest history first.
func (v *view) datedChains() (chains []*chain) {
	for _, b := range v.all {
		for _, c := range b.chains {
			if !b.undone() && c.restorable() {
				chains = append(chains, c)
			}
		}
	}
	return chains
}
