package rdb

import (
	"holdfast/backend/internal/store"
	"holdfast/backend/internal/store/types"
	"holdfast/backend/netio/bufpool"
)

// Frozen encodes a key with a large value. It reads a point-in-time ("frozen") view of the value,
// which later writes do not change. The caller can pause the encoding by blocking in its callback (see
// the view's Pace method and Writer.Limit). During a pause, the caller may empty w's buffer with Take
// and encode other keys with Entry. In the final output, those other keys must come after this key.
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
		if earliest := v.NextExpiry(); earliest != 0 {
			begin(typeHashTTL)
			v.EachWithExpiry(w.expiringHash(v.Len(), earliest))
			return
		}
		begin(typeHash)
		w.length(uint64(v.Len()))
		v.Each(w.field)
	case *types.StreamImage:
		begin(typeStream2)
		w.stream(v)
	}
	w.endKey(k.DB, k.Key, false)
}

// frozenString encodes a point-in-time view of a large string, chunk by chunk, in the same format as
// Writer.blob.
func (w *Writer) frozenString(s *types.FrozenString) {
	w.length(uint64(s.Len()))
	whole := s.Len() <= w.most
	if whole {
		w.buf = bufpool.Grow(w.buf, s.Len())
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
