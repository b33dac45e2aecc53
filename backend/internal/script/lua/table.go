package lua

import (
	"iter"
	"math"
	"math/bits"
	"reflect"
)

// Table is a Lua table: an array for the keys 1 to len(array), and a hash for the others.
//
// The result of # for a list with holes depends on where its elements are stored, and scripts have come
// to rely on it. So the sizes of both parts follow the rules of Lua 5.1: the hash is full when no free
// node is left below lastFree; then all keys are counted, and the array gets the largest size of which
// more than half is in use.
type Table struct {
	array    []Value
	nodes    []node // the hash part of the table; its length is 0 or a power of 2
	lastFree int    // index at which the downward search for a free node resumes; nodes[lastFree:] are all in use
	meta     *Table
	absent   uint32 // bit set of the metamethods known to be missing from this table; cleared by any new key

	// ReadOnly makes assignments an error.
	ReadOnly bool
}

// node is one key of the hash. Keys that collide are chained.
type node struct {
	key, value Value
	next       int32 // 1 + the index of the next node in the chain, or 0 at the end of the chain
}

// Size limits of the array part.
const (
	maxArrayBits = 26
	maxArray     = 1 << maxArrayBits
)

// NewTable returns a table with preallocated array and hash parts of the given sizes.
func NewTable(list, keys int) *Table {
	t := new(Table)
	if list > 0 {
		t.array = make([]Value, list)
	}
	t.makeNodes(keys)
	return t
}

// NewList makes a table of the values returned by n calls of next. The table's array part gets the
// size it would have if the values had been assigned one by one to an empty table, which is how Redis
// makes its lists.
func NewList(n int, next func() Value) *Table {
	t := NewTable(grown(n), 0)
	whole := true
	for i := 1; i <= n; i++ {
		v := next()
		if v.IsNil() && whole { // at the first nil, shrink the array to the size it would have if the earlier values had been assigned one by one
			whole, t.array = false, t.array[:grown(i-1)]
		}
		t.SetInt(i, v)
	}
	return t
}

// grown returns n rounded up to a power of 2, or 0 for 0. This is the size of a table's array part
// after n elements have been appended to an empty table.
func grown(n int) int {
	if n == 0 {
		return 0
	}
	return 1 << bits.Len(uint(n-1))
}

// SetList replaces the table's contents with a list. It reuses the existing array if that is small.
func (t *Table) SetList(values []Value) {
	const little = 64 // capacity, in elements, of the largest array that is reused
	size := grown(len(values))
	array := t.array[:cap(t.array)]
	clear(array)
	if size > len(array) || len(array) > little {
		array = make([]Value, size)
	}
	*t = Table{array: array[:size]}
	copy(t.array, values)
}

// Metatable returns the table's metatable, or nil without one.
func (t *Table) Metatable() *Table { return t.meta }

// SetMetatable sets the metatable.
func (t *Table) SetMetatable(m *Table) { t.meta = m }

func (t *Table) makeNodes(n int) {
	t.nodes, t.lastFree = nil, 0
	if n > 0 {
		t.nodes, t.lastFree = make([]node, grown(n)), grown(n)
	}
}

// Get returns the value of a key, without metamethods.
func (t *Table) Get(key Value) Value {
	switch k := key.ref.(type) {
	case nil:
		return nilValue
	case *String:
		return t.getString(k)
	case numberMark:
		if i := int(key.num); float64(i) == key.num {
			return t.GetInt(i)
		}
	}
	if n := t.find(key); n != nil {
		return n.value
	}
	return nilValue
}

// GetInt returns t[i], without metamethods.
func (t *Table) GetInt(i int) Value {
	if uint(i-1) < uint(len(t.array)) {
		return t.array[i-1]
	}
	if len(t.nodes) > 0 {
		if n := t.find(Num(float64(i))); n != nil {
			return n.value
		}
	}
	return nilValue
}

// GetString returns the value of a key that is a string.
func (t *Table) GetString(key string) Value { return t.getString(&String{s: key}) }

func (t *Table) getString(k *String) Value {
	if n := t.findString(k); n != nil {
		return n.value
	}
	return nilValue
}

// findString returns the hash node that holds the string key k, or nil if there is none.
func (t *Table) findString(k *String) *node {
	if len(t.nodes) == 0 {
		return nil
	}
	h := k.hashed()
	for at := int32(h&uint32(len(t.nodes)-1)) + 1; at > 0; {
		n := &t.nodes[at-1]
		if s, is := n.key.ref.(*String); is && (s == k || s.hashed() == h && s.s == k.s) {
			return n
		}
		at = n.next
	}
	return nil
}

// find returns the node of a key, or nil if there is none.
func (t *Table) find(key Value) *node {
	if len(t.nodes) == 0 {
		return nil
	}
	if k, is := key.ref.(*String); is {
		return t.findString(k)
	}
	for at := int32(t.mainPosition(key)) + 1; at > 0; {
		n := &t.nodes[at-1]
		if n.key.Equal(key) {
			return n
		}
		at = n.next
	}
	return nil
}

// mainPosition returns the index in t.nodes that key hashes to, where its collision chain begins.
func (t *Table) mainPosition(key Value) int {
	size := uint32(len(t.nodes))
	switch k := key.ref.(type) {
	case *String:
		return int(k.hashed() & (size - 1))
	case numberMark:
		return int(hashNumber(key.num) % ((size - 1) | 1))
	case booleanMark:
		return int(uint32(key.num) & (size - 1))
	default:
		return int(uint32(reflect.ValueOf(k).Pointer()>>4) % ((size - 1) | 1))
	}
}

func hashNumber(n float64) uint32 {
	if n == 0 {
		return 0
	}
	b := math.Float64bits(n)
	return uint32(b) + uint32(b>>32)
}

// hashed returns the string's hash, computing it on first use. Like Redis, and unlike Lua 5.1, it hashes every byte.
func (s *String) hashed() uint32 {
	if s.hash == 0 {
		h := uint32(len(s.s))
		for i := len(s.s) - 1; i >= 0; i-- {
			h ^= h<<5 + h>>2 + uint32(s.s[i])
		}
		s.hash = h
	}
	return s.hash
}

// Set assigns to a key, without metamethods. It returns an error if the key is nil or NaN.
func (t *Table) Set(key, value Value) error { return t.set(nil, key, value) }

// set is like Set, but counts any memory it allocates toward the script that runs in l, unless l is
// nil.
func (t *Table) set(l *Thread, key, value Value) error {
	t.absent = 0
	if p := t.place(key); p != nil {
		*p = value
		return nil
	}
	switch {
	case key.ref == nil:
		return errNilIndex
	case key.num != key.num:
		return errNaNIndex
	}
	*t.insert(l, key) = value
	return nil
}

// SetInt sets t[i] to value, without metamethods.
func (t *Table) SetInt(i int, value Value) { t.setInt(nil, i, value) }

func (t *Table) setInt(l *Thread, i int, value Value) {
	if uint(i-1) < uint(len(t.array)) {
		t.array[i-1] = value
		return
	}
	t.set(l, Int(i), value)
}

// SetString assigns to a key that is a string.
func (t *Table) SetString(key string, value Value) { t.Set(Str(key), value) }

// place returns a pointer to the value of key, or nil if the key is absent.
func (t *Table) place(key Value) *Value {
	if _, is := key.ref.(numberMark); is {
		if i := int(key.num); float64(i) == key.num && uint(i-1) < uint(len(t.array)) {
			return &t.array[i-1]
		}
	}
	if key.ref == nil {
		return nil
	}
	if n := t.find(key); n != nil {
		return &n.value
	}
	return nil
}

// insert adds a new key and returns a pointer to its value. If the node that the key hashes to holds a
// key of another collision chain, that other key moves to a free node, so that chains never merge.
func (t *Table) insert(l *Thread, key Value) *Value {
	if len(t.nodes) == 0 {
		return t.rehash(l, key)
	}
	at := t.mainPosition(key)
	if !t.nodes[at].value.IsNil() {
		free := t.freeNode()
		if free < 0 {
			return t.rehash(l, key)
		}
		n := &t.nodes[at]
		if other := t.mainPosition(n.key); other != at {
			for t.nodes[other].next != int32(at+1) {
				other = int(t.nodes[other].next) - 1
			}
			t.nodes[other].next = int32(free + 1)
			t.nodes[free] = *n
			*n = node{}
		} else {
			t.nodes[free].next = n.next
			n.next = int32(free + 1)
			at = free
		}
	}
	t.nodes[at].key = key
	return &t.nodes[at].value
}

func (t *Table) freeNode() int {
	for t.lastFree > 0 {
		t.lastFree--
		if t.nodes[t.lastFree].key.IsNil() {
			return t.lastFree
		}
	}
	return -1
}

// sliceCounts counts the integer keys that could go in the array: element i counts those in (2^(i-1),
// 2^i].
type sliceCounts [maxArrayBits + 1]int

func (c *sliceCounts) count(key Value) int {
	i := int(key.num)
	if _, is := key.ref.(numberMark); !is || float64(i) != key.num || i <= 0 || i > maxArray {
		return 0
	}
	c[bits.Len(uint(i-1))]++
	return 1
}

// rehash resizes the array and hash parts to fit all keys plus a new one, and returns the new key's
// slot.
func (t *Table) rehash(l *Thread, key Value) *Value {
	var counts sliceCounts
	all, candidates := 0, 0
	for i := range t.array {
		if !t.array[i].IsNil() {
			all++
			candidates += counts.count(Int(i + 1))
		}
	}
	for i := range t.nodes {
		if n := &t.nodes[i]; !n.value.IsNil() {
			all++
			candidates += counts.count(n.key)
		}
	}
	candidates += counts.count(key)
	all++
	size, inArray := counts.arraySize(candidates)
	l.take(size*valueSize + 2*(all-inArray)*nodeSize)
	t.resize(size, all-inArray)
	if p := t.place(key); p != nil {
		return p
	}
	return t.insert(l, key)
}

// arraySize chooses the size of the array part: the largest power of 2 for which more than half of the
// slots would be used. It also returns the number of used slots.
func (c *sliceCounts) arraySize(candidates int) (size, used int) {
	sum := 0
	for i, power := 0, 1; power/2 < candidates; i, power = i+1, 2*power {
		if c[i] > 0 {
			if sum += c[i]; sum > power/2 {
				size, used = power, sum
			}
		}
		if sum == candidates {
			break
		}
	}
	return size, used
}

func (t *Table) resize(list, keys int) {
	array, nodes := t.array, t.nodes
	switch {
	case list > len(array):
		t.array = make([]Value, list)
		copy(t.array, array)
	case list < len(array):
		t.array = array[:list:list]
	}
	t.makeNodes(keys)
	for i := list; i < len(array); i++ {
		if !array[i].IsNil() {
			*t.insert(nil, Int(i+1)) = array[i]
		}
	}
	for i := len(nodes) - 1; i >= 0; i-- {
		if n := &nodes[i]; !n.value.IsNil() {
			p := t.place(n.key)
			if p == nil {
				p = t.insert(nil, n.key)
			}
			*p = n.value
		}
	}
}

// Len returns a border of the table: an n such that t[n] is not nil and t[n+1] is nil, or 0 if t[1] is
// nil. If there are several, it returns the same one as Lua 5.1.
func (t *Table) Len() int {
	last := len(t.array)
	if last > 0 && t.array[last-1].IsNil() {
		first := 0
		for last-first > 1 {
			if m := (first + last) / 2; t.array[m-1].IsNil() {
				last = m
			} else {
				first = m
			}
		}
		return first
	}
	if len(t.nodes) == 0 {
		return last
	}
	return t.borderBehind(last)
}

// borderBehind continues the search of Len in the hash part. It returns an n >= first such that t[n+1]
// is nil and t[n] is not (or n is 0).
func (t *Table) borderBehind(first int) int {
	last := first + 1
	for !t.GetInt(last).IsNil() {
		first = last
		if last *= 2; last > math.MaxInt32 { // pathological table: fall back to a linear search
			for i := 1; ; i++ {
				if t.GetInt(i).IsNil() {
					return i - 1
				}
			}
		}
	}
	for last-first > 1 {
		if m := (first + last) / 2; t.GetInt(m).IsNil() {
			last = m
		} else {
			first = m
		}
	}
	return first
}

// Next returns the key that follows key, and its value. A nil key starts the iteration, and a nil
// result ends it. ok is false if key is not in the table.
func (t *Table) Next(key Value) (k, v Value, ok bool) {
	at, ok := t.index(key)
	if !ok {
		return nilValue, nilValue, false
	}
	for ; at < len(t.array); at++ {
		if !t.array[at].IsNil() {
			return Int(at + 1), t.array[at], true
		}
	}
	for at -= len(t.array); at < len(t.nodes); at++ {
		if n := &t.nodes[at]; !n.value.IsNil() {
			return n.key, n.value, true
		}
	}
	return nilValue, nilValue, true
}

// All goes through the keys and values in the order of Next. The table must not change
// meanwhile.
func (t *Table) All() iter.Seq2[Value, Value] {
	return func(yield func(k, v Value) bool) {
		for i, v := range t.array {
			if !v.IsNil() && !yield(Int(i+1), v) {
				return
			}
		}
		for i := range t.nodes {
			if n := &t.nodes[i]; !n.value.IsNil() && !yield(n.key, n.value) {
				return
			}
		}
	}
}

// index returns the position after key in iteration order.
func (t *Table) index(key Value) (int, bool) {
	if key.IsNil() {
		return 0, true
	}
	if n, is := key.AsNumber(); is {
		if i := int(n); float64(i) == n && uint(i-1) < uint(len(t.array)) {
			return i, true
		}
	}
	if len(t.nodes) == 0 {
		return 0, false
	}
	for at := int32(t.mainPosition(key)) + 1; at > 0; at = t.nodes[at-1].next {
		if t.nodes[at-1].key.Equal(key) {
			return len(t.array) + int(at), true
		}
	}
	return 0, false
}
