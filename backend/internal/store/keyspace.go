package store

import (
	"encoding/binary"

	"holdfast/backend/internal/store/types"
)

// Layout of the 32-bit metadata of a key's entry (Dict.Meta): 24 bits of LRU or LFU data, then the
// value's type and flags.
const (
	metaClock     = 1<<24 - 1
	metaTypeShift = 24
	metaType      = 7 << metaTypeShift
	metaPhase     = 1 << 27 // this bit differs from Store.phase while the running snapshot has yet to visit the entry
	metaTTL       = 1 << 28 // the key has an expiry, which is stored after the value
	metaLarge     = 1 << 29 // the value is a large collection, stored as an index into heap.large
	metaRaw       = 1 << 30 // a string that was changed in place
	metaRepack    = 1 << 31 // the key is listed in keyspace.repacks
)

const (
	rootSize    = 4 + 1 // bytes of a reference to a collection: 4 for its address or table index, 1 for its encoding
	trailerSize = 8 + 4 // bytes after the value of a key with a TTL: expiry in Unix ms, slot in ttlIndex
)

// keyspace holds the keys of one database. The value of each dict entry begins with the payload: the
// bytes of a string, or a reference to a collection (its root). If the key has an expiry, a trailer
// with the expiry follows.
type keyspace struct {
	h       *heap
	dict    *types.Dict
	ttl     ttlIndex
	hashes  *types.ExpiryIndex // the hashes that have a field with an expiry, by the earliest such time
	repacks repackQueue
	walkDB  int // index that this database had when the running snapshot began

	ageCursor uint64 // scan cursor of AgeClocks

	cursor  uint64 // scan cursor with which clearStep frees the keyspace after a flush
	emptied bool   // clearStep, which frees a flushed database in steps, has freed all values
	keys    int    // number of keys when clearStep began to free the flushed database
}

func newKeyspace(h *heap) *keyspace {
	ks := &keyspace{h: h, dict: types.NewDict(h.arena), ttl: ttlIndex{arena: h.arena}, hashes: types.NewExpiryIndex(h.arena)}
	ks.repacks.keys = types.NewDict(h.arena)
	return ks
}

func typeOf(meta uint32) Type { return Type(meta & metaType >> metaTypeShift) }

func (ks *keyspace) typeOf(e types.Ref) Type { return typeOf(ks.dict.Meta(e)) }

func (ks *keyspace) setMeta(e types.Ref, clear, set uint32) {
	ks.dict.SetMeta(e, ks.dict.Meta(e)&^clear|set)
}

func (ks *keyspace) payload(e types.Ref) []byte {
	v := ks.dict.Value(e)
	if ks.dict.Meta(e)&metaTTL != 0 {
		return v[:len(v)-trailerSize]
	}
	return v
}

// insert adds a key that a lookup did not find, and calls Hooks.Added. On a writable replica the key
// may still have an expired entry, which lookups hide. insert deletes that entry first; otherwise the
// table would contain the key twice.
func (db *DB) insert(key []byte, n int, meta uint32, expire int64) types.Ref {
	if db.s.expiry == ExpiryHide {
		if hidden := db.ks.dict.Find(key); hidden != 0 {
			db.expireNow(hidden)
		}
	}
	if f := db.s.Hooks.Added; f != nil {
		f(db.index, key)
	}
	db.s.assist()
	if w := db.s.walk; w != nil {
		w.lag++
	}
	return db.ks.insert(key, n, meta, expire)
}

// insert adds a new key with room for a value of n bytes. expire is in Unix ms, or 0 for no expiry. It
// returns the new entry, or 0 if there is no space.
func (ks *keyspace) insert(key []byte, n int, meta uint32, expire int64) types.Ref {
	if expire == 0 {
		e := ks.dict.Insert(key, n)
		if e != 0 {
			ks.dict.SetMeta(e, meta)
		}
		return e
	}
	e := ks.dict.Insert(key, n+trailerSize)
	if e == 0 {
		return 0
	}
	slot, ok := ks.ttl.add(e, expire)
	if !ok {
		ks.dict.Remove(e)
		return 0
	}
	ks.dict.SetMeta(e, meta|metaTTL)
	ks.setTrailer(e, expire, slot)
	return e
}

// resize changes the length of the value in entry e to n bytes. The parameter room is the capacity to
// reserve for the value. resize returns the entry, which may have moved, or 0 if there is no space.
func (ks *keyspace) resize(e types.Ref, n, room int) types.Ref {
	return ks.resizeKeeping(e, n, room, n)
}

// resizeKeeping changes the length of the value in entry e to n bytes, like resize, but preserves only
// the bytes [0:keep] of the value.
func (ks *keyspace) resizeKeeping(e types.Ref, n, room, keep int) types.Ref {
	if ks.dict.Meta(e)&metaTTL == 0 {
		return ks.dict.ResizeRoom(e, n, room, keep)
	}
	expire, slot := ks.trailer(e)
	e = ks.dict.ResizeRoom(e, n+trailerSize, room+trailerSize, keep)
	if e != 0 {
		ks.setTrailer(e, expire, slot)
		ks.ttl.set(slot, e)
	}
	return e
}

// value returns the value of the entry.
func (ks *keyspace) value(e types.Ref) Value {
	meta := ks.dict.Meta(e)
	v := Value{Type: typeOf(meta), space: ks.h.space}
	if v.Type == String {
		v.Bytes = ks.payload(e)
	} else {
		v.Root = ks.root(e)
	}
	return v
}

// root returns the encoding and the location of the collection in entry e.
func (ks *keyspace) root(e types.Ref) types.Root {
	b := ks.dict.Value(e)
	at := binary.LittleEndian.Uint32(b)
	r := types.Root{Encoding: types.Encoding(b[4])}
	if ks.dict.Meta(e)&metaLarge != 0 {
		r.Large = *ks.h.large.at(at)
	} else {
		r.Ref = types.Ref(at)
	}
	return r
}

// setRoot makes entry e refer to collection r. It does not free the collection that e referred to
// before. The caller must free that collection, unless r is the same collection after a modification.
func (ks *keyspace) setRoot(e types.Ref, r types.Root) {
	b := ks.dict.Value(e)
	at := binary.LittleEndian.Uint32(b)
	wasLarge := ks.dict.Meta(e)&metaLarge != 0
	switch {
	case r.Large == nil && wasLarge:
		ks.h.large.drop(at)
		ks.setMeta(e, metaLarge, 0)
	case r.Large != nil && !wasLarge:
		at = ks.h.large.keep(r.Large)
		ks.setMeta(e, 0, metaLarge)
	case r.Large != nil:
		*ks.h.large.at(at) = r.Large
	}
	if r.Large == nil {
		at = uint32(r.Ref)
	}
	binary.LittleEndian.PutUint32(b, at)
	b[4] = byte(r.Encoding)
}

// forgetRoot frees entry e's slot in heap.large, the table of large collections. It does nothing if e
// holds no large collection.
func (ks *keyspace) forgetRoot(e types.Ref) {
	if ks.dict.Meta(e)&metaLarge != 0 {
		ks.h.large.drop(binary.LittleEndian.Uint32(ks.dict.Value(e)))
		ks.setMeta(e, metaLarge, 0)
	}
}
