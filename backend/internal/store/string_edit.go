package store

import "holdfast/backend/internal/store/types"

// StringEdit is a string that is open for modification in place, such as a HyperLogLog. The caller
// must call Done before it looks up or edits the same key again, even if Resize fails.
type StringEdit struct {
	Bytes []byte // the string itself; nil if the key is new
	db    *DB
	key   []byte
	e     types.Ref
}

// editable is how many bytes at the start of StringEdit.Bytes the caller may change without first
// calling Resize. If a snapshot is running, EditString copies only these bytes for it, and the
// snapshot may still read the rest from the original string. 16 KiB is enough for a dense HyperLogLog.
const editable = 16 << 10

// EditString returns the string at key for changes. ok is false if there is no such key; then
// Resize creates it. err is ErrWrongType if the key holds another type.
func (db *DB) EditString(key []byte) (s StringEdit, ok bool, err error) {
	s = StringEdit{db: db, key: key}
	e := db.write(key)
	switch {
	case e == 0:
		return s, false, nil
	case db.ks.typeOf(e) != String:
		return s, false, db.ks.mismatch(e)
	}
	if e = db.ks.unpinned(e); e == 0 || !db.ks.h.arena.BeforeWrite(e, 0, editable) {
		return s, false, ErrNoSpace
	}
	s.e, s.Bytes = e, db.ks.payload(e)
	return s, true, nil
}

// Resize changes the length of the string to n bytes and keeps the old ones that fit. The key keeps
// its expiry. err is ErrNoSpace if there is no space.
func (s *StringEdit) Resize(n int) error {
	if s.e == 0 {
		s.e = s.db.insert(s.key, n, s.db.newMeta(String), 0)
	} else {
		s.e = s.db.ks.rewrite(s.e, n, n)
	}
	if s.e == 0 {
		s.Bytes = nil
		return ErrNoSpace
	}
	s.Bytes = s.db.ks.payload(s.e)
	return nil
}

// Replace overwrites the whole string with value and ends the edit, so the caller needs neither Resize
// nor Done. The key keeps its expiry. value must not point into the store. After ErrNoSpace, nothing
// has changed.
func (s *StringEdit) Replace(value []byte) error {
	if s.e == 0 {
		return s.db.add(s.key, value, NoExpire)
	}
	e := s.db.ks.rewrite(s.e, len(value), 0)
	if e == 0 {
		return ErrNoSpace
	}
	copy(s.db.ks.payload(e), value)
	s.db.ks.setMeta(e, metaRaw, 0)
	s.db.changed(s.key)
	return nil
}

// Done ends the edit. If changed is true and the key exists, it calls Hooks.Changed.
func (s *StringEdit) Done(changed bool) {
	if changed && s.e != 0 {
		s.db.ks.setMeta(s.e, 0, metaRaw)
		s.db.changed(s.key)
	}
}
