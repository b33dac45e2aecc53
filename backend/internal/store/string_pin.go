package store

import "holdfast/backend/internal/store/types"

// GetPinned is like Get, but lets the caller send a long string without copying it. If pin is not nil,
// value stays valid and unchanged, whatever happens to the key or the store, until the caller releases
// the pin. Short strings, and strings of more than limit bytes, are not pinned.
func (db *DB) GetPinned(key []byte, limit int) (value []byte, pin *types.Pin, ok bool, err error) {
	e := db.read(key)
	value, ok, err = db.stringOf(e)
	return value, db.ks.h.arena.PinLong(e, len(value), limit), ok, err
}

// unpinned returns e, unless an unsent reply still refers to the string in e (see types.Pin). In that
// case it moves the key to a copy of the entry and returns the copy, or 0 if there is no space.
func (ks *keyspace) unpinned(e types.Ref) types.Ref {
	if !ks.h.arena.Pinned(e) {
		return e
	}
	n := len(ks.payload(e))
	return ks.reinsert(e, n, n)
}
