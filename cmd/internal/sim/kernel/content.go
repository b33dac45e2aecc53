package kernel

import (
	"math/rand/v2"
	"slices"
)

// sectorSize is the unit that a disk writes completely or not at all.
const sectorSize = 512

// content is what a power cut can leave of a file. The host's file has what reads show.
type content struct {
	durable []byte
	pending []write
	settled int   // counts the writes that have left pending
	flaws   []int // offsets at which the disk lacks what was written, although the file extends beyond them
}

// write is a change of a file. Without data, it truncates the file to the offset.
type write struct {
	offset int
	data   []byte
}

func (w write) end() int { return w.offset + len(w.data) }

// written counts all writes so far.
func (c *content) written() int { return c.settled + len(c.pending) }

// settle ends the writes up to a result of written. It stores the parts in the sectors that arrive. The size changes
// regardless, so the other parts read as zeros, or as what they should have replaced.
func (c *content) settle(upTo int, arrives func(sector int) bool) {
	n := max(upTo-c.settled, 0)
	for _, w := range c.pending[:n] {
		if w.data == nil || w.end() > len(c.durable) {
			c.resize(w.end())
		}
		for from, to := w.offset, 0; from < w.end(); from = to {
			to = min((from/sectorSize+1)*sectorSize, w.end())
			if arrives(from / sectorSize) {
				copy(c.durable[from:to], w.data[from-w.offset:])
				c.mend(from, to)
			} else {
				c.flaws = append(c.flaws, from)
			}
		}
	}
	c.pending, c.settled = slices.Delete(c.pending, 0, n), c.settled+n
}

func allSectors(int) bool { return true }
func noSector(int) bool   { return false }

func (c *content) resize(size int) {
	c.mend(size, len(c.durable))
	c.durable = append(c.durable, make([]byte, max(size-len(c.durable), 0))...)[:size]
}

func (c *content) mend(from, to int) {
	c.flaws = slices.DeleteFunc(c.flaws, func(at int) bool { return from <= at && at < to })
}

// cutPower keeps the pending writes up to some point, which may be inside one. A disk that tears also leaves out
// sectors before that point.
func (c *content) cutPower(r *rand.Rand, tears bool) {
	if len(c.pending) == 0 {
		return
	}
	kept := []int{0, len(c.pending), r.IntN(len(c.pending) + 1)}[r.IntN(3)]
	if c.pending = c.pending[:kept]; kept > 0 && r.IntN(2) == 0 {
		last := &c.pending[kept-1]
		if end := (last.offset + r.IntN(len(last.data)+1)) / sectorSize * sectorSize; end > last.offset {
			last.data = last.data[:end-last.offset]
		}
	}
	stale, odds := map[int]bool{}, 1<<r.IntN(4)
	c.settle(c.written(), func(sector int) bool { // a sector that lacks one write lacks the later ones too
		stale[sector] = stale[sector] || tears && r.IntN(odds) == 0
		return !stale[sector]
	})
}
