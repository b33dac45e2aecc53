package store

import "holdfast/backend/internal/store/types"

// Type is the type of a value.
type Type uint8

// The value types. None means that the key does not exist.
const (
	None Type = iota
	String
	List
	Set
	ZSet
	Hash
	Stream
	Damaged // bytes that cannot be read as a value; they are kept unchanged
)

var typeNames = [...]string{"none", "string", "list", "set", "zset", "hash", "stream", "damaged"}

// String returns the name that TYPE returns.
func (t Type) String() string { return typeNames[t] }

// Value is the value of a key: the bytes of a string, or a reference to a collection. It is valid
// until the next change of the key.
type Value struct {
	Type  Type
	Bytes []byte     // the content, if the value is a string
	Root  types.Root // the encoding and location, if the value is a collection
	space *types.Space
}

// Hash returns the value, which must be a hash, for reading.
func (v *Value) Hash() types.Hash { return v.space.OpenHash(v.Root) }

// List returns the value, which must be a list, for reading.
func (v *Value) List() types.List { return v.space.OpenList(v.Root) }

// Set returns the value, which must be a set, for reading.
func (v *Value) Set() types.Set { return v.space.OpenSet(v.Root) }

// ZSet returns the value, which must be a sorted set, for reading.
func (v *Value) ZSet() types.ZSet { return v.space.OpenZSet(v.Root) }

// Stream returns the value, which must be a stream, for reading.
func (v *Value) Stream() types.Stream { return v.space.OpenStream(v.Root) }

// Damaged returns the original RDB bytes of a value that could not be parsed.
func (v *Value) Damaged() []byte { return v.space.Damaged(v.Root) }

// stringEncoding returns the encoding that Redis would use for the string b. raw is true if the string
// was modified in place, after which Redis always uses the raw encoding.
func stringEncoding(b []byte, raw bool) types.Encoding {
	const embstrMax = 44
	if raw {
		return types.EncodingRaw
	}
	if len(b) <= types.MaxIntLen {
		if _, ok := types.ParseInt(b); ok {
			return types.EncodingInt
		}
	}
	if len(b) <= embstrMax {
		return types.EncodingEmbstr
	}
	return types.EncodingRaw
}

func (v *Value) clone() types.Root {
	switch v.Type {
	case Hash:
		h := v.Hash()
		c := h.Clone()
		return c.Root()
	case List:
		l := v.List()
		c := l.Clone()
		return c.Root()
	case Set:
		s := v.Set()
		c := s.Clone()
		return c.Root()
	case Stream:
		s := v.Stream()
		c := s.Clone()
		return c.Root()
	case Damaged:
		return v.space.NewDamaged(v.Damaged())
	}
	z := v.ZSet()
	c := z.Clone()
	return c.Root()
}

// ValueOf returns a Value that belongs to no key: a string, or a collection in the store's Space.
func (s *Store) ValueOf(t Type, text []byte, root types.Root) Value {
	return Value{Type: t, Bytes: text, Root: root, space: s.heap.space}
}

// MemoryAt returns what DB.MemoryUsage would if the value were stored at a new key.
func (v *Value) MemoryAt(key []byte, expires bool) int {
	entry := types.EntryHeader + len(key) + len(v.Bytes)
	if v.Type != String {
		entry += rootSize
	}
	if expires {
		entry += trailerSize
	}
	return types.BlockSize(entry) + Sizes().Bucket + v.memory(0)
}

// memory returns the size of a collection in bytes, not counting its key's entry in the keyspace.
func (v *Value) memory(samples int) int {
	switch v.Type {
	case Hash:
		h := v.Hash()
		return h.MemoryUsage(samples)
	case List:
		l := v.List()
		return l.MemoryUsage(samples)
	case Set:
		s := v.Set()
		return s.MemoryUsage(samples)
	case ZSet:
		z := v.ZSet()
		return z.MemoryUsage(samples)
	case Stream:
		s := v.Stream()
		return s.MemoryUsage(samples)
	case Damaged:
		return v.space.Arena.Cap(v.Root.Ref)
	}
	return 0
}

// Len returns the number of elements of a collection, or the number of bytes of a string or a
// damaged value.
func (v *Value) Len() int {
	switch v.Type {
	case Hash:
		h := v.Hash()
		return h.Len()
	case List:
		l := v.List()
		return l.Len()
	case Set:
		s := v.Set()
		return s.Len()
	case ZSet:
		z := v.ZSet()
		return z.Len()
	case Stream:
		s := v.Stream()
		return s.Len()
	case Damaged:
		return len(v.Damaged())
	}
	return len(v.Bytes)
}

// unitCost estimates the size of one element of a collection in bytes. For a string it is 1.
func (v *Value) unitCost() int {
	if v.Type == String || v.Type == Damaged {
		return 1
	}
	return sweepCost
}

// LastStreamID returns the last ID of the stream at key, or 0-0 if there is no such stream. It does
// not update the key's access time or the hit and miss counters, and does not delete an expired key.
func (db *DB) LastStreamID(key []byte) types.StreamID {
	e := db.ks.dict.Find(key)
	if e == 0 || db.ks.typeOf(e) != Stream || db.ks.dict.Meta(e)&metaTTL != 0 && db.past(e) {
		return types.StreamID{}
	}
	s := db.ks.h.space.OpenStream(db.ks.root(e))
	return s.Info().Last
}
