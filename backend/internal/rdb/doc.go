// Package rdb reads and writes Redis's snapshot format.
//
// # Writing and loading
//
// A Writer appends to a buffer. The caller calls Header once and then, while iterating over the store,
// Entry for each key, or Frozen for a key with a large value. The Writer produces RDB version 10,
// which Redis 7.0 and every Valkey load, with compact encodings copied verbatim from memory. Only while
// a hash field has an expiry time does it produce version 12, that of Redis 7.4. The caller drains the
// buffer piece by piece, so only the bytes not yet drained occupy memory. Seal, which needs no lock,
// compresses a piece and adds it to the checksum.
//
// LoadUnder reads a stream, from a file or from a master, into an empty store. It checks everything: it
// trusts a declared length only as far as data arrives, and validates compact encodings before it uses
// them. So a hostile or torn snapshot is an error and never a crash. Encodings that Redis wrote before
// 7.0 (ziplists, zipmaps) are converted to current ones. It knows the formats up to Redis 8.8 and
// Valkey 9.1, and accepts a later version as long as it finds only types that it knows.
//
// DUMP and RESTORE payloads hold one value in the snapshot encoding, followed by a version and a
// checksum. DUMP never compresses the value.
//
// # Limitations
//
// The Writer does not store when the consumers of a stream were last active, because RDB version 10
// has no field for that time. The loader refuses arrays and the values of modules (ErrUnsupported). It skips
// the other data of modules and the producer IDs of streams, and says so in Info.Warnings. It does not
// verify that the members of a compact encoding are distinct and sorted; package types describes the
// effects of a wrong order.
package rdb
