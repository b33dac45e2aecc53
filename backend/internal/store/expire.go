package store

import (
	"cmp"

	"holdfast/backend/internal/store/types"
)

// ExpireOf returns key's expiry in Unix ms, or NoExpire. ok is false if there is no such key.
func (db *DB) ExpireOf(key []byte) (ms int64, ok bool) {
	return db.expireAt(db.peek(key))
}

// OldExpire is like ExpireOf, but does not count as a keyspace hit or miss. It is for commands that
// are about to change the expiry.
func (db *DB) OldExpire(key []byte) (ms int64, ok bool) {
	return db.expireAt(db.find(key))
}

func (db *DB) expireAt(e types.Ref) (ms int64, ok bool) {
	if e == 0 {
		return 0, false
	}
	return db.ks.expireOf(e), true
}

// SetExpire sets key's expiry in Unix ms; NoExpire removes the expiry. It reports whether the key
// exists. For a time in the past, the caller should delete the key instead of calling SetExpire, as
// Redis does.
func (db *DB) SetExpire(key []byte, ms int64) (ok bool, err error) {
	e := db.write(key)
	if e == 0 {
		return false, nil
	}
	if db.ks.setExpire(e, ms) == 0 {
		return true, ErrNoSpace
	}
	db.changed(key)
	return true, nil
}

// Persist removes key's expiry and reports whether it had one.
func (db *DB) Persist(key []byte) bool {
	e := db.write(key)
	if e == 0 || db.ks.dict.Meta(e)&metaTTL == 0 {
		return false
	}
	db.ks.setExpire(e, NoExpire)
	db.changed(key)
	return true
}

// NextExpiryOf returns the time in Unix ms at which key or one of its hash fields expires, whichever is earlier. ok is
// false if there is no such time. It counts neither an access nor a hit or miss.
func (db *DB) NextExpiryOf(key []byte) (ms int64, ok bool) {
	e := db.find(key)
	if e == 0 {
		return 0, false
	}
	whole, field := db.ks.expireOf(e), db.ks.nextFieldExpiry(e)
	ms = min(cmp.Or(whole, field), cmp.Or(field, whole))
	return ms, ms != 0
}
