package rdb

import (
	"holdfast/backend/internal/store"
	"holdfast/backend/internal/store/types"
)

// item is a decoded value that is not stored under a key yet. A string is in the field "bytes", which
// is valid until the next read; a collection is in the field "root". The kind store.None stands for an
// empty collection, which is dropped, as in Redis.
type item struct {
	kind  store.Type
	bytes []byte
	root  types.Root

	placed bool // the string was read directly into the store
}

// put stores the item under key. The only possible error is store.ErrNoSpace.
func (it item) put(db *store.DB, key []byte, expire int64) error {
	switch {
	case it.kind == store.None, it.placed:
		return nil
	case it.kind == store.String:
		return db.Set(key, it.bytes, expire)
	}
	return db.Put(key, it.kind, it.root, expire)
}

// drop frees an item that is not stored.
func (it item) drop(s *store.Store) {
	if it.kind != store.None && it.kind != store.String {
		s.Space().Free(it.root)
	}
}
