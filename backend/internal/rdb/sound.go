package rdb

import (
	"fmt"

	"holdfast/backend/internal/store"
	"holdfast/backend/internal/store/types"
)

// distinct reports whether the value is free of duplicate members or fields. It checks only listpacks,
// since a hash table cannot hold duplicates.
func (it item) distinct(s *store.Store) bool {
	compact := it.root.Large == nil
	seen := make(map[string]struct{})
	all := true
	visit := func(name []byte) bool {
		_, again := seen[string(name)]
		seen[string(name)] = struct{}{}
		all = all && !again
		return all
	}
	switch {
	case it.kind == store.Hash && compact:
		h := s.Space().OpenHash(it.root)
		h.Each(func(field, _ []byte) bool { return visit(field) })
	case it.kind == store.Set && compact && it.root.Encoding == types.EncodingListpack:
		set := s.Space().OpenSet(it.root)
		set.Each(visit)
	case it.kind == store.ZSet && compact:
		z := s.Space().OpenZSet(it.root)
		z.Each(0, z.Len(), false, func(member []byte, _ float64) bool { return visit(member) })
	}
	return all
}

// unsound wraps err with the name of the value's encoding, as Redis does (rdb.c, rdbReportCorruptRDB).
func unsound(kind byte, err error) error {
	return fmt.Errorf("%s integrity check failed: %w", formName(kind), err)
}

// formName returns the name of an RDB type's encoding, for error messages.
func formName(kind byte) string {
	switch kind {
	case typeZipmap:
		return "Zipmap"
	case typeListZip, typeQuicklist:
		return "List ziplist"
	case typeZSetZip:
		return "Zset ziplist"
	case typeHashZip:
		return "Hash ziplist"
	case typeIntset:
		return "Intset"
	case typeQuicklist2:
		return "List listpack"
	case typeSetPack:
		return "Set listpack"
	case typeZSetPack:
		return "Zset listpack"
	case typeHashPack, typeHashPackTTL, typeHashPackTTLRC:
		return "Hash listpack"
	case typeStream, typeStream2, typeStream3, typeStream4, typeStream5:
		return "Stream listpack"
	}
	return "Value"
}
