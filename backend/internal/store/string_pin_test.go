package store

import (
	"bytes"
	"math"
	"testing"
)

func TestPinnedStringSurvivesEveryChange(t *testing.T) {
	k, other := b("k"), func(n int) []byte { return bytes.Repeat(b("#"), n) }
	const size, later = 256<<10 - 20, math.MaxInt64 / 2 // an expiry does not fit into the block
	edit := func(db *DB) *StringEdit { s, _, _ := db.EditString(k); return &s }
	for name, change := range map[string]func(db *DB){
		"set":         func(db *DB) { db.Set(k, other(size), NoExpire) },
		"set shorter": func(db *DB) { db.Set(k, other(size/4), later) },
		"set longer":  func(db *DB) { db.Set(k, other(2*size), KeepExpire) },
		"set range":   func(db *DB) { db.SetRange(k, 5, other(9)) },
		"append":      func(db *DB) { db.Append(k, other(1)); db.Append(k, other(size)) },
		"edit":        func(db *DB) { copy(edit(db).Bytes, other(9)) },
		"resize":      func(db *DB) { edit(db).Resize(size / 4) },
		"replace":     func(db *DB) { edit(db).Replace(other(size)) },
		"expire":      func(db *DB) { db.SetExpire(k, later); db.Persist(k) },
		"rename":      func(db *DB) { db.Rename(k, b("to")) },
		"put":         func(db *DB) { h := db.s.Space().NewHash(); db.Put(k, Hash, h.Root(), NoExpire) },
		"delete":      func(db *DB) { db.Delete(k) },
		"flush":       func(db *DB) { db.Flush() },
		"flush all":   func(db *DB) { db.s.FlushAll() },
	} {
		for _, expire := range []int64{NoExpire, later} {
			s, want := newTestStore(t), bytes.Repeat(b("abcd"), size/4)
			db := s.DB(0)
			db.Set(k, want, expire)
			value, pin, _, _ := db.GetPinned(k, size)
			change(db)
			for s.Tidy(1000) {
			}
			s.Purge()
			db.Set(b("new"), other(size), NoExpire)
			if s.Close(); !bytes.Equal(value, want) {
				t.Errorf("%s, expiry %d: the pinned string has changed", name, expire)
			}
			pin.Release()
		}
	}
}
