package aof

import (
	"holdfast/backend/internal/store"
	"holdfast/backend/internal/types"
	"holdfast/backend/resp"
)

// Frozen encodes a key with a large value. The owner may interrupt it within the value's Pace or the
// function of Limit, Take what was encoded and call Entry. Those entries belong after this key.
func (w *Writer) Frozen(k store.FrozenKey) {
	w.selectDB(k.DB)
	switch v := k.Value.(type) {
	case *types.FrozenString:
		w.frozenString(k.Key, v)
	case *types.FrozenList:
		v.Each(w.series("RPUSH", k.Key, 1, v.Len()).add)
	case *types.FrozenSet:
		v.Each(w.series("SADD", k.Key, 1, v.Len()).add)
	case *types.FrozenZSet:
		v.Each(w.series("ZADD", k.Key, 2, v.Len()).addScored)
	case *types.FrozenHash:
		v.Each(w.series("HMSET", k.Key, 2, v.Len()).addField)
	case *types.StreamImage:
		w.stream(k.Key, v)
	}
	w.expire(k.Key, k.Expire)
}

func (w *Writer) frozenString(key []byte, s *types.FrozenString) {
	w.buf = resp.AppendBulkString(resp.AppendArray(w.buf, 3), "SET")
	w.bulk(key)
	w.bulkLength(s.Len())
	for more := true; more; w.relieve() {
		w.buf, more = s.AppendChunk(w.buf)
	}
	w.buf = append(w.buf, "\r\n"...)
}
