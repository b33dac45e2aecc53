// Package types implements the store's data structures: the memory allocator and the encodings of
// Redis's data types. Package store owns the values, and package rdb serializes them. This package is
// independent of keys and clients, and never reads the clock.
//
// # Memory
//
// An Arena is an address range outside the Go heap, which stores all keys and values. A block is one
// allocation in it, and a Ref is a block's four-byte offset. The garbage collector's work therefore
// does not grow with the data. A key costs its own bytes and a 16-byte header, rounded up to a block
// size, plus four bytes of hash table. Closing the arena releases everything at once. A Compactor
// moves blocks out of sparsely used pages; it must be extended for any new structure that holds Refs.
//
// A Dict is a hash table in an arena: the keyspace itself, and every collection too large
// for a compact encoding. It rehashes step by step and can be scanned while it changes. If entries
// were added or removed in SCAN order, it switches to a scattered table (dict_scatter.go).
//
// Byte slices that the package returns point into the arena. They are valid until the
// next change of the same structure, even of another element. A slice that is touched
// after its arena was closed kills the process: copy what must live longer.
//
// The engine lock guards a store and all memory in its arena. The exception is a long string or hash value held by a
// Pin, which a connection may send without the lock. Code that overwrites such a value in place must first check
// Arena.Pinned.
//
// # Encodings
//
// A small collection is a single allocation in Redis's own compact format, so RDB files, DUMP and full
// resyncs copy its bytes unchanged. The table shows each type's compact encoding, and the encoding
// used when it grows:
//
//	Hash   Listpack of fields and values       then a Dict
//	Set    Intset, or Listpack of members      then a Dict
//	ZSet   Listpack of members and scores      then a ZIndex: a Dict and a counted B+ tree
//	List   Listpack                            then a Quicklist: an array of listpacks
//
// A hash field may have an expiry. A compact hash then stores three elements per field, sorted by
// expiry. A large hash stores the expiry in the field's entry and lists the entry in an ExpiryIndex.
//
// A Stream has the same encoding at any size. Its entries are stored in listpacks, as in Redis, which
// are indexed by ID. Each consumer group and each consumer has an index of its pending entries. All
// these indexes are B+ trees in the arena, so the garbage collector does not see them.
//
// An HLL is a string in Redis's HyperLogLog format.
//
// A Space holds the Limits at which a compact encoding is converted to the large encoding. For each
// collection the keyspace stores a Root, its encoding and location. Hash, Set, ZSet, List and Stream
// are views: small temporary handles opened from a Root. A view converts the collection as it grows
// and returns the new Root. A collection that has shrunk is converted back by Repack (repack.go).
//
// Sorted set ranges are processed by rank. A range given by score or by member is first converted to
// ranks, with one tree lookup for each end, and is then visited, counted or removed.
//
// Numbers are read and printed as Redis does, for encodings, replies and files alike: ParseInt,
// ParseFloat, AppendDouble, LongDouble. (The digits of a double are the shortest that round-trip.
// Redis's Grisu2 misses those in one case of a thousand.)
//
// # Snapshots
//
// A Frozen is a copy-on-write view of a large value, which a snapshot reads. It shares memory with the
// value that commands continue to modify. Code that changes such memory in place must therefore first
// call Arena.unshare (for list, stream and tree nodes), Dict.immutable (for hash table entries) or
// Arena.BeforeWrite (for strings). Freeing needs no such call: shared memory is kept automatically
// until the snapshot has read it.
//
// # Limitations
//
// The package does not limit the size of a collection. It validates only external input (ValidListpack,
// ValidIntset, the Load functions), and only its structure. It does not verify that members are
// distinct and sorted, or that the entries of a stream node are in order. If they are not, replies are
// wrong, but memory accesses remain safe.
package types
