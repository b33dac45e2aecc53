package store

import "holdfast/backend/internal/store/types"

// largeTable holds the Go objects of large collections. Entries are outside the Go heap, so they refer
// to these objects by index. The table is divided into pages. Compaction moves objects from partly
// used pages to the page that is being filled, so the table shrinks with the number of collections.
type largeTable struct {
	pages []*largePage // a page that has become empty is replaced with nil
	open  []uint32     // pages with a free slot; the last one is filled next
	used  int          // number of objects
	slots int          // number of slots in all allocated pages
}

type largePage struct {
	objects [largeSlots]types.Large
	free    []uint8
}

const (
	largeSlots = 256
	largeCost  = 128 // about the size of an object and its slot, in bytes
)

func (t *largeTable) at(i uint32) *types.Large { return &t.pages[i/largeSlots].objects[i%largeSlots] }

// keep stores an object and returns its index.
func (t *largeTable) keep(l types.Large) uint32 {
	if len(t.open) == 0 {
		t.open, t.pages = append(t.open, uint32(len(t.pages))), append(t.pages, nil)
	}
	page := t.filling()
	if t.pages[page] == nil {
		t.pages[page] = newLargePage()
		t.slots += largeSlots
	}
	p := t.pages[page]
	slot := p.free[len(p.free)-1]
	if p.free = p.free[:len(p.free)-1]; len(p.free) == 0 {
		t.open = t.open[:len(t.open)-1]
	}
	p.objects[slot] = l
	t.used++
	return page*largeSlots + uint32(slot)
}

func newLargePage() *largePage {
	p := &largePage{free: make([]uint8, largeSlots)}
	for i := range p.free {
		p.free[i] = uint8(i)
	}
	return p
}

func (t *largeTable) filling() uint32 { return t.open[len(t.open)-1] }

// drop removes the object at index i and makes its slot available for reuse.
func (t *largeTable) drop(i uint32) {
	page := i / largeSlots
	p := t.pages[page]
	if len(p.free) == 0 {
		t.open = append(t.open, page)
	}
	p.objects[i%largeSlots], p.free = nil, append(p.free, uint8(i%largeSlots))
	t.used--
	if len(p.free) == largeSlots && page != t.filling() {
		t.pages[page] = nil
		t.slots -= largeSlots
	}
}

// sparse reports whether compaction should move the object at index i: its page has free slots and is
// not the page that is being filled.
func (t *largeTable) sparse(i uint32) bool {
	page := i / largeSlots
	return len(t.pages[page].free) > 0 && page != t.filling()
}

// allocated estimates the total size in bytes of the Go objects in the table.
func (t *largeTable) allocated() int64 { return int64(t.used) * largeCost }

// active estimates the bytes taken by all slots in the table's allocated pages, whether used or free.
func (t *largeTable) active() int64 { return int64(t.slots) * largeCost }

// fragmented estimates how many bytes compaction would free.
func (t *largeTable) fragmented() int64 {
	return int64((t.slots-t.used)/largeSlots) * largeSlots * largeCost
}
