package store

import "holdfast/backend/internal/store/types"

// Delete deletes key and reports whether it existed. A large value is freed later, by Store.Tidy, so
// DEL costs no more than UNLINK.
func (db *DB) Delete(key []byte) bool {
	e := db.find(key)
	if e != 0 {
		db.remove(e)
	}
	return e != 0
}

// Touch counts an access to key, for TOUCH. It reports whether the key exists.
func (db *DB) Touch(key []byte) bool { return db.read(key) != 0 }

// Rename moves a value and its expiry from one key to another, replacing any value at the destination.
// The possible errors are ErrNoKey and ErrNoSpace.
func (db *DB) Rename(from, to []byte) error {
	if string(from) == string(to) {
		if db.write(from) == 0 {
			return ErrNoKey
		}
		return nil
	}
	return db.Move(from, db, to)
}

// Move is like Rename, but the destination may be another database of the same store. Either the keys
// or the databases must differ.
func (db *DB) Move(from []byte, dst *DB, to []byte) error {
	if db.find(from) == 0 {
		return ErrNoKey
	}
	dst.Delete(to)
	e := db.write(from)
	value := db.ks.payload(e)
	meta := db.ks.dict.Meta(e) &^ (metaTTL | metaRepack)
	moved := dst.insert(to, len(value), meta, db.ks.expireOf(e))
	if moved == 0 {
		return ErrNoSpace
	}
	copy(dst.ks.payload(moved), db.ks.payload(e))
	dst.ks.dict.Moved(e, moved)
	at := db.ks.nextFieldExpiry(e)
	db.ks.hashes.Remove(at, e)
	dst.ks.hashes.Add(at, moved)
	dst.scheduleRepack(moved)
	db.changed(from)
	db.ks.removeEntry(e) // frees only the entry: its collection belongs to the new entry now
	dst.changed(to)
	return nil
}

// Copy copies a key's value and expiry to a key in dst, replacing any value there. It does not count
// as an access to the source key, because the caller's earlier call of Exists did. The possible errors
// are ErrNoKey and ErrNoSpace.
func (db *DB) Copy(from []byte, dst *DB, to []byte) error {
	e := db.find(from)
	if e == 0 {
		return ErrNoKey
	}
	expire := db.ks.expireOf(e)
	v := db.ks.value(e)
	if v.Type == String {
		return dst.copyString(v.Bytes, to, expire, db.ks.dict.Meta(e)&metaRaw)
	}
	return dst.Put(to, v.Type, v.clone(), expire)
}

// copyString stores a copy of value under the key "to". Unlike DB.Set, it accepts a value that points
// into the store's own memory.
func (db *DB) copyString(value, to []byte, expire int64, raw uint32) error {
	db.Delete(to)
	e := db.insert(to, len(value), db.newMeta(String)|raw, expire)
	if e == 0 {
		return ErrNoSpace
	}
	copy(db.ks.payload(e), value)
	db.changed(to)
	return nil
}

// RandomKey returns a random key, or nil if there is none, for RANDOMKEY.
func (db *DB) RandomKey() []byte {
	const tries = 100 // draws that may hit expired keys before a search, since a replica may not delete them
	for range tries {
		e := db.ks.dict.Random()
		if e == 0 {
			return nil
		}
		if db.ks.dict.Meta(e)&metaTTL == 0 || !db.due(e) {
			return db.ks.dict.Key(e)
		}
	}
	if e := db.ks.dict.Search(db.alive); e != 0 {
		return db.ks.dict.Key(e)
	}
	return nil
}

// Scan visits about count keys starting at cursor and returns the next cursor, 0 at the end. It gives
// the guarantees of SCAN. visit must not change the store, and the key is valid only during the call.
// On a master Scan deletes expired keys.
func (db *DB) Scan(cursor uint64, count int, visit func(key []byte, t Type)) uint64 {
	seen := 0
	var past []types.Ref
	each := func(e types.Ref) {
		seen++
		if db.alive(e) {
			visit(db.ks.dict.Key(e), db.ks.typeOf(e))
		} else if db.s.expiry == ExpiryDelete {
			past = append(past, e)
		} else {
			db.s.hidden++
		}
	}
	for range count * types.ScanBuckets {
		cursor = db.ks.dict.Scan(cursor, each)
		for _, e := range past {
			db.expireNow(e)
		}
		if past = past[:0]; cursor == 0 || seen >= count {
			break
		}
	}
	return cursor
}

// Each visits all keys until visit returns false. visit must not change the store.
func (db *DB) Each(visit func(key []byte, t Type) bool) {
	db.ks.dict.Each(func(e types.Ref) bool {
		if !db.alive(e) {
			db.s.hidden++
			return true
		}
		return visit(db.ks.dict.Key(e), db.ks.typeOf(e))
	})
}

// alive reports whether an entry has not expired. It changes nothing.
func (db *DB) alive(e types.Ref) bool {
	return db.ks.dict.Meta(e)&metaTTL == 0 || !db.past(e)
}

// PartUsage estimates the memory, in bytes, that n elements of the value at key take. If the value has
// fewer elements, it returns the size of the whole value.
func (db *DB) PartUsage(key []byte, n int) int64 {
	e := db.find(key)
	if e == 0 {
		return 0
	}
	const samples = 5
	v := db.ks.value(e)
	all, size := int64(db.ks.dict.Size(e)+v.memory(samples)), v.Len()
	if n >= size {
		return all
	}
	return int64(float64(all) * float64(n) / float64(size))
}

// MemoryUsage returns how many bytes key and its value take, for MEMORY USAGE. The parameter samples
// is how many elements of a large collection are measured; 0 means all.
func (db *DB) MemoryUsage(key []byte, samples int) (bytes int, ok bool) {
	e := db.find(key)
	if e == 0 {
		return 0, false
	}
	v := db.ks.value(e)
	const bucket = 4
	return db.ks.dict.Size(e) + bucket + v.memory(samples), true
}
