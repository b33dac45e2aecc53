package store

import "holdfast/backend/internal/store/types"

// Values of the expire parameter of Set. Any other value is the expiry in Unix ms.
const (
	NoExpire   int64 = 0  // the key does not expire
	KeepExpire int64 = -1 // an existing key keeps its expiry
)

// Get returns the string at key. ok is false if there is no such key; err is ErrWrongType if the
// key holds another type. The bytes are valid until the next change of the store.
func (db *DB) Get(key []byte) (value []byte, ok bool, err error) {
	return db.stringOf(db.read(key))
}

// Old is like Get for a command that is about to change the string, like Redis's lookupKeyWrite. It
// counts neither a hit nor a miss, and the change itself counts as the access.
func (db *DB) Old(key []byte) (value []byte, ok bool, err error) {
	return db.stringOf(db.find(key))
}

func (db *DB) stringOf(e types.Ref) (value []byte, ok bool, err error) {
	if e == 0 {
		return nil, false, nil
	}
	if db.ks.typeOf(e) != String {
		return nil, false, db.ks.mismatch(e)
	}
	return db.ks.payload(e), true, nil
}

// Set stores a string at key and replaces any former value. expire is NoExpire, KeepExpire or a time in
// Unix ms. value must not point into the store. If err is ErrNoSpace, nothing has changed.
func (db *DB) Set(key, value []byte, expire int64) error {
	e := db.write(key)
	if e == 0 {
		return db.add(key, value, expire)
	}
	ks := db.ks
	if ks.typeOf(e) == String {
		if e = ks.rewrite(e, len(value), 0); e == 0 {
			return ErrNoSpace
		}
	} else if e = db.toString(e, len(value)); e == 0 {
		return ErrNoSpace
	}
	copy(ks.payload(e), value)
	ks.setMeta(e, metaRaw, 0)
	if expire != KeepExpire && (expire != NoExpire || ks.dict.Meta(e)&metaTTL != 0) {
		if ks.setExpire(e, expire) == 0 {
			return ErrNoSpace
		}
	}
	db.changed(key)
	return nil
}

// add stores a string at a key that does not exist.
func (db *DB) add(key, value []byte, expire int64) error {
	e := db.insert(key, len(value), db.newMeta(String), max(expire, 0))
	if e == 0 {
		return ErrNoSpace
	}
	copy(db.ks.payload(e), value)
	db.changed(key)
	return nil
}

// Reserve creates key, which must not exist, with an uninitialized string of n bytes, and returns the
// string for the caller to fill. It returns nil if there is no space.
func (db *DB) Reserve(key []byte, n int, expire int64) []byte {
	e := db.insert(key, n, db.newMeta(String), max(expire, 0))
	if e == 0 {
		return nil
	}
	db.changed(key)
	return db.ks.payload(e)
}

// newMeta returns the metadata bits for a new entry of type t. They mark the entry as already visited
// by a running snapshot, which must not include keys created after it began.
func (db *DB) newMeta(t Type) uint32 {
	return db.s.newClock() | uint32(t)<<metaTypeShift | db.s.phase
}

// toString turns an entry with a collection into one with a string of n bytes, which the caller
// then writes.
func (db *DB) toString(e types.Ref, n int) types.Ref {
	ks := db.ks
	root := ks.root(e)
	size := max(n, rootSize) // do not shrink the entry yet: its first rootSize bytes refer to the collection, which is freed below
	moved := ks.resize(e, size, size)
	if moved == 0 {
		return 0
	}
	ks.hashes.Remove(ks.nextFieldExpiry(moved), e)
	ks.h.discard(root)
	ks.forgetRoot(moved)
	ks.setMeta(moved, metaType, uint32(String)<<metaTypeShift)
	return ks.resize(moved, n, n)
}

// Span is a part of a string: the bytes from one offset up to another.
type Span struct{ From, To int }

// Grow pads the string at key with zeroes to at least n bytes, creating the key if necessary, and
// reserves capacity for further growth. It returns the stored bytes, not a copy. Until its next call
// to the store, the caller may modify the added bytes and the given Spans. It must not modify other
// bytes, which a snapshot may still need.
func (db *DB) Grow(key []byte, n int, writes ...Span) ([]byte, error) {
	e := db.write(key)
	if e != 0 && db.ks.typeOf(e) != String {
		return nil, db.ks.mismatch(e)
	}
	if e != 0 {
		if e = db.ks.unpinned(e); e == 0 {
			return nil, ErrNoSpace
		}
	}
	for _, w := range writes {
		if !db.ks.h.arena.BeforeWrite(e, w.From, w.To) {
			return nil, ErrNoSpace
		}
	}
	old := 0
	if e == 0 {
		e = db.insert(key, n, db.newMeta(String), 0)
	} else if old = len(db.ks.payload(e)); old < n {
		e = db.ks.resize(e, n, roomFor(n))
	}
	if e == 0 {
		return nil, ErrNoSpace
	}
	value := db.ks.payload(e)
	if old < n {
		clear(value[old:])
	}
	db.ks.setMeta(e, 0, metaRaw)
	db.changed(key)
	return value, nil
}

// roomFor returns the capacity to allocate for a string that has grown to n bytes: half as much
// again, but at most n plus 1 MiB. Rounded up to a block, that is at most twice the block of a new string.
func roomFor(n int) int { return n + min(n/2, 1<<20) }

// Append adds value to the end of the string at key and returns the new length. It creates the key
// if necessary.
func (db *DB) Append(key, value []byte) (int, error) {
	e := db.write(key)
	if e == 0 {
		return len(value), db.add(key, value, NoExpire)
	}
	if db.ks.typeOf(e) != String {
		return 0, db.ks.mismatch(e)
	}
	old := len(db.ks.payload(e))
	n := old + len(value)
	if e = db.ks.resize(e, n, roomFor(n)); e == 0 {
		return 0, ErrNoSpace
	}
	copy(db.ks.payload(e)[old:], value)
	db.ks.setMeta(e, 0, metaRaw)
	db.changed(key)
	return n, nil
}

// SetRange writes value into the string at key, beginning at offset, and returns the new length. It
// fills a gap with zeroes.
func (db *DB) SetRange(key []byte, offset int, value []byte) (int, error) {
	b, err := db.Grow(key, offset+len(value), Span{offset, offset + len(value)})
	if err != nil {
		return 0, err
	}
	copy(b[offset:], value)
	return len(b), nil
}
