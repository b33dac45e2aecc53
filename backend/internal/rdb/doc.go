// Package rdb reads and writes Redis's snapshot format.
//
// # The journey of a snapshot
//
// A Writer appends to a buffer: Header once, then Entry for every key that a store walk
// hands over, or Frozen for a large one.
// It writes version 10, which Redis 7.0 and every Valkey load, with compact
// encodings as the bytes they are in memory. The owner of the Writer takes the bytes away
// piece by piece, so a snapshot occupies only the bytes that were not taken yet. Seal,
// which needs no lock, compresses a piece and adds its checksum.
//
// Load reads a stream, from a file or from a master, into an empty store. It checks
// everything: it believes a length only as far as bytes come, and validates compact
// encodings before it uses them. So a hostile or torn snapshot is an error and never a
// crash. Encodings that Redis wrote before 7.0 (ziplists, zipmaps) become present ones on
// the way.
//
// DUMP and RESTORE carry one value in the same form, never compressed, with a footer of
// their own.
//
// # What it does not do
//
// The Writer does not store when the consumers of a stream were last active: version 10
// has no place for that time. Load refuses files with modules or with hashes whose fields
// expire, and the error names the reason. That the members of a compact encoding are
// distinct and in order is taken on trust (package types says what a wrong order costs).
package rdb
