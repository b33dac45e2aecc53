// Package store holds the keys of a node: databases, expiry, LRU and LFU data, and iteration for
// snapshots. It is independent of clients and the wire format, and never reads the system clock.
//
// # Data layout
//
// A database is one hash table (types.Dict) in the arena, the store's memory outside the Go heap. Each
// entry is one allocation with a header, the key, and either a string value or a five-byte reference
// to a collection. A key with an expiry takes twelve more bytes and a slot in the expiry index. The
// garbage collector sees a handful of objects, and one more for each collection that is too large for
// a compact encoding.
//
// # Writing commands
//
// All calls are made under the engine lock. The command dispatcher sets the store's current time with
// SetNow. A key that has expired by that time is treated as missing, so handlers never check expiry
// themselves.
//
// Reading:
//
//	v, ok, err := db.Get(key)       // err is ErrWrongType
//	h, ok, err := db.Hash(key)      // a view; also List, SetOf, ZSet, Stream
//	v, ok := db.Value(key)          // of any type
//
// Writing a string (the store reports the change to its Hooks):
//
//	err := db.Set(key, value, store.NoExpire) // or KeepExpire, or Unix ms
//	b, err := db.Grow(key, n, span)           // n bytes at least, to write into span
//	s, ok, err := db.EditString(key)          // for a string with an inner form: HyperLogLog
//
// To write a collection, open it, change it through the returned view, and always call Done, passing
// whether anything changed. Done stores the collection under its key and reports the change to the
// Hooks. If the collection became empty, Done deletes the key and returns true, and the caller sends
// the "del" keyspace notification. Only a stream is kept when empty.
//
//	h, err := db.MakeHash(key)      // as it is, or new
//	if err != nil { … }
//	added := h.Set(field, value)
//	h.Done(true)
//
//	h, ok, err := db.EditHash(key)  // only if it is there
//	if err != nil || !ok { … }      // nothing to be Done
//	n := h.Delete(field)
//	gone := h.Done(n)
//
// Between a Make or Edit call and its Done, the edited key must not be looked up by any method; other
// keys may be. A key must not have two edits open at once, so LMOVE and SMOVE use a single edit if the
// source is also the destination.
//
// The view of a hash hides its expired fields. A command that writes to fields must first pass their
// names to DB.ExpireFields, which deletes the expired ones on the master and thereby on its replicas.
//
// A new collection that is then stored under a key (SINTERSTORE) is built in Space and passed to Put:
//
//	s := c.Store.Space().NewSet(first, n)
//	…
//	err := db.Put(dst, store.Set, s.Root(), store.NoExpire)
//
// Byte slices from the store, and those that views return, point into the arena. They are valid until
// the store is next changed, which even a lookup of an expired key can do: append them to the reply, or
// copy them, before the next call for another key. They must not be passed back as a value to Set,
// Append or SetRange; Copy and Rename cover those cases. No slice or view outlives its command, because
// Compact and Tidy move keys and values between commands. Only GetPinned returns bytes that stay valid, until
// their pin is released.
//
// # Snapshots
//
// StartWalk and Walk.Step pass every key, as it was at one moment, to a callback while commands
// continue. BGSAVE, AOF rewrites and full resyncs work this way. They read large values incrementally
// instead, from copy-on-write views (see Freezer).
//
// # Limitations
//
// The store does not decide when to evict, count clients' memory, or serialize concurrent callers; the
// command dispatcher does. When the store's address range (64 GiB) or the machine's memory is used up,
// string writes return ErrNoSpace and collection writes panic with types.ErrNoSpace.
package store
