package aof

import (
	"holdfast/backend/internal/store"
	"holdfast/backend/internal/store/types"
)

// Frozen encodes the large key k. Its value is a view that keeps the contents from the start of the
// snapshot while clients continue to write. Two callbacks may run during the encoding: the value's
// Pace and the one set by Writer.Limit. They may call Writer.Take, and may encode other keys with
// Writer.Entry. In the file, the caller must place those other keys after all bytes of k.
func (w *Writer) Frozen(k store.FrozenKey) {
	w.selectDB(k.DB)
	switch v := k.Value.(type) {
	case *types.FrozenString:
		w.frozenString(k.Key, v)
	case *types.FrozenList:
		v.Each(w.series("RPUSH", k.Key, v.Len()).add)
	case *types.FrozenSet:
		v.Each(w.series("SADD", k.Key, v.Len()).add)
	case *types.FrozenZSet:
		v.Each(w.series("ZADD", k.Key, v.Len()).addScored)
	case *types.FrozenHash:
		v.EachWithExpiry(w.hash(k.Key, v.Len(), v.NextExpiry() != 0))
	case *types.StreamImage:
		w.stream(k.Key, v)
	}
	w.expire(k.Key, k.Expire)
}

// frozenString writes a large string as several SETRANGE commands, because loading holds each whole
// command in memory in addition to the data. The first command extends the string to its full length,
// so that loading never has to reallocate it.
func (w *Writer) frozenString(key []byte, s *types.FrozenString) {
	w.command("SETRANGE", key, number(uint64(s.Len()-1)), []byte{0})
	bytes := make([]byte, 0, part)
	for at, more := 0, true; more; at += len(bytes) {
		for bytes = bytes[:0]; more && len(bytes) < part; {
			bytes, more = s.AppendChunk(bytes)
		}
		w.command("SETRANGE", key, number(uint64(at)), bytes)
	}
}
