package keyhash

import (
	"math"
	"math/bits"

	"github.com/zeebo/xxh3"

	"holdfast/backend/internal/store"
	"holdfast/backend/internal/store/types"
)

// chunk is how many bytes of a string are hashed at a time: a multiple of what
// FrozenString.AppendChunk appends.
const chunk = 16 << 10

// hasher computes the sum of one value. Parts that have an order are chained: the sum so far is the seed
// of the next part. The sums of unordered elements are added.
type hasher struct {
	sum  uint64
	pace types.Pace // nil if the value is hashed without pauses
}

// mix chains a number to a sum. Every step is reversible, so a change of either argument changes the result.
func mix(sum, n uint64) uint64 {
	const odd = 0x9e3779b97f4a7c15
	x := (sum + odd + bits.RotateLeft64(n*odd, 31)) * odd
	x = (x ^ x>>32) * odd
	return x ^ x>>29
}

// text chains a string to a sum.
func (h *hasher) text(sum uint64, b []byte) uint64 {
	for ; len(b) > chunk; b = b[chunk:] {
		if sum = xxh3.HashSeed(b[:chunk], sum); h.pace != nil {
			h.pace(chunk)
		}
	}
	return xxh3.HashSeed(b, sum)
}

// item chains an element of a list or set to a sum. An integer is hashed as a number, which saves
// formatting it.
func (h *hasher) item(sum uint64, b []byte) uint64 {
	if n, ok := types.ParseInt(b); ok {
		return mix(sum, uint64(n))
	}
	return h.text(sum, b)
}

func (h *hasher) bytes(b []byte) { h.sum = h.text(h.sum, b) }

func (h *hasher) listNode(lp types.Listpack) {
	for p := lp.First(); p >= 0; p = lp.Next(p) {
		if e := lp.At(p); e.Str == nil {
			h.sum = mix(h.sum, uint64(e.Int))
		} else {
			h.sum = h.item(h.sum, e.Str)
		}
	}
}

func (h *hasher) member(b []byte) { h.sum += h.item(0, b) }

func (h *hasher) set(s types.Set) {
	if s.Encoding() != types.EncodingIntset {
		s.Each(func(b []byte) bool { h.member(b); return true })
		return
	}
	numbers := types.Intset(s.Bytes())
	for i := range numbers.Len() {
		h.sum += mix(0, uint64(numbers.At(i)))
	}
}

func (h *hasher) scored(member []byte, score float64) {
	if score == 0 {
		score = 0 // drops the sign
	}
	h.sum += mix(h.text(0, member), math.Float64bits(score))
}

func (h *hasher) field(name, value []byte, deadline int64) {
	h.sum += mix(h.text(h.text(0, name), value), uint64(deadline))
}

func (h *hasher) value(v *store.Value) {
	switch v.Type {
	case store.String:
		add := func(index int, word uint64) { h.sum += mix(uint64(index), word) }
		if !types.ValidHLL(v.Bytes) || types.HLL(v.Bytes).EachWord(add) != nil {
			h.sum = h.text(0, v.Bytes)
		}
	case store.List:
		l := v.List()
		l.EachNode(func(lp []byte) bool { h.listNode(lp); return true })
	case store.Set:
		h.set(v.Set())
	case store.ZSet:
		z := v.ZSet()
		z.Each(0, z.Len(), false, func(b []byte, score float64) bool { h.scored(b, score); return true })
	case store.Hash:
		m := v.Hash()
		m.EachWithExpiry(func(name, value []byte, at int64) bool { h.field(name, value, at); return true })
	case store.Stream:
		h.stream(v.Stream())
	case store.Damaged:
		h.bytes(v.Damaged())
	}
}

// frozen is like value for a large value, and returns its type.
func (h *hasher) frozen(value types.Frozen) store.Type {
	switch v := value.(type) {
	case *types.FrozenString: // too long to be a HyperLogLog
		for b, more := make([]byte, 0, chunk), true; more; h.pace(len(b)) {
			for b = b[:0]; more && len(b) < chunk; {
				b, more = v.AppendChunk(b)
			}
			h.bytes(b)
		}
		return store.String
	case *types.FrozenList:
		v.EachNode(h.listNode)
		return store.List
	case *types.FrozenSet:
		v.Each(h.member)
		return store.Set
	case *types.FrozenZSet:
		v.Each(h.scored)
		return store.ZSet
	case *types.FrozenHash:
		v.EachWithExpiry(h.field)
		return store.Hash
	}
	h.streamImage(value.(*types.StreamImage))
	return store.Stream
}
