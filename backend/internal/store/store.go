package store

import (
	"errors"

	"holdfast/backend/internal/types"
)

// Errors of the store, in Redis's words.
var (
	ErrWrongType = errors.New("WRONGTYPE Operation against a key holding the wrong kind of value")
	ErrDamaged   = errors.New("ERR The value of this key came damaged and cannot be used. It can be dumped, copied, renamed, overwritten and deleted")
	ErrNoSpace   = errors.New("OOM command not allowed when used memory > 'maxmemory'.")
	ErrNoKey     = errors.New("ERR no such key")
	ErrWalking   = errors.New("store: a snapshot walk is under way")
)

// Expiry says what a lookup does with an expired key.
type Expiry uint8

const (
	// ExpiryDelete deletes the key and reports it: for a master.
	ExpiryDelete Expiry = iota
	// ExpiryHide treats the key as absent and leaves it until the master sends a DEL: for a
	// replica.
	ExpiryHide
	// ExpiryIgnore treats the key as alive: for commands of a master's stream or of the AOF, since
	// the key was alive when the master ran them.
	ExpiryIgnore
)

// Hooks report changes of the data to the node. The store calls them while the bytes of the key are
// valid. A hook copies what it keeps, and does not call the store. The store skips hooks that are
// nil.
type Hooks struct {
	// Changed reports that the key was written or deleted, also by expiry. WATCH, blocked clients
	// and tracking need it.
	Changed func(db int, key []byte)
	// Added reports that the key did not exist and is about to. It is nil while nobody needs it.
	Added func(db int, key []byte)
	// Missed reports that a command wanted to read the key but it does not exist. It is nil while
	// nobody needs it.
	Missed func(db int, key []byte)
	// Accessed reports that a client has read the key at a replica, once for each change of the key's
	// access clock: with LRU at most once a second. counter is that of LFU, 0 with another policy.
	Accessed func(db int, key []byte, counter uint8)
	// Expired reports that the key has expired and is deleted. The node adds a DEL to the stream at
	// this point.
	Expired func(db int, key []byte)
	// Evicted reports that the key is deleted to free memory. The node adds a DEL to the stream at
	// this point.
	Evicted func(db int, key []byte)
	// Flushed reports that the database was flushed, or all databases if db is negative. They may
	// have been empty.
	Flushed func(db int)
	// Swapped reports that SWAPDB has given the database the content of another one.
	Swapped func(db int)
}

// Stats counts since New or ResetStats.
type Stats struct {
	Hits    int64 // keyspace_hits
	Misses  int64 // keyspace_misses
	Expired int64 // expired_keys
	Evicted int64 // evicted_keys

	LazyFreed int64 // lazyfreed_objects
	Compact   CompactStats
}

// Store has the databases of a node. They share one arena.
type Store struct {
	Hooks Hooks
	Stats Stats

	dbs       []*DB
	heap      *heap
	order     ScanOrder
	now       int64
	untouched bool // lookups do not count as accesses
	expiry    Expiry
	evict     Eviction
	pool      evictionPool
	phase     uint32 // metaPhase or 0: the bit of entries that the walk need not visit
	walk      *Walk
	retired   []*heap // heaps that FLUSHALL has replaced; Tidy closes them
	sweep     int     // database with which the active expire cycle continues
}

// DB is one database of a store. The object stays the same as long as the store exists; FLUSHDB and
// SWAPDB replace its content.
type DB struct {
	s     *Store
	index int
	ks    *keyspace
}

// New returns an empty store with n databases and a ScanOrder of its own. It fails if the system
// refuses to reserve addresses.
func New(n int) (*Store, error) {
	order := NewScanOrder()
	h, err := newHeap(types.DefaultLimits(), order.key)
	if err != nil {
		return nil, err
	}
	s := &Store{heap: h, order: order, dbs: make([]*DB, n), evict: DefaultEviction()}
	for i := range s.dbs {
		s.dbs[i] = &DB{s: s, index: i, ks: newKeyspace(h)}
	}
	return s, nil
}

// Close releases all memory at once. After that nobody may use anything that came from the store.
func (s *Store) Close() {
	s.closeRetired()
	if s.heap != nil {
		s.heap.close()
	}
	*s = Store{}
}

// Len returns the number of keys in all databases.
func (s *Store) Len() (keys int) {
	for _, db := range s.dbs {
		keys += db.Len()
	}
	return keys
}

// Databases returns the number of databases.
func (s *Store) Databases() int { return len(s.dbs) }

// DB returns database i, 0 <= i < Databases().
func (s *Store) DB(i int) *DB { return s.dbs[i] }

// Space returns the place where the caller makes collections for Put. FLUSHALL replaces it, so do
// not keep it across commands.
func (s *Store) Space() *types.Space { return s.heap.space }

// SetLimits changes the sizes up to which collections have compact encodings.
func (s *Store) SetLimits(l types.Limits) { s.heap.space.Limits = l }

// SetTableLimit sets the UsedMemory in bytes above which hash tables do not grow if they work
// without that; 0: no limit.
func (s *Store) SetTableLimit(bytes int64) { s.heap.arena.SetTableLimit(bytes) }

// SetNow sets the time in Unix ms that decides whether keys have expired. The node calls it once
// per unit, so that a transaction sees one moment.
func (s *Store) SetNow(ms int64) { s.now = ms }

// Now returns the time that SetNow has set.
func (s *Store) Now() int64 { return s.now }

// SetExpiry sets what lookups do with expired keys.
func (s *Store) SetExpiry(e Expiry) { s.expiry = e }

// Follows reports whether only a master's stream may change the data, so that a lookup by a client
// must not.
func (s *Store) Follows() bool { return s.expiry == ExpiryHide }

// ResetStats sets the counters to 0, for CONFIG RESETSTAT.
func (s *Store) ResetStats() { s.Stats = Stats{} }

// UsedMemory returns how many bytes all keys, values and tables take. maxmemory limits
// this number.
func (s *Store) UsedMemory() int64 {
	return s.heap.arena.Allocated() - s.heap.arena.Retained() + s.heap.large.allocated()
}

// PendingMemory returns how many bytes Tidy still has to release after FLUSHALL, and how many only a
// snapshot still needs. UsedMemory does not count them.
func (s *Store) PendingMemory() (bytes int64) {
	bytes = s.heap.arena.Retained()
	for _, h := range s.retired {
		bytes += h.arena.Allocated()
	}
	return bytes
}

// PendingObjects returns how many deleted values Tidy still has to free.
func (s *Store) PendingObjects() int {
	n := len(s.heap.garbage)
	for _, ks := range s.heap.detached {
		n += ks.keys
	}
	for _, h := range s.retired {
		n += h.keys
	}
	return n
}

// ActiveMemory returns the size of the pages that have keys and values, in bytes.
func (s *Store) ActiveMemory() int64 { return s.heap.arena.Active() + s.heap.large.active() }

// MemoryClasses calls visit for every block size in use, for MEMORY MALLOC-STATS. It passes the
// number of slabs of that size, of blocks in them, and of used blocks.
func (s *Store) MemoryClasses(visit func(size, slabs, blocks, used int)) { s.heap.arena.Classes(visit) }

// ResidentMemory estimates how much of the machine's memory the store occupies, including free
// pages that are kept for reuse.
func (s *Store) ResidentMemory() int64 { return s.heap.arena.Resident() + s.heap.large.active() }

// Expect prepares the database for n keys. A loader that knows their number calls it. It does
// nothing if there are keys already.
func (db *DB) Expect(n int) { db.ks.dict.Expand(n) }

// Tables returns the state of the table of keys, for DEBUG HTSTATS.
func (db *DB) Tables() []types.TableStats { return db.ks.dict.Tables() }

// Overhead returns how many bytes the table of keys and the index of expiries take, without the
// entries.
func (db *DB) Overhead() (keys, expires int) {
	return db.ks.dict.Overhead(), len(db.ks.ttl.pieces) * ttlPiece * 4
}

// Index returns the database's number.
func (db *DB) Index() int { return db.index }

// Len returns the number of keys, for DBSIZE. Expired keys count until they are deleted, as in
// Redis.
func (db *DB) Len() int { return db.ks.dict.Len() }

// Expires returns the number of keys that have a time to live.
func (db *DB) Expires() int { return db.ks.ttl.n }

// AvgTTL returns the running average time to live, in ms, for INFO keyspace.
func (db *DB) AvgTTL() int64 { return db.ks.avgTTL }

// changed reports a change of a key to the hooks. The key's bytes are valid at this moment.
func (db *DB) changed(key []byte) {
	if f := db.s.Hooks.Changed; f != nil {
		f(db.index, key)
	}
}
