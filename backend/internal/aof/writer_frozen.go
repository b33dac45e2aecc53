package aof

import (
	"holdfast/backend/internal/store"
	"holdfast/backend/internal/types"
)

// Frozen encodes a key with a large value. The owner may interrupt it within the value's Pace or the
// function of Limit, Take what was encoded and call Entry. Those entries belong after this key.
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
		v.Each(w.series("HMSET", k.Key, v.Len()).addField)
	case *types.StreamImage:
		w.stream(k.Key, v)
	}
	w.expire(k.Key, k.Expire)
}

// frozenString writes a string in several commands, because a loader has each command in memory besides
// the data. The first one gives the string its whole length, so that it never moves.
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
