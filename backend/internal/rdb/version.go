package rdb

import (
	"bytes"
	"slices"
)

// Versions of the format. Redis and Valkey share the versions up to 11. After that Redis counts on from
// 12 and Valkey from 80, and the two give different meanings to the same new type codes and opcodes.
const (
	checksumVersion    = 5  // the first with a checksum
	writeVersion       = 10 // Redis 7.0; written while no hash field expires
	sharedVersion      = 11 // Redis 7.2 and Valkey 8
	fieldExpiryVersion = 12 // Redis 7.4; written for hashes with expiring fields
	arrayVersion       = 14 // Redis 8.8
	readVersion        = 15 // Redis 8.10
	valkeyVersion      = 80 // Valkey 9.0 and 9.1
)

// The words with which a snapshot begins. The version follows in decimal digits.
const (
	redisMagic  = "REDIS"
	valkeyMagic = "VALKEY" // since Valkey 9
)

// MagicSize is the number of bytes that IsSnapshot needs.
const MagicSize = len(valkeyMagic)

// IsSnapshot reports whether head is the beginning of a snapshot.
func IsSnapshot(head []byte) bool {
	return bytes.HasPrefix(head, []byte(redisMagic)) || bytes.HasPrefix(head, []byte(valkeyMagic))
}

// knownVersion reports whether this package knows the format of the given version.
func knownVersion(version int) bool { return version <= readVersion || version == valkeyVersion }

// knowsAllCodes reports whether an unknown type or opcode means damage. Redis may still add some to readVersion.
func knowsAllCodes(version int) bool { return knownVersion(version) && version != readVersion }

// fromValkey reports whether type codes and opcodes have the meanings that Valkey 9 gives them.
func (l *loader) fromValkey() bool { return l.info.Version >= valkeyVersion }

// snapshotVersion returns the version in which to write databases with the given contents.
func snapshotVersion(databases []KeyCount) int {
	if slices.ContainsFunc(databases, func(db KeyCount) bool { return db.ExpiringHashes > 0 }) {
		return fieldExpiryVersion
	}
	return writeVersion
}

// dumpVersion returns the version for the DUMP payload of a value with the given type code.
func dumpVersion(kind byte) uint16 {
	if kind == typeHashTTL {
		return fieldExpiryVersion
	}
	return writeVersion
}
