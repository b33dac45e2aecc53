package types

import (
	"encoding/binary"
	"math"
)

// ZIndex is a large sorted set: a Dict from member to score, and a tree that keeps
// the Dict's entries in order.
type ZIndex struct {
	dict Dict
	tree ztree
}

func newZIndex(a *Arena, n int) *ZIndex {
	x := &ZIndex{dict: *NewDict(a)}
	x.tree = ztree{a: a, dict: &x.dict}
	x.dict.Expand(n)
	return x
}

// Len returns the number of members.
func (x *ZIndex) Len() int { return x.dict.Len() }

// Tables returns statistics about the hash table that holds the members; see Dict.Tables.
func (x *ZIndex) Tables() []TableStats { return x.dict.Tables() }

// ClearStep frees about n tree nodes or members, and reports whether the whole index has been freed.
// It starts with the tree nodes, which are far fewer than the members.
func (x *ZIndex) ClearStep(n int) bool {
	return x.tree.freeStep(&n) && x.dict.ClearStep(n)
}

func (x *ZIndex) score(e Ref) float64 {
	return math.Float64frombits(binary.LittleEndian.Uint64(x.dict.Value(e)))
}

func (x *ZIndex) setScore(e Ref, score float64) {
	binary.LittleEndian.PutUint64(x.dict.Value(e), math.Float64bits(score))
}

// put sets the score of member and returns the one it had.
func (x *ZIndex) put(member []byte, score float64) (old float64, existed bool) {
	if score == 0 {
		score = 0 // drops the sign of -0, as a listpack does: a replica may have another encoding than its master
	}
	e, added := x.dict.FindOrInsert(member, 8)
	switch {
	case e == 0:
		panic(ErrNoSpace)
	case added:
		x.setScore(e, score)
		x.tree.insert(e, score)
		return 0, false
	}
	old = x.score(e)
	switch {
	case old == score:
	case x.dict.immutable(e):
		x.remove(e)
		x.put(member, score)
	default:
		if !x.tree.rescore(x.dict.Key(e), old, score) {
			x.tree.remove(x.dict.Key(e), old)
			x.tree.insert(e, score)
		}
		x.setScore(e, score)
	}
	return old, true
}

// remove removes the member of entry e.
func (x *ZIndex) remove(e Ref) {
	x.tree.remove(x.dict.Key(e), x.score(e)) // must come first, because it reads the entry's key
	x.dict.Remove(e)
}

// removeSpan removes the members with ranks in [start, end).
func (x *ZIndex) removeSpan(start, end int) {
	for range end - start {
		l, i := x.tree.seek(start)
		x.remove(l.entry[i])
	}
}

// memory estimates the size of the index in bytes. samples is the number of members to examine.
func (x *ZIndex) memory(samples int) int {
	return dictMemory(&x.dict, samples) + x.tree.nodes*classSize(classOf(znodeSize))
}
