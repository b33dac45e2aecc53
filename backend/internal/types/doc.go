// Package types holds the data structures of the store: the memory they lie in and the
// encodings of Redis's types. The store keeps them, and the RDB code reads and writes
// them. Nothing here knows keys, clients or time.
//
// # Memory
//
// An Arena is one range of addresses outside the Go heap, and a Ref is a block in it:
// four bytes without a pointer. All keys and values lie there. So the garbage collector's
// work does not grow with the data, and a key costs its own bytes, rounded up to a block
// size, a header of 16 bytes and four bytes of hash table. Closing the arena gives
// everything back at once. A Compactor moves the blocks of every encoding out of sparse
// pages; a new structure with Refs must be added to it.
//
// A Dict is a hash table in an arena: the keyspace itself, and every collection too large
// for a compact encoding. It rehashes step by step and can be scanned while it changes.
//
// Byte slices that the package returns point into the arena. They are valid until the
// next change of the same structure, even of another element. A slice that is touched
// after its arena was closed kills the process: copy what must live longer.
//
// Nothing here locks. The engine lock guards a store, its arena and all that lies in it.
//
// # Encodings
//
// A small collection is one block in the bytes of Redis's own compact encoding, so RDB
// files, DUMP and full resyncs carry the block as it is:
//
//	Hash   Listpack of fields and values       then a Dict
//	Set    Intset, or Listpack of members      then a Dict
//	ZSet   Listpack of members and scores      then a ZIndex: a Dict and a counted B+ tree
//	List   Listpack                            then a Quicklist: an array of listpacks
//
// A Stream has one form, however many entries it has: nodes, which are Redis's listpacks
// too, in an index by ID, and groups with an index of the pending entries of the group
// and of each of its consumers. These indexes are B+ trees as well, and give the
// collector no objects to visit.
//
// An HLL is a string with an inner form, which is Redis's too.
//
// Space holds the Limits at which a compact encoding becomes the other one. Hash, Set,
// ZSet, List and Stream are views: small values made from what the keyspace keeps of a
// collection (a Root). A view converts the collection as it grows and gives the new Root
// back.
//
// Everything that a client orders, cuts or counts by works on positions: two descents of
// the tree turn a range of a ZSet by score or by member into ranks, and then the range is
// visited, counted or removed by rank.
//
// Numbers are read and printed as Redis does, for encodings, replies and files alike:
// ParseInt, ParseFloat, AppendDouble, LongDouble. (The digits of a double are the
// shortest that read back. Redis's Grisu2 misses those in one case of a thousand.)
//
// # Snapshots
//
// A Frozen is a large value as it was at one moment. It shares blocks with the live value,
// so code that changes a block in place first calls Arena.unshare (nodes and leaves),
// Dict.immutable (entries) or Arena.BeforeWrite (strings). Freeing needs no care.
//
// # What it does not do
//
// The package does not limit the size of a collection. It checks only bytes from outside
// (ValidListpack, ValidIntset, the Load functions), and those for their form. That
// members are distinct and sorted, and the entries of a stream's node in order, is taken
// on trust: if that is wrong, replies are wrong, and never an access to memory.
package types
