package archive

import (
	"slices"
	"sort"
)

// chain is a part of a branch without a hole.
type chain struct {
	from, to  uint64
	pieces    []piece   // of segments; each begins where the one before it ends
	snapshots []*object // by offset
	empty     []uint64  // the offsets of its empty segments
	readings  []reading // from the first offset that can be restored; empty if there is none
}

// connect divides parts, which are sorted by their first offset, into chains. Of overlapping segments it
// takes as few as possible.
func connect(parts []piece) (chains []*chain) {
	for len(parts) > 0 {
		c := &chain{from: parts[0].from, to: parts[0].from}
		for len(parts) > 0 && parts[0].from <= c.to {
			parts = c.extend(parts)
		}
		chains = append(chains, c)
	}
	return chains
}

// extend consumes the parts that begin within c, and appends the one that reaches furthest.
func (c *chain) extend(parts []piece) (rest []piece) {
	best := piece{to: c.to}
	for ; len(parts) > 0 && parts[0].from <= c.to; parts = parts[1:] {
		if p := parts[0]; p.object.snapshot {
			c.snapshots = append(c.snapshots, p.object)
		} else if p.to > best.to {
			best = p
		} else if p.object.length() == 0 {
			c.empty = append(c.empty, p.to)
		}
	}
	if best.object != nil {
		c.pieces = append(c.pieces, piece{best.object, c.to, best.to})
		c.to = best.to
	}
	return parts
}

func (c *chain) restorable() bool { return len(c.readings) > 0 }

// start returns the first offset that a restorable chain restores.
func (c *chain) start() uint64 { return c.readings[0].to }

// restarted reports whether a master began c after a gap. It then stores an empty segment and a snapshot at
// one offset, though the snapshot may never arrive. Otherwise an object at the beginning of c is gone.
func (c *chain) restarted() bool {
	if len(c.snapshots) == 0 {
		return slices.Contains(c.empty, c.from)
	}
	return slices.Contains(c.empty, c.snapshots[0].to)
}

// first returns the object with which c begins.
func (c *chain) first() *object {
	if len(c.pieces) == 0 {
		return c.snapshots[0]
	}
	return c.pieces[0].object
}

// between returns the pieces that hold exactly the stream between two offsets of c.
func (c *chain) between(from, to uint64) []piece {
	if from >= to {
		return nil
	}
	pieces := slices.Clone(c.pieces[c.reaching(from+1) : c.reaching(to)+1])
	pieces[0].from, pieces[len(pieces)-1].to = from, to
	return pieces
}

// reaching returns the index of the first piece that ends at offset or after it.
func (c *chain) reaching(offset uint64) int {
	return sort.Search(len(c.pieces), func(i int) bool { return c.pieces[i].to >= offset })
}

// snapshotsUpTo returns the snapshots at offset and before it.
func (c *chain) snapshotsUpTo(offset uint64) []*object {
	return c.snapshots[:sort.Search(len(c.snapshots), func(i int) bool { return c.snapshots[i].to > offset })]
}

// position names an offset of c by a term whose stream contains it.
func (c *chain) position(offset uint64) string {
	if len(c.pieces) == 0 {
		return c.snapshots[0].term.position(offset)
	}
	return c.pieces[c.reaching(offset)].object.term.position(offset)
}

// plan lists what a restore reads.
type plan struct {
	snapshot *object
	pieces   []piece
}

// plan returns the cheapest way to an offset at or after the chain's first snapshot.
func (c *chain) plan(offset uint64) plan {
	snapshot := lastOf(c.snapshotsUpTo(offset))
	return plan{snapshot, c.between(snapshot.to, offset)}
}

func (r plan) size() int64 {
	size := r.snapshot.size
	for _, p := range r.pieces {
		size += p.object.size
	}
	return size
}
