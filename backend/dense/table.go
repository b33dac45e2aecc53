package dense

import (
	"hash/maphash"
	"math/bits"
	"slices"
)

// table is the hash table of a Map. Slot i holds both entry i and the head of bucket i.
type table[K comparable, V any] struct {
	slots array[slot[K, V]]

	// Entries must not move during an iteration, so a deletion then leaves a hole until the last iteration ends.
	iterations int
	holes      []int
}

type slot[K comparable, V any] struct {
	key   K
	value V
	hash  uint32
	next  link // the next entry in the same bucket, or hole
	head  link // the first entry of the bucket with this slot's index
}

// link is the index of a slot plus one.
type link int32

const (
	end  link = 0
	hole link = -1
)

func linkTo(i int) link   { return link(i + 1) }
func (l link) index() int { return int(l - 1) }

var seed = maphash.MakeSeed()

func hashOf[K comparable](key K) uint32 { return uint32(maphash.Comparable(seed, key)) }

// parent returns the bucket from which bucket i is split: i without its highest bit.
func parent(i int) int { return i &^ (1 << bits.Len(uint(i)) >> 1) }

// bucket returns the head of the bucket for a hash. The table has at least one slot.
func (t *table[K, V]) bucket(hash uint32) *link {
	last := t.slots.len() - 1
	i := int(hash) & (1<<bits.Len(uint(last)) - 1)
	if i > last {
		i = parent(i)
	}
	return &t.slots.at(i).head
}

// find returns the slot of a key and its index, or nil.
func (t *table[K, V]) find(key K, hash uint32) (*slot[K, V], int) {
	if t.slots.len() == 0 {
		return nil, 0
	}
	for l := *t.bucket(hash); l != end; {
		s := t.slots.at(l.index())
		if s.hash == hash && s.key == key {
			return s, l.index()
		}
		l = s.next
	}
	return nil, 0
}

// insert adds an entry for a new key.
func (t *table[K, V]) insert(key K, value V, hash uint32) {
	i := t.slots.len()
	t.slots.push(slot[K, V]{key: key, value: value, hash: hash})
	split := t.slots.at(parent(i))
	entries := split.head
	split.head = end
	t.chainAll(entries)
	t.chain(i)
}

// remove deletes entry i.
func (t *table[K, V]) remove(i int) {
	t.unchain(i)
	if t.iterations == 0 {
		t.fill(i)
		return
	}
	t.slots.at(i).next = hole
	t.holes = append(t.holes, i)
}

// fill moves the last entry into slot i, whose entry is in no bucket, and drops the last slot.
func (t *table[K, V]) fill(i int) {
	last := t.slots.len() - 1
	from, to := t.slots.at(last), t.slots.at(i)
	if i != last {
		t.unchain(last)
		to.key, to.value, to.hash = from.key, from.value, from.hash
		t.chain(i)
	}
	entries := from.head
	t.slots.pop()
	t.chainAll(entries)
}

// endIteration fills the holes if no other iteration is under way. It begins with the last one, so that no hole is
// moved into another.
func (t *table[K, V]) endIteration() {
	t.iterations--
	if t.iterations > 0 || t.holes == nil {
		return
	}
	slices.Sort(t.holes)
	for _, i := range slices.Backward(t.holes) {
		t.fill(i)
	}
	t.holes = nil
}

// chain puts entry i into its bucket.
func (t *table[K, V]) chain(i int) {
	s := t.slots.at(i)
	head := t.bucket(s.hash)
	s.next, *head = *head, linkTo(i)
}

// chainAll distributes the entries of a former bucket to the present ones.
func (t *table[K, V]) chainAll(l link) {
	for l != end {
		i := l.index()
		l = t.slots.at(i).next
		t.chain(i)
	}
}

// unchain takes entry i out of its bucket.
func (t *table[K, V]) unchain(i int) {
	s := t.slots.at(i)
	l := t.bucket(s.hash)
	for *l != linkTo(i) {
		l = &t.slots.at(l.index()).next
	}
	*l = s.next
}
