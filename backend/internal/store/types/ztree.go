package types

import (
	"bytes"
	"unsafe"
)

// ztree keeps the members of a large sorted set in the order (score, member) and counts them, so that
// ranks are as cheap as searches. It is a B+ tree in the arena: members are stored in leaves of up to
// zleafCap, linked to their neighbours, and each inner node stores the smallest member below each child
// and how many there are.
//
// Redis uses a skip list. The tree supports the same queries with a fifth of the cache misses, and
// takes 18 bytes per member instead of an average of 56.
//
// The tree refers to each member by its entry in the sorted set's Dict, so an entry must not be freed
// while it is in the tree. Two neighbouring nodes are merged when they hold few items. There is no
// other rebalancing. This limits wasted space without moving members back and forth.
type ztree struct {
	a      *Arena
	dict   *Dict
	root   Ref
	height int // levels of inner nodes
	nodes  int // number of leaves and inner nodes
}

// The capacities of leaves (in members) and of inner nodes (in children) are chosen so that either
// kind of node fills a 768-byte allocation.
const (
	zleafCap  = 62
	zinnerCap = 38
)

type zleaf struct {
	next, prev Ref
	n          uint32
	_          uint32
	score      [zleafCap]float64
	entry      [zleafCap]Ref
}

type zinner struct {
	n     uint32
	_     uint32
	score [zinnerCap]float64 // score of the smallest member below each child
	entry [zinnerCap]Ref     // Dict entry of the smallest member below each child
	child [zinnerCap]Ref
	count [zinnerCap]uint32 // members below the child
}

const znodeSize = int(max(unsafe.Sizeof(zleaf{}), unsafe.Sizeof(zinner{})))

func (t *ztree) leaf(r Ref) *zleaf   { return (*zleaf)(t.a.ptr(r)) }
func (t *ztree) inner(r Ref) *zinner { return (*zinner)(t.a.ptr(r)) }

// newNode allocates an empty tree node, usable as a leaf or as an inner node.
func (t *ztree) newNode() Ref {
	r := t.a.Alloc(znodeSize)
	if r == 0 {
		panic(ErrNoSpace)
	}
	t.nodes++
	*(*[4]uint32)(t.a.ptr(r)) = [4]uint32{}
	return r
}

// zbound is a search position between two members of a sorted set. Members are compared with it by
// score if byScore is set, and then by name if byMember is set. Members that compare equal precede the
// position if the after field is true, and follow it otherwise.
type zbound struct {
	score    float64
	member   []byte
	byScore  bool
	byMember bool
	after    bool
}

// behind reports whether the search position b lies after the given member in the sorted set's order.
func (b *zbound) behind(score float64, member []byte) bool {
	if b.byScore && score != b.score {
		return score < b.score
	}
	if b.byMember {
		if c := bytes.Compare(member, b.member); c != 0 {
			return c < 0
		}
	}
	return b.after
}

// passed returns how many of the given members, which are sorted, come before the search position b.
func (t *ztree) passed(b *zbound, scores []float64, entries []Ref) int {
	low, high := 0, len(scores)
	for low < high {
		mid := int(uint(low+high) >> 1)
		var member []byte
		if b.byMember && (!b.byScore || scores[mid] == b.score) {
			member = t.dict.Key(entries[mid]) // costs a cache miss, so read it only when needed
		}
		if b.behind(scores[mid], member) {
			low = mid + 1
		} else {
			high = mid
		}
	}
	return low
}

func (t *ztree) passedInLeaf(b *zbound, l *zleaf) int {
	return t.passed(b, l.score[:l.n], l.entry[:l.n])
}

// childFor returns the index of the inner node's child that contains the search position b.
func (t *ztree) childFor(b *zbound, in *zinner) int {
	return max(t.passed(b, in.score[:in.n], in.entry[:in.n])-1, 0)
}

// rank returns how many members come before the search position b.
func (t *ztree) rank(b *zbound) int {
	if t.root == 0 {
		return 0
	}
	rank, r := 0, t.root
	for range t.height {
		in := t.inner(r)
		i := t.childFor(b, in)
		for _, n := range in.count[:i] {
			rank += int(n)
		}
		r = in.child[i]
	}
	return rank + t.passedInLeaf(b, t.leaf(r))
}

// seek returns the leaf and the index in it of the member with this rank, which must
// exist.
func (t *ztree) seek(rank int) (*zleaf, int) {
	r := t.root
	for range t.height {
		in, i := t.inner(r), 0
		for ; rank >= int(in.count[i]); i++ {
			rank -= int(in.count[i])
		}
		r = in.child[i]
	}
	return t.leaf(r), rank
}

// each visits n members starting at rank start, in descending order if reverse, until visit returns
// false.
func (t *ztree) each(start, n int, reverse bool, visit func(member []byte, score float64) bool) {
	if n <= 0 {
		return
	}
	l, i := t.seek(start)
	for ; n > 0 && visit(t.dict.Key(l.entry[i]), l.score[i]); n-- {
		switch {
		case n == 1:
			return
		case reverse && i > 0:
			i--
		case reverse:
			l = t.leaf(l.prev)
			i = int(l.n) - 1
		default:
			if i++; i == int(l.n) {
				l, i = t.leaf(l.next), 0
			}
		}
	}
}

// rescore changes a member's score in place and returns true if the member's neighbours in the leaf
// show that its rank stays the same. Otherwise it changes nothing and returns false.
func (t *ztree) rescore(member []byte, old, score float64) bool {
	b := zbound{score: old, member: member, byScore: true, byMember: true, after: true}
	r := t.root
	for range t.height {
		in := t.inner(r)
		r = in.child[t.childFor(&b, in)]
	}
	l := t.leaf(r)
	i := t.passedInLeaf(&b, l) - 1
	if i <= 0 || i+1 >= int(l.n) || l.score[i-1] >= score || l.score[i+1] <= score {
		return false
	}
	l.score[i] = score
	return true
}

// freeStep frees up to *n nodes, rightmost first, and subtracts their number from *n. It reports
// whether the whole tree has been freed. After the first call, freeStep is the only method that may be
// called.
func (t *ztree) freeStep(n *int) (done bool) {
	if t.root != 0 && !t.freeNode(t.root, t.height, n) {
		return false
	}
	t.root, t.height = 0, 0
	return true
}

func (t *ztree) freeNode(r Ref, level int, n *int) (done bool) {
	if level > 0 {
		for in := t.inner(r); in.n > 0; in.n-- {
			if !t.freeNode(in.child[in.n-1], level-1, n) {
				return false
			}
		}
	}
	if *n <= 0 {
		return false
	}
	*n--
	t.dropNode(r)
	return true
}

func (t *ztree) dropNode(r Ref) {
	t.a.Free(r)
	t.nodes--
}
