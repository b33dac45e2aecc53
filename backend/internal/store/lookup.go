package store

import "holdfast/backend/internal/store/types"

// find returns the entry of key, or 0 if the key does not exist or has expired. On a master it deletes
// an expired key. All lookups go through find.
func (db *DB) find(key []byte) types.Ref {
	e := db.ks.dict.Find(key)
	if e != 0 && db.ks.dict.Meta(e)&metaTTL != 0 && db.due(e) {
		return 0
	}
	return e
}

// due reports whether entry e, which must have an expiry, has expired. On a master it also deletes an
// expired entry.
func (db *DB) due(e types.Ref) bool {
	if !db.past(e) {
		return false
	}
	if db.s.expiry == ExpiryDelete {
		db.expireNow(e)
	} else {
		db.s.hidden++
	}
	return true
}

// past reports whether entry e, which must have an expiry, has expired. With ExpiryIgnore it always
// returns false.
func (db *DB) past(e types.Ref) bool {
	expire, _ := db.ks.trailer(e)
	return db.s.now > expire && db.s.expiry != ExpiryIgnore
}

func (db *DB) expireNow(e types.Ref) {
	db.s.Stats.Expired++
	if f := db.s.Hooks.Expired; f != nil {
		f(db.index, db.ks.dict.Key(e))
	}
	db.remove(e)
}

// read looks up key for a command that reads its value. It counts a keyspace hit or miss and updates
// the key's LRU or LFU data.
func (db *DB) read(key []byte) types.Ref {
	e := db.peek(key)
	if e != 0 {
		db.access(e)
	}
	return e
}

// peek looks up key and counts a keyspace hit or miss, but does not update the key's LRU or LFU data.
// It is for commands such as TYPE, TTL and OBJECT.
func (db *DB) peek(key []byte) types.Ref {
	e := db.find(key)
	if e != 0 {
		db.s.Stats.Hits++
		return e
	}
	db.s.Stats.Misses++
	if f := db.s.Hooks.Missed; f != nil {
		f(db.index, key)
	}
	return 0
}

// write looks up key for a command that may change it. If a snapshot in progress has not saved the key
// yet, write first passes it the current value.
func (db *DB) write(key []byte) types.Ref {
	e := db.find(key)
	if e != 0 {
		db.preserve(e)
		db.access(e)
	}
	return e
}

// preserve passes entry e to the running snapshot, if that has not visited e yet. It must be called
// before every change to an entry.
func (db *DB) preserve(e types.Ref) {
	if (db.ks.dict.Meta(e)^db.s.phase)&metaPhase != 0 {
		db.s.walk.visit(db.ks, e)
	}
	db.s.assist()
}

// remove deletes an entry and reports that to the hooks.
func (db *DB) remove(e types.Ref) {
	db.preserve(e)
	db.changed(db.ks.dict.Key(e))
	db.ks.discardValue(e)
	db.ks.removeEntry(e)
}

// discardValue frees the entry's collection. A string needs nothing, since it is stored in the entry.
func (ks *keyspace) discardValue(e types.Ref) {
	meta := ks.dict.Meta(e)
	if typeOf(meta) == String {
		return
	}
	ks.hashes.Remove(ks.nextFieldExpiry(e), e)
	ks.h.discard(ks.root(e))
	ks.forgetRoot(e)
}

// removeEntry removes entry e from the expiry index and the hash table, and frees the entry's memory.
func (ks *keyspace) removeEntry(e types.Ref) {
	if ks.dict.Meta(e)&metaTTL != 0 {
		ks.leaveIndex(e)
	}
	ks.cancelRepack(e)
	ks.dict.Remove(e)
}

// worthPrefetching is the smallest table size at which prefetching helps. The processor's caches hold
// smaller tables anyway.
const worthPrefetching = 1 << 14

// Prefetch loads the entries of keys, which upcoming commands will use, into the CPU cache in
// parallel. It returns false and does nothing if there are too few keys or the database is too small
// to benefit.
func (db *DB) Prefetch(keys [][]byte) bool {
	return expecting(db.ks.dict, keys)
}

// PrefetchMembers is like Prefetch for fields of the hash at key, or for members of the set there.
func (db *DB) PrefetchMembers(key []byte, members [][]byte) bool {
	e := db.ks.dict.Peek(key)
	if e == 0 || typeOf(db.ks.dict.Meta(e)) == String {
		return false
	}
	d, ok := db.ks.root(e).Large.(*types.Dict)
	return ok && expecting(d, members)
}

func expecting(d *types.Dict, keys [][]byte) bool {
	if len(keys) < 2 || d.Len() < worthPrefetching {
		return false
	}
	for len(keys) > 0 {
		keys = keys[d.WarmKeys(keys):]
	}
	return true
}

// Value returns the value of key, for commands that accept any type. ok is false if there is no
// such key.
func (db *DB) Value(key []byte) (v Value, ok bool) {
	e := db.read(key)
	if e == 0 {
		return Value{}, false
	}
	return db.ks.value(e), true
}

// Look is like Value for commands that only inspect: it counts neither an access nor a hit or miss.
func (db *DB) Look(key []byte) (v Value, ok bool) {
	e := db.find(key)
	if e == 0 {
		return Value{}, false
	}
	return db.ks.value(e), true
}

// Inspection holds what DEBUG OBJECT prints about a key.
type Inspection struct {
	Value    Value
	Encoding types.Encoding
	Block    types.Ref // address of the key's entry in the store's memory
	Expire   int64     // Unix ms, or NoExpire
	Clock    uint32    // raw 24 bits of LRU or LFU data
	Idle     uint32    // seconds since the last access; meaningless under an LFU policy
}

// Inspect returns details about a key. It counts neither an access nor a hit or miss.
func (db *DB) Inspect(key []byte) (o Inspection, ok bool) {
	e := db.find(key)
	if e == 0 {
		return o, false
	}
	meta := db.ks.dict.Meta(e)
	o = Inspection{Value: db.ks.value(e), Block: e, Expire: db.ks.expireOf(e), Clock: meta & metaClock, Idle: db.s.idle(meta)}
	o.Encoding, _ = db.Encoding(key)
	return o, true
}

// EntrySizes are the bytes that a key takes besides its name and value.
type EntrySizes struct {
	Entry, Bucket int // for every key: its header and its hash table slot
	Expire        int // maximum additional bytes for a key with an expiry
	Root          int // additional bytes for a key that holds a collection
}

// Sizes returns the memory overhead of a key, in bytes.
func Sizes() EntrySizes {
	return EntrySizes{Entry: types.EntryHeader, Bucket: 4, Expire: trailerSize + 4, Root: rootSize}
}

// Exists reports whether key exists. It counts as an access.
func (db *DB) Exists(key []byte) bool { return db.read(key) != 0 }

// Has reports whether key exists. It does not count as an access; SET NX and COPY use it before
// they write.
func (db *DB) Has(key []byte) bool { return db.find(key) != 0 }

// Holds reports whether key holds a value of this type. It does not count as an access.
func (db *DB) Holds(key []byte, t Type) bool {
	e := db.find(key)
	return e != 0 && db.ks.typeOf(e) == t
}

// Check reports whether key exists, and returns ErrWrongType if its type is not t. It is for commands
// that are about to change the key, so it counts no access, hit or miss.
func (db *DB) Check(key []byte, t Type) (ok bool, err error) {
	e := db.find(key)
	if e != 0 && db.ks.typeOf(e) != t {
		return false, ErrWrongType
	}
	return e != 0, nil
}

// Type returns the type of key's value, or None if there is no such key.
func (db *DB) Type(key []byte) Type {
	e := db.peek(key)
	if e == 0 {
		return None
	}
	return db.ks.typeOf(e)
}

// Encoding returns the encoding of key's value, for OBJECT ENCODING.
func (db *DB) Encoding(key []byte) (enc types.Encoding, ok bool) {
	e := db.find(key)
	if e == 0 {
		return 0, false
	}
	v := db.ks.value(e)
	if v.Type == String {
		return stringEncoding(v.Bytes, db.ks.dict.Meta(e)&metaRaw != 0), true
	}
	return v.Root.Encoding, true
}
