package lua

import (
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
//
// A slot is a position in the order of iteration: first the elements of the array, then the nodes.
type Table struct {
	array     []Value
	nodes     []node // the hash part of the table; its length is 0 or a power of 2
	meta      *Table
	shortcuts *shortcuts // nil until a search has been long

	lastFree   int32  // index at which the downward search for a free node resumes; nodes[lastFree:] are all in use
	absent     uint32 // bit set of the metamethods known to be missing from this table; cleared by any new key
	wasted     int32  // slots visited by rehashes that made almost no room; see reserve
	hasLongKey bool   // a string of longKey bytes or more has been a key

	// ReadOnly makes assignments an error.
	ReadOnly bool
}

// node is one key of the hash. Keys that collide are chained.
type node struct {
	key, value     Value
	next, previous int32 // 1 + the index of the neighbor in the chain, or 0 at the end of the chain
}

// none is the result of a search that finds no slot or node.
const none = -1

// longKey is the length from which a string is not hashed to look it up in a table without such keys.
const longKey = 64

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
	t.nodes, t.lastFree, t.shortcuts = nil, 0, nil
	if n > 0 {
		t.nodes, t.lastFree = make([]node, grown(n)), int32(grown(n))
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
	if at := t.find(key); at != none {
		return t.nodes[at].value
	}
	return nilValue
}

// GetInt returns t[i], without metamethods.
func (t *Table) GetInt(i int) Value {
	if uint(i-1) < uint(len(t.array)) {
		return t.array[i-1]
	}
	if len(t.nodes) > 0 {
		if at := t.find(Num(float64(i))); at != none {
			return t.nodes[at].value
		}
	}
	return nilValue
}

// GetString returns the value of a key that is a string.
func (t *Table) GetString(key string) Value { return t.getString(&String{s: key}) }

func (t *Table) getString(k *String) Value {
	if at := t.findString(k); at != none {
		return t.nodes[at].value
	}
	return nilValue
}

// findString returns the index of the node that holds the string key k, or none.
func (t *Table) findString(k *String) int {
	if len(t.nodes) == 0 || len(k.s) >= longKey && !t.hasLongKey {
		return none
	}
	h := k.hashed()
	at := int(h & uint32(len(t.nodes)-1))
	for range longChain {
		n := &t.nodes[at]
		if s, is := n.key.ref.(*String); is && (s == k || s.hash == h && s.s == k.s) {
			return at
		}
		if n.next == 0 {
			return none
		}
		at = int(n.next) - 1
	}
	return t.keyIndex().findText(k.s)
}

// find returns the index of the node that holds a key other than nil, or none.
func (t *Table) find(key Value) int {
	if len(t.nodes) == 0 {
		return none
	}
	if k, is := key.ref.(*String); is {
		return t.findString(k)
	}
	at := t.mainPosition(key)
	for range longChain {
		n := &t.nodes[at]
		if n.key.Equal(key) {
			return at
		}
		if n.next == 0 {
			return none
		}
		at = int(n.next) - 1
	}
	return t.keyIndex().find(key)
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
		t.noteWrite(i - 1)
		t.array[i-1] = value
		return
	}
	t.set(l, Int(i), value)
}

// SetString assigns to a key that is a string.
func (t *Table) SetString(key string, value Value) { t.Set(Str(key), value) }

// arrayIndex returns the index in t.array that belongs to key, or none.
func (t *Table) arrayIndex(key Value) int {
	if _, is := key.ref.(numberMark); is {
		if i := int(key.num); float64(i) == key.num && uint(i-1) < uint(len(t.array)) {
			return i - 1
		}
	}
	return none
}

// place returns a pointer through which the value of key can be assigned, or nil if the key is absent.
func (t *Table) place(key Value) *Value {
	if i := t.arrayIndex(key); i != none {
		t.noteWrite(i)
		return &t.array[i]
	}
	if key.ref == nil {
		return nil
	}
	if at := t.find(key); at != none {
		t.noteWrite(len(t.array) + at)
		return &t.nodes[at].value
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
	if n := &t.nodes[at]; !n.value.IsNil() {
		free := t.freeNode()
		if free == none {
			return t.rehash(l, key)
		}
		if t.mainPosition(n.key) != at {
			t.link(free, n.previous, n.next)
			*t.setKey(free, n.key) = n.value
			*n = node{}
		} else {
			t.link(free, int32(at+1), n.next)
			at = free
		}
	}
	if text, _ := key.AsString(); len(text) >= longKey {
		t.hasLongKey = true
	}
	return t.setKey(at, key)
}

// link puts a free node into a chain, between two neighbors as they are written in a node.
func (t *Table) link(at int, previous, next int32) {
	t.nodes[at].previous, t.nodes[at].next = previous, next
	t.nodes[previous-1].next = int32(at + 1)
	if next != 0 {
		t.nodes[next-1].previous = int32(at + 1)
	}
}

// setKey gives a key to a node that has no value, and returns a pointer to the value.
func (t *Table) setKey(at int, key Value) *Value {
	n := &t.nodes[at]
	if t.shortcuts != nil {
		t.shortcuts.noteKey(n.key, key, at)
		t.noteWrite(len(t.array) + at)
	}
	n.key = key
	return &n.value
}

func (t *Table) freeNode() int {
	for t.lastFree > 0 {
		t.lastFree--
		if t.nodes[t.lastFree].key.IsNil() {
			return int(t.lastFree)
		}
	}
	return none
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
	keys := all - inArray
	keys += t.reserve(size, keys)
	l.take(size*valueSize + 2*keys*nodeSize)
	t.resize(size, keys)
	return t.placeNew(key)
}

// placeNew is like insert in a table that has just been resized, where the key may belong in the array.
func (t *Table) placeNew(key Value) *Value {
	if i := t.arrayIndex(key); i != none {
		return &t.array[i]
	}
	return t.insert(nil, key)
}

// reserve returns the number of nodes that a rehash adds to those that Lua 5.1 would make for the given sizes.
//
// Lua makes room only for the present keys. If they happen to fill the hash, and keys come and go, then nearly every
// new key rehashes the whole table. A reserve ends that, but changes the order of pairs. So a table gets one only
// after it has wasted milliseconds in this way.
func (t *Table) reserve(list, keys int) int {
	const (
		small     = 256     // slots of a table that is cheap to rehash
		tolerated = 1 << 18 // slots
	)
	slots, free := list+grown(keys), grown(keys)-keys
	isFutile := slots <= t.slots() && free < slots/64
	if slots < small || !isFutile {
		return 0
	}
	if t.wasted < tolerated {
		t.wasted += int32(min(slots, tolerated))
		return 0
	}
	return slots / 16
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
			*t.placeNew(n.key) = n.value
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
