package store

import (
	"errors"

	"holdfast/backend/internal/store/types"
)

// Errors of the store, formatted as Redis error replies.
var (
	ErrWrongType = errors.New("WRONGTYPE Operation against a key holding the wrong kind of value")
	ErrDamaged   = errors.New("ERR The value of this key is damaged and cannot be used. It can be dumped, copied, renamed, overwritten and deleted")
	ErrNoSpace   = errors.New("OOM command not allowed when used memory > 'maxmemory'.")
	ErrNoKey     = errors.New("ERR no such key")
	ErrWalking   = errors.New("store: a snapshot is already in progress")
)

// Expiry says what a lookup does with an expired key.
type Expiry uint8

const (
	// ExpiryDelete deletes an expired key and calls Hooks.Expired. Masters use this mode.
	ExpiryDelete Expiry = iota
	// ExpiryHide treats an expired key as absent, but keeps it until the master sends a DEL. Replicas
	// use this mode.
	ExpiryHide
	// ExpiryIgnore treats an expired key as not expired. This mode is used to replay commands from the
	// replication stream or the AOF, because the key still existed when the master ran them.
	ExpiryIgnore
)

// Hooks are callbacks through which the store reports events to the node. The key argument is valid
// only during the call, so a hook must copy it to keep it. A hook must not call the store. Any hook
// may be nil.
type Hooks struct {
	// Changed reports that the key was written or deleted, also by expiry. WATCH, blocked clients
	// and tracking need it.
	Changed func(db int, key []byte)
	// Added reports that a new key is about to be created. It is nil when not needed.
	Added func(db int, key []byte)
	// Missed reports that a command wanted to read the key but it does not exist. It is nil while
	// nobody needs it.
	Missed func(db int, key []byte)
	// Accessed reports that a client's command, but not a replayed one, has changed the key's LRU time
	// or LFU data. With LRU that happens at most once a second per key. counter is the key's LFU
	// counter if the access has raised it, and otherwise 0.
	Accessed func(db int, key []byte, counter uint8)
	// Expired reports that the key has expired and is being deleted. The node uses this hook to add a
	// DEL to the replication stream.
	Expired func(db int, key []byte)
	// FieldsExpired reports that these fields of the hash at key have expired and were deleted. If last
	// is true, the hash is empty and the key is deleted too. The node uses this hook to add an HDEL to
	// the replication stream.
	FieldsExpired func(db int, key []byte, fields [][]byte, last bool)
	// Evicted reports that the key is being deleted to free memory. The node uses this hook to add a
	// DEL to the replication stream.
	Evicted func(db int, key []byte)
	// Flushed reports that the database was flushed, or all databases if db is negative. They may
	// have been empty.
	Flushed func(db int)
	// Swapped reports that SWAPDB has given the database the content of another one.
	Swapped func(db int)
}

// Stats holds counters since New or ResetStats.
type Stats struct {
	Hits    int64 // number of lookups that found their key (keyspace_hits in INFO)
	Misses  int64 // number of lookups that found no key (keyspace_misses in INFO)
	Expired int64 // number of keys deleted because they expired (expired_keys in INFO)
	Evicted int64 // number of keys evicted (evicted_keys in INFO)

	ExpiredFields int64 // number of hash fields deleted because they expired (expired_subkeys in INFO)
	Swept         int64 // number of keys that were examined in the search for expired ones

	LazyFreed int64 // number of values freed in the background (lazyfreed_objects in INFO)
	Compact   CompactStats
}

// Store holds the databases of a node. They all allocate from one types.Arena, outside the Go heap.
type Store struct {
	Hooks Hooks
	Stats Stats

	dbs       []*DB
	heap      *heap
	order     ScanOrder
	now       int64
	accessed  int64  // the time for LRU and LFU
	untouched bool   // lookups do not count as accesses
	touches   uint64 // see Touches
	expiry    Expiry
	hidden    uint64 // see Hidden
	evict     Eviction
	pool      evictionPool
	phase     uint32 // a bit that flips when a snapshot starts; a key whose own bit (metaPhase) differs has not been saved in that snapshot yet
	walk      *Walk
	retired   []*heap // memory regions that held the data before a flush; Tidy frees them
	sweep     int     // database in which expired keys were last looked for

	repacksStreams bool // see RepackStreams
	repackTurn     int  // database that was last repacked

	fieldSweep int // database in which expired hash fields were last looked for
	expired    expiredFields
}

// DB is one database of a store. The object stays the same as long as the store exists; FLUSHDB and
// SWAPDB replace its content.
type DB struct {
	s     *Store
	index int
	ks    *keyspace
}

// New returns an empty store with n databases and a random hash seed (ScanOrder). It fails if the
// operating system refuses to reserve address space.
func New(n int) (*Store, error) {
	order := NewScanOrder()
	h, err := newHeap(types.DefaultLimits(), order.key)
	if err != nil {
		return nil, err
	}
	s := &Store{heap: h, order: order, dbs: make([]*DB, 0, n), evict: DefaultEviction()}
	s.Grow(n)
	return s, nil
}

// Grow adds empty databases until there are at least n.
func (s *Store) Grow(n int) {
	for i := len(s.dbs); i < n; i++ {
		s.dbs = append(s.dbs, &DB{s: s, index: i, ks: newKeyspace(s.heap)})
	}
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

// Space returns the allocator in which callers build collections to pass to DB.Put. FLUSHALL replaces
// the Space, so do not keep it across commands.
func (s *Store) Space() *types.Space { return s.heap.space }

// SetLimits changes the sizes up to which collections have compact encodings.
func (s *Store) SetLimits(l types.Limits) { s.heap.space.Limits = l }

// SetTableLimit sets a memory limit, in bytes of UsedMemory, above which a hash table grows only if
// its load factor is excessive. 0 means no limit.
func (s *Store) SetTableLimit(bytes int64) { s.heap.arena.SetTableLimit(bytes) }

// SetNow sets the time, in Unix ms, against which expiries are checked. The node calls it once per
// command or transaction, so that no key expires in the middle of a transaction.
func (s *Store) SetNow(ms int64) { s.now, s.accessed = ms, ms }

// SetAccessTime is like SetNow for a store that is about to be loaded: its keys count as new, but none expires.
func (s *Store) SetAccessTime(ms int64) { s.accessed = ms }

// SetExpiry sets what lookups do with expired keys.
func (s *Store) SetExpiry(e Expiry) { s.expiry = e }

// Follows reports whether the store is serving the clients of a replica. Lookups must then leave the
// data unchanged, and so must not delete expired keys. Only commands from the master may change a
// replica's data.
func (s *Store) Follows() bool { return s.expiry == ExpiryHide }

// Hidden returns how often a lookup has met an expired key or hash field that it could not delete.
func (s *Store) Hidden() uint64 { return s.hidden }

// ResetStats sets the counters to 0, for CONFIG RESETSTAT.
func (s *Store) ResetStats() { s.Stats = Stats{} }

// UsedMemory returns how many bytes all keys, values and tables take. maxmemory limits
// this number.
func (s *Store) UsedMemory() int64 {
	return s.heap.arena.Allocated() - s.heap.arena.Retained() + s.heap.large.allocated()
}

// PendingMemory returns the bytes that are waiting to be freed: data discarded by FLUSHALL, and old
// data that only a snapshot still needs. UsedMemory does not include them.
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

// MemoryClasses calls visit for each allocation size class in use, for MEMORY MALLOC-STATS. It passes the block size,
// the number of slabs, and the numbers of all blocks and of used blocks in those slabs.
func (s *Store) MemoryClasses(visit func(size, slabs, blocks, used int)) { s.heap.arena.Classes(visit) }

// ResidentMemory estimates how much of the machine's memory the store occupies, including free
// pages that are kept for reuse.
func (s *Store) ResidentMemory() int64 { return s.heap.arena.Resident() + s.heap.large.active() }

// Expect sizes the hash table for n keys before they are loaded. It does nothing if the database
// already has keys.
func (db *DB) Expect(n int) { db.ks.dict.Expand(n) }

// Tables returns the state of the table of keys, for DEBUG HTSTATS.
func (db *DB) Tables() []types.TableStats { return db.ks.dict.Tables() }

// Overhead returns how many bytes the table of keys and the indexes of expiries take, without the
// entries.
func (db *DB) Overhead() (keys, expires int) {
	return db.ks.dict.Overhead(), len(db.ks.ttl.pieces)*ttlPieceBytes + db.ks.hashes.Overhead()
}

// Index returns the database's number.
func (db *DB) Index() int { return db.index }

// Len returns the number of keys, for DBSIZE. Expired keys count until they are deleted, as in
// Redis.
func (db *DB) Len() int { return db.ks.dict.Len() }

// Expires returns the number of keys that have a time to live.
func (db *DB) Expires() int { return db.ks.ttl.n }

// AvgTTL returns the average time to live of the keys that have one, in ms, for INFO keyspace.
func (db *DB) AvgTTL() int64 { return max(db.ks.ttl.sum.mean(db.ks.ttl.n)-db.s.now, 0) }

// changed calls Hooks.Changed for key. If key points into the store, its entry must not have been
// freed yet.
func (db *DB) changed(key []byte) {
	if f := db.s.Hooks.Changed; f != nil {
		f(db.index, key)
	}
}
