package types

import (
	"math"
	"unsafe"
)

// Dict is a chained hash table of byte strings stored entirely in an Arena, so the garbage collector
// sees one small struct, however many entries there are. It holds the keys of a database, or a hash,
// set or sorted set that is too big for a compact encoding. Like Redis's dict it rehashes
// incrementally, one bucket per operation, so no single command pays for a resize.
//
// Each entry is one allocation, with a 16-byte header, the key and the value. The entry's Ref (its
// address in the arena) stays the same until the entry is deleted or its value outgrows the
// allocation. Only SetValue, Resize and Put change a value's length.
//
// Byte slices from a Dict are valid until its next change.
type Dict struct {
	a      *Arena
	tables [2]table // the second is empty unless a rehash is in progress
	moved  int      // number of buckets of tables[0] already rehashed; -1 if no rehash is in progress
	paused uint16   // number of Pause calls not yet matched by Resume; rehashing stops while it is above 0
	shrunk bool     // since the last repack, an entry was removed or shortened, or more were expected
	warmth byte     // sum of the bytes read for prefetching; storing it keeps the compiler from removing the reads

	generation uint32      // incremented for each snapshot of this Dict; new entries record it, so the snapshot skips them
	frozen     *frozenDict // the point-in-time view that a snapshot is reading, or nil

	expiries  *ExpiryIndex // the hash fields that have an expiry; nil until a field gets one
	positions *positionSet // the SCAN positions of the entries in scattered tables; nil until a table is scattered
}

// table is a bucket array in the arena. Its slice points outside the Go heap.
type table struct {
	ref       Ref
	scattered bool   // the buckets are not in SCAN order; see dict_scatter.go
	crowded   bool   // the table is plain and has had a chain that was too long
	extraLots uint16 // see Dict.Random
	buckets   []Ref  // length is 0 or a power of two
	used      int
}

// entry is the header of a Dict entry. The key and the value follow it in the same allocation.
type entry struct {
	next Ref
	meta uint32
	klen uint32
	vlen uint32
}

// EntryHeader is the per-entry overhead in bytes.
const EntryHeader = int(unsafe.Sizeof(entry{}))

const (
	entryHeader = EntryHeader
	minBuckets  = 4
)

// NewDict returns an empty dictionary, which occupies nothing in the arena.
func NewDict(a *Arena) *Dict { return &Dict{a: a, moved: -1} }

// Len returns the number of entries.
func (d *Dict) Len() int { return d.tables[0].used + d.tables[1].used }

// Arena returns the arena that holds the entries.
func (d *Dict) Arena() *Arena { return d.a }

// Key returns the entry's key.
func (d *Dict) Key(e Ref) []byte {
	h := d.at(e)
	return unsafe.Slice((*byte)(unsafe.Add(unsafe.Pointer(h), entryHeader)), h.klen)
}

// Value returns the entry's value. Its bytes may be changed, its length may not.
func (d *Dict) Value(e Ref) []byte {
	h := d.at(e)
	return unsafe.Slice((*byte)(unsafe.Add(unsafe.Pointer(h), entryHeader+int(h.klen))), h.vlen)
}

// Meta returns the 32 bits of metadata that the Dict's user can store in entry e; they are initially
// 0. In the Dict of a hash, set or sorted set, the bits are reserved for snapshots (see frozenDict)
// and for metaExpires.
func (d *Dict) Meta(e Ref) uint32 { return d.at(e).meta }

// SetMeta sets the 32 bits of metadata in entry e; see Meta.
func (d *Dict) SetMeta(e Ref, m uint32) { d.at(e).meta = m }

// Size returns the bytes the entry's block takes from the arena.
func (d *Dict) Size(e Ref) int { return d.a.Cap(e) }

// Overhead returns the bytes the tables take, without the entries.
func (d *Dict) Overhead() int {
	return int(unsafe.Sizeof(*d)) + (len(d.tables[0].buckets)+len(d.tables[1].buckets))*4 + d.positions.memory()
}

// Find returns the entry of key, or 0 if there is none.
func (d *Dict) Find(key []byte) Ref {
	d.step()
	return d.find(d.hash(key), key)
}

// Peek is like Find but does not advance a rehash, for readers that must not modify the tables.
func (d *Dict) Peek(key []byte) Ref { return d.find(d.hash(key), key) }

// Insert adds an entry with room for vlen bytes of value, which the caller
// fills in. The key must be new. It returns 0 when there is no space.
func (d *Dict) Insert(key []byte, vlen int) Ref {
	d.step()
	return d.insert(d.hash(key), key, vlen)
}

// FindOrInsert returns the entry of key, or adds it with room for vlen bytes
// of value. The Ref is 0 when there is no space.
func (d *Dict) FindOrInsert(key []byte, vlen int) (e Ref, added bool) {
	d.step()
	h := d.hash(key)
	if e = d.find(h, key); e != 0 {
		return e, false
	}
	e = d.insert(h, key, vlen)
	return e, e != 0
}

// Put sets key to value. It returns the key's entry and whether the key is new. If the arena is out of
// memory, it returns entry 0 and changes nothing.
func (d *Dict) Put(key, value []byte) (e Ref, added bool) {
	e, added = d.FindOrInsert(key, len(value))
	switch {
	case e == 0:
	case added:
		copy(d.Value(e), value)
	case d.immutable(e), d.a.Pinned(e):
		e = d.replace(e, value)
	default:
		e = d.SetValue(e, value)
	}
	return e, added
}

// replace is like SetValue, but stores the value in a new entry and removes e. It does not overwrite
// the old value, which a snapshot or an unsent reply may still need.
func (d *Dict) replace(e Ref, value []byte) Ref {
	fresh := d.Insert(d.Key(e), len(value))
	if fresh != 0 {
		copy(d.Value(fresh), value)
		d.Remove(e)
	}
	return fresh
}

// SetValue replaces the entry's value and returns the entry's new Ref. If there is no space, it returns
// 0 and changes nothing. value may alias the old value only if it is not longer.
func (d *Dict) SetValue(e Ref, value []byte) Ref {
	if e = d.ResizeRoom(e, len(value), len(value), 0); e != 0 {
		copy(d.Value(e), value)
	}
	return e
}

// Resize sets the length of the entry's value to n, keeping the bytes that fit, and returns the entry's
// new Ref. Added bytes are uninitialized. If there is no space, it returns 0 and changes nothing.
func (d *Dict) Resize(e Ref, n int) Ref {
	return d.ResizeRoom(e, n, n, n)
}

// ResizeRoom is like Resize, but preserves only the bytes [0:keep] of the value. If it reallocates the
// entry, it reserves "room" bytes (at least n) for the value, so that a growing value is not copied on
// every write.
func (d *Dict) ResizeRoom(e Ref, n, room, keep int) Ref {
	if e == 0 {
		return 0
	}
	h := d.at(e)
	if n == int(h.vlen) && room == n {
		return e
	}
	head := entryHeader + int(h.klen)
	if uint64(head)+uint64(room) > math.MaxUint32 {
		return 0
	}
	if c := d.a.Cap(e); head+n > c || c > 2*(head+room) {
		link := d.linkTo(e)
		to := d.a.Realloc(e, head+min(keep, int(h.vlen)), head+room)
		if to == 0 {
			return 0
		}
		*link = to
		d.Moved(e, to)
		e = to
	}
	d.at(e).vlen = uint32(n)
	return e
}

// Room returns how long the entry's value can become without moving the entry.
func (d *Dict) Room(e Ref) int { return d.a.Cap(e) - entryHeader - int(d.at(e).klen) }

// Delete removes key and reports whether it was there.
func (d *Dict) Delete(key []byte) bool {
	e := d.Find(key)
	if e != 0 {
		d.Remove(e)
	}
	return e != 0
}

// Remove deletes an entry of this dictionary.
func (d *Dict) Remove(e Ref) {
	d.Unlink(e)
	d.free(e)
}

// Unlink removes entry e from the table without freeing it. The caller must free the entry's memory.
func (d *Dict) Unlink(e Ref) {
	link, t := d.locate(e)
	*link = d.at(e).next
	t.used--
	d.shrunk = true
	if d.scattered() {
		d.forgetPosition(e)
	}
	d.Rehash(removalStep)
	d.shrink()
}

func (d *Dict) hash(key []byte) uint64 { return d.a.hashKey.hash(key) }

func (d *Dict) at(e Ref) *entry { return (*entry)(d.a.ptr(e)) }

// home returns the table and the bucket for the hash h. The Dict must have a table.
func (d *Dict) home(h uint64) (t *table, bucket *Ref) {
	t = &d.tables[0]
	i := d.slot(t, h)
	if i < d.moved {
		t = &d.tables[1]
		i = d.slot(t, h)
	}
	return t, &t.buckets[i]
}

func (d *Dict) find(h uint64, key []byte) Ref {
	if len(d.tables[0].buckets) == 0 {
		return 0
	}
	_, bucket := d.home(h)
	for e := *bucket; e != 0; {
		en := d.at(e)
		if int(en.klen) == len(key) && string(d.Key(e)) == string(key) {
			return e
		}
		e = en.next
	}
	return 0
}

func (d *Dict) insert(h uint64, key []byte, vlen int) Ref {
	if uint64(len(key))+uint64(vlen) > math.MaxUint32-uint64(entryHeader) || !d.makeRoom() {
		return 0
	}
	e := d.a.Alloc(entryHeader + len(key) + vlen)
	if e == 0 {
		return 0
	}
	t, b := d.home(h)
	if t.scattered && !d.positions.add(position(h)) {
		d.a.Free(e)
		return 0
	}
	*d.at(e) = entry{next: *b, meta: d.generation, klen: uint32(len(key)), vlen: uint32(vlen)}
	copy(d.Key(e), key)
	*b = e
	t.used++
	d.checkChain(t, e)
	if t.crowded && d.moved < 0 {
		d.startRehash(len(t.buckets))
	}
	return e
}

// linkTo returns the pointer to e: its bucket, or the next field of the previous entry.
func (d *Dict) linkTo(e Ref) *Ref {
	link, _ := d.locate(e)
	return link
}

func (d *Dict) locate(e Ref) (link *Ref, t *table) {
	for t, link = d.home(d.hash(d.Key(e))); *link != 0; link = &d.at(*link).next {
		if *link == e {
			return link, t
		}
	}
	panic("types: entry does not belong to this Dict")
}
