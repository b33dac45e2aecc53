package store

import "holdfast/backend/internal/store/types"

// Hash fields expire by these rules:
//
//  1. keyspace.hashes lists every hash that has a field with an expiry, under the earliest such time.
//     Code that changes, moves or frees the entry of a hash keeps it up to date.
//  2. Only a master deletes expired fields. It reports them to Hooks.FieldsExpired.
//  3. Until then, clients do not see them, but the commands of the replication stream and the AOF do.
//  4. A command therefore calls DB.ExpireFields before it writes to a field. Otherwise HINCRBY would
//     start from 0 on the master, but from the expired value on its replicas.

// Limits on the expired fields that are deleted from a hash in one step.
const (
	maxExpiredFields = 1000
	maxExpiredBytes  = 64 << 10 // total length of the names
)

// expiredFields holds reusable buffers for the names that are passed to Hooks.FieldsExpired.
type expiredFields struct {
	names [][]byte
	text  []byte
}

func (x *expiredFields) reset() {
	clear(x.names)
	x.names, x.text = x.names[:0], x.text[:0]
	if cap(x.names) > 2*maxExpiredFields || cap(x.text) > 2*maxExpiredBytes {
		*x = expiredFields{}
	}
}

// Replaying reports whether the current command comes from the replication stream or the AOF. Nothing
// counts as expired for such a command.
func (s *Store) Replaying() bool { return s.expiry == ExpiryIgnore }

// ExpiringHashes returns the number of hashes that have a field with an expiry.
func (db *DB) ExpiringHashes() int { return db.ks.hashes.Len() }

// ExpiringHashes returns the number of hashes in all databases that have a field with an expiry.
func (s *Store) ExpiringHashes() (n int) {
	for _, db := range s.dbs {
		n += db.ExpiringHashes()
	}
	return n
}

// openHash returns a view of a hash as the current command sees it.
func (db *DB) openHash(root types.Root) types.Hash {
	h := db.ks.h.space.OpenHash(root)
	if db.s.Follows() {
		if at := h.NextExpiry(); at != 0 && at < db.s.now {
			db.s.hidden++
		}
	}
	if !db.s.Replaying() {
		h.HideExpired(db.s.now)
	}
	return h
}

// nextFieldExpiry returns the earliest field expiry of the hash in entry e. It returns 0 if there is
// none, or if e holds another type.
func (ks *keyspace) nextFieldExpiry(e types.Ref) int64 {
	if ks.typeOf(e) != Hash {
		return 0
	}
	h := ks.h.space.OpenHash(ks.root(e))
	return h.NextExpiry()
}

// firstDueHash returns the entry of the hash whose field expired first, or 0 if no field has expired.
func (db *DB) firstDueHash() types.Ref {
	if at, e := db.ks.hashes.First(); at < db.s.now {
		return e
	}
	return 0
}

// dueHash returns the entry of key if it holds a hash with expired fields that may be deleted now, and
// otherwise 0.
func (db *DB) dueHash(key []byte) types.Ref {
	if db.firstDueHash() == 0 || db.s.expiry != ExpiryDelete {
		return 0
	}
	if e := db.find(key); e != 0 {
		if at := db.ks.nextFieldExpiry(e); at != 0 && at < db.s.now {
			return e
		}
	}
	return 0
}

// ExpireFields deletes those of the fields names[0], names[step], names[2*step] and so on that have
// expired in the hash at key, and deletes the key if no field is left. A command calls it before it
// opens the hash. On a replica it does nothing.
func (db *DB) ExpireFields(key []byte, names [][]byte, step int) {
	e := db.dueHash(key)
	if e == 0 {
		return
	}
	h, x := db.beginFieldExpiry(e), &db.s.expired
	for i := 0; i < len(names); i += step {
		if h.DeleteExpired(names[i]) {
			x.names = append(x.names, names[i])
		}
	}
	db.finishFieldExpiry(&h)
}

// ExpireDueFields is like ExpireFields for a command that names no fields. It deletes at most 1000, so
// expired fields may remain. It returns how many it deleted.
func (db *DB) ExpireDueFields(key []byte) int {
	if e := db.dueHash(key); e != 0 {
		return db.expireOldest(e, maxExpiredFields)
	}
	return 0
}

// expireOldest deletes up to limit expired fields of the hash in entry e, and returns their number.
func (db *DB) expireOldest(e types.Ref, limit int) int {
	h, x := db.beginFieldExpiry(e), &db.s.expired
	for len(x.names) < limit && len(x.text) < maxExpiredBytes {
		text, ok := h.PopExpired(x.text)
		if !ok {
			break
		}
		x.names, x.text = append(x.names, text[len(x.text):]), text
	}
	return db.finishFieldExpiry(&h)
}

// beginFieldExpiry opens the hash in entry e for modification without counting an access.
func (db *DB) beginFieldExpiry(e types.Ref) (h HashEdit) {
	db.preserve(e)
	h.edit = edit{db: db, key: db.ks.dict.Key(e), e: e, t: Hash}
	h.begin(db.ks.root(e))
	return h
}

// finishFieldExpiry reports the deleted fields, stores the hash, and returns the number of those
// fields.
func (db *DB) finishFieldExpiry(h *HashEdit) int {
	names := db.s.expired.names
	db.s.Stats.ExpiredFields += int64(len(names))
	if f := db.s.Hooks.FieldsExpired; f != nil && len(names) > 0 {
		f(db.index, h.key, names, h.Len() == 0)
	}
	h.Done(len(names) > 0)
	db.s.expired.reset()
	return len(names)
}

// activeExpireFields deletes up to limit expired fields, and reports whether more may be left. The
// databases take turns, so that a backlog in one does not delay the others.
func (s *Store) activeExpireFields(limit int) (more bool) {
	for range s.dbs {
		s.fieldSweep = (s.fieldSweep + 1) % len(s.dbs)
		db := s.dbs[s.fieldSweep]
		for e := db.firstDueHash(); e != 0; e = db.firstDueHash() {
			if db.alive(e) {
				limit -= db.expireOldest(e, min(limit, maxExpiredFields))
			} else {
				db.expireNow(e)
				limit--
			}
			if limit <= 0 {
				return true
			}
		}
	}
	return false
}
