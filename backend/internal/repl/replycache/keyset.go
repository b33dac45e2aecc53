package replycache

import (
	"encoding/binary"
	"hash/maphash"
	"slices"
)

// KeySet holds the hashes of the keys that a request has looked at or changed. A collision, or more than
// maxKeys keys, makes two sets seem to overlap, never the reverse.
type KeySet struct {
	hashes []uint64
	all    bool
}

const maxKeys = 4096

var keySeed = maphash.MakeSeed()

// Add adds a key of database db.
func (s *KeySet) Add(db int, key []byte) {
	if s.all = s.all || len(s.hashes) == maxKeys; !s.all {
		s.hashes = append(s.hashes, maphash.Bytes(keySeed, key)+uint64(db))
	}
}

// AddAll makes the set hold every key.
func (s *KeySet) AddAll() { s.all = true }

func (s *KeySet) empty() bool { return !s.all && len(s.hashes) == 0 }

func (s *KeySet) reset() { s.hashes, s.all = s.hashes[:0], false }

// appendTo appends the hashes, 8 bytes each.
func (s *KeySet) appendTo(b []byte) []byte {
	for _, h := range s.hashes {
		b = binary.LittleEndian.AppendUint64(b, h)
	}
	return b
}

// overlaps reports whether s has one of the hashes that appendTo has encoded. s must be sorted.
func (s *KeySet) overlaps(encoded []byte) bool {
	for ; len(encoded) > 0; encoded = encoded[8:] {
		if _, found := slices.BinarySearch(s.hashes, binary.LittleEndian.Uint64(encoded)); found || s.all {
			return true
		}
	}
	return false
}
