package store

import "holdfast/backend/internal/store/types"

// edit is embedded in HashEdit, ListEdit and the other Edit types. It remembers the key's entry, in
// which Done stores the modified collection.
type edit struct {
	db  *DB
	key []byte
	e   types.Ref // the key's entry; 0 if the key does not exist yet
	t   Type
}

// HashEdit is a hash that is open for modification. The caller must call Done before it looks up or
// edits the same key again.
type HashEdit struct {
	types.Hash
	edit
	indexed int64 // the time under which keyspace.hashes lists the hash, or 0
}

func (h *HashEdit) begin(root types.Root) {
	h.Hash = h.db.openHash(root)
	h.indexed = h.NextExpiry()
}

// ListEdit is a list that the caller may change; see HashEdit.
type ListEdit struct {
	types.List
	edit
}

// SetEdit is a set that the caller may change; see HashEdit.
type SetEdit struct {
	types.Set
	edit
}

// ZSetEdit is a sorted set that the caller may change; see HashEdit.
type ZSetEdit struct {
	types.ZSet
	edit
}

// StreamEdit is a stream that the caller may change; see HashEdit.
type StreamEdit struct {
	types.Stream
	edit
}

// Hash returns the hash at key for reading. ok is false if there is no such key. err is ErrWrongType
// if the key holds another type, and ErrDamaged if the value cannot be read. Callers must not depend
// on the hash's encoding, which may change between calls. The view hides expired fields.
func (db *DB) Hash(key []byte) (h types.Hash, ok bool, err error) {
	root, ok, err := db.readRoot(key, Hash)
	return db.openHash(root), ok, err
}

// List returns the list at key for reading; see Hash.
func (db *DB) List(key []byte) (l types.List, ok bool, err error) {
	root, ok, err := db.readRoot(key, List)
	return db.ks.h.space.OpenList(root), ok, err
}

// SetOf returns the set at key for reading; see Hash. It is not named Set because DB.Set writes a
// string.
func (db *DB) SetOf(key []byte) (s types.Set, ok bool, err error) {
	root, ok, err := db.readRoot(key, Set)
	return db.ks.h.space.OpenSet(root), ok, err
}

// ZSet returns the sorted set at key for reading; see Hash.
func (db *DB) ZSet(key []byte) (z types.ZSet, ok bool, err error) {
	root, ok, err := db.readRoot(key, ZSet)
	return db.ks.h.space.OpenZSet(root), ok, err
}

// Stream returns the stream at key for reading; see Hash.
func (db *DB) Stream(key []byte) (s types.Stream, ok bool, err error) {
	root, ok, err := db.readRoot(key, Stream)
	return db.ks.h.space.OpenStream(root), ok, err
}

func (db *DB) readRoot(key []byte, t Type) (root types.Root, ok bool, err error) {
	e := db.read(key)
	switch {
	case e == 0:
		return types.Root{}, false, nil
	case db.ks.typeOf(e) != t:
		return types.Root{}, false, db.ks.mismatch(e)
	}
	return db.ks.root(e), true, nil
}

// mismatch returns the error for an entry that does not have the requested type.
func (ks *keyspace) mismatch(e types.Ref) error {
	if ks.typeOf(e) == Damaged {
		return ErrDamaged
	}
	return ErrWrongType
}

// EditHash opens the hash at key for modification. If ok is true, the caller must call Done on the
// result. ok is false if the key does not exist or there is an error.
func (db *DB) EditHash(key []byte) (h HashEdit, ok bool, err error) {
	root, ok, err := h.edit.open(db, key, Hash)
	h.begin(root)
	return h, ok, err
}

// EditList opens the list at key for modification. If ok is true, the caller must call Done on the
// result.
func (db *DB) EditList(key []byte) (l ListEdit, ok bool, err error) {
	root, ok, err := l.edit.open(db, key, List)
	l.List = db.ks.h.space.OpenList(root)
	return l, ok, err
}

// EditSet opens the set at key for modification. If ok is true, the caller must call Done on the
// result.
func (db *DB) EditSet(key []byte) (s SetEdit, ok bool, err error) {
	root, ok, err := s.edit.open(db, key, Set)
	s.Set = db.ks.h.space.OpenSet(root)
	return s, ok, err
}

// EditZSet opens the sorted set at key for modification. If ok is true, the caller must call Done on
// the result.
func (db *DB) EditZSet(key []byte) (z ZSetEdit, ok bool, err error) {
	root, ok, err := z.edit.open(db, key, ZSet)
	z.ZSet = db.ks.h.space.OpenZSet(root)
	return z, ok, err
}

// EditStream opens the stream at key for modification. If ok is true, the caller must call Done on the
// result.
func (db *DB) EditStream(key []byte) (s StreamEdit, ok bool, err error) {
	root, ok, err := s.edit.open(db, key, Stream)
	s.Stream = db.ks.h.space.OpenStream(root)
	return s, ok, err
}

// MakeHash is like EditHash, but if there is no such key it returns a new empty hash.
func (db *DB) MakeHash(key []byte) (h HashEdit, err error) {
	root, ok, err := h.edit.open(db, key, Hash)
	if !ok && err == nil {
		fresh := db.ks.h.space.NewHash()
		root = fresh.Root()
	}
	h.begin(root)
	return h, err
}

// MakeList is like EditList, but if there is no such key it returns a new empty list.
func (db *DB) MakeList(key []byte) (l ListEdit, err error) {
	root, ok, err := l.edit.open(db, key, List)
	if l.List = db.ks.h.space.OpenList(root); !ok && err == nil {
		l.List = db.ks.h.space.NewList()
	}
	return l, err
}

// MakeSet is like EditSet, but if there is no such key it returns a new empty set. The new set's
// encoding is chosen from two hints: the first member that the caller will add, and the expected
// number of members n.
func (db *DB) MakeSet(key, first []byte, n int) (s SetEdit, err error) {
	root, ok, err := s.edit.open(db, key, Set)
	if s.Set = db.ks.h.space.OpenSet(root); !ok && err == nil {
		s.Set = db.ks.h.space.NewSet(first, n)
	}
	return s, err
}

// MakeZSet is like EditZSet, but if there is no such key it returns a new sorted set. Its encoding
// suits about n members of up to size bytes.
func (db *DB) MakeZSet(key []byte, n, size int) (z ZSetEdit, err error) {
	root, ok, err := z.edit.open(db, key, ZSet)
	if z.ZSet = db.ks.h.space.OpenZSet(root); !ok && err == nil {
		z.ZSet = db.ks.h.space.NewZSet(n, size)
	}
	return z, err
}

// MakeStream is like EditStream, but if there is no such key it returns a new empty stream.
func (db *DB) MakeStream(key []byte) (s StreamEdit, err error) {
	root, ok, err := s.edit.open(db, key, Stream)
	if s.Stream = db.ks.h.space.OpenStream(root); !ok && err == nil {
		s.Stream = db.ks.h.space.NewStream()
	}
	return s, err
}

func (ed *edit) open(db *DB, key []byte, t Type) (root types.Root, ok bool, err error) {
	ed.db, ed.key, ed.t = db, key, t
	e := db.write(key)
	switch {
	case e == 0:
		return types.Root{}, false, nil
	case db.ks.typeOf(e) != t:
		return types.Root{}, false, db.ks.mismatch(e)
	}
	ed.e = e
	return db.ks.root(e), true, nil
}

// Done ends the edit and stores the hash under its key. If changed is true, it reports the change to
// the store's Hooks. If the hash has become empty, Done deletes the key and returns true. A new hash
// that is still empty is discarded without creating the key.
func (h *HashEdit) Done(changed bool) (gone bool) {
	next := h.NextExpiry()
	gone = h.edit.done(h.Root(), h.Len(), changed)
	if next != h.indexed {
		h.db.ks.hashes.Remove(h.indexed, h.e)
		h.db.ks.hashes.Add(next, h.e)
	}
	return gone
}

// Done ends the edit, stores the list under its key and, if changed is true, calls Hooks.Changed. If
// the list has become empty, Done deletes the key and returns true.
func (l *ListEdit) Done(changed bool) (gone bool) {
	return l.edit.done(l.Root(), l.Len(), changed)
}

// Done ends the edit, stores the set under its key and, if changed is true, calls Hooks.Changed. If
// the set has become empty, Done deletes the key and returns true.
func (s *SetEdit) Done(changed bool) (gone bool) {
	return s.edit.done(s.Root(), s.Len(), changed)
}

// Done ends the edit, stores the sorted set under its key and, if changed is true, calls
// Hooks.Changed. If the sorted set has become empty, Done deletes the key and returns true.
func (z *ZSetEdit) Done(changed bool) (gone bool) {
	return z.edit.done(z.Root(), z.Len(), changed)
}

// New reports whether the key does not exist yet.
func (s *StreamEdit) New() bool { return s.e == 0 }

// Done ends the edit and stores the stream under its key. If changed is true, it reports the change to
// the store's Hooks. A change to consumer groups alone does not count as a change for WATCH. An empty
// stream is kept, but a new stream is discarded unless changed is true.
func (s *StreamEdit) Done(changed bool) {
	n := 1
	if s.e == 0 && !changed {
		n = 0
	}
	s.edit.done(s.Root(), n, changed)
}

func (ed *edit) done(root types.Root, n int, changed bool) (gone bool) {
	ks := ed.db.ks
	switch {
	case n == 0 && ed.e == 0:
		ks.h.space.Free(root)
		return false
	case n == 0:
		ks.setRoot(ed.e, root)
		ed.db.remove(ed.e)
		return true
	case ed.e == 0:
		if ed.e = ed.db.setNewRoot(ed.db.insert(ed.key, rootSize, ed.db.newMeta(ed.t), NoExpire), root); ed.e == 0 {
			panic(types.ErrNoSpace) // as in package types: a command cannot continue when the store is out of memory
		}
	default:
		ks.setRoot(ed.e, root)
	}
	ed.db.scheduleRepack(ed.e)
	if changed {
		ed.db.changed(ed.key)
	}
	return false
}

func (db *DB) setNewRoot(e types.Ref, root types.Root) types.Ref {
	if e != 0 {
		db.ks.setRoot(e, root)
	}
	return e
}

// Put stores a collection under key, replacing any existing value. The collection must have been
// allocated from Store.Space and must not be empty. expire is in Unix ms, or NoExpire. The store takes
// ownership of the collection, and frees it if Put returns ErrNoSpace.
func (db *DB) Put(key []byte, t Type, root types.Root, expire int64) error {
	insert := db.insert
	if e := db.find(key); e != 0 {
		db.remove(e)
		insert = db.ks.insert // unlike db.insert, does not report the key as new
	}
	e := db.setNewRoot(insert(key, rootSize, db.newMeta(t), expire), root)
	if e == 0 {
		db.ks.h.space.Free(root)
		return ErrNoSpace
	}
	db.ks.hashes.Add(db.ks.nextFieldExpiry(e), e)
	db.scheduleRepack(e)
	db.changed(key)
	return nil
}
