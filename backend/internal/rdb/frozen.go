package rdb

import (
	"slices"

	"holdfast/backend/internal/store"
	"holdfast/backend/internal/types"
)

// Frozen encodes a key with a large value. The owner may interrupt it within the value's Pace or the
// function of Limit, Take what was encoded and call Entry. Those entries belong after this key.
func (w *Writer) Frozen(k store.FrozenKey) {
	begin := func(kind byte) { w.key(k.DB, k.Key, kind, k.Expire) }
	switch v := k.Value.(type) {
	case *types.FrozenString:
		begin(typeString)
		w.frozenString(v)
	case *types.FrozenList:
		begin(typeQuicklist2)
		w.length(uint64(v.Nodes()))
		v.EachNode(w.listNode)
	case *types.FrozenSet:
		begin(typeSet)
		w.length(uint64(v.Len()))
		v.Each(w.text)
	case *types.FrozenZSet:
		begin(typeZSet2)
		w.length(uint64(v.Len()))
		v.Each(w.scored)
	case *types.FrozenHash:
		begin(typeHash)
		w.length(uint64(v.Len()))
		v.Each(w.field)
	case *types.StreamImage:
		begin(typeStream2)
		w.stream(v)
	}
}

// frozenString is blob for a FrozenString.
func (w *Writer) frozenString(s *types.FrozenString) {
	w.length(uint64(s.Len()))
	whole := s.Len() <= w.most
	if whole {
		w.buf = slices.Grow(w.buf, s.Len())
	}
	for more := true; more; {
		if w.buf, more = s.AppendChunk(w.buf); !whole {
			w.relieve()
		}
	}
	if whole {
		w.note(s.Len())
	}
}
