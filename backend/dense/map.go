package dense

import "unsafe"

// Map maps keys to values. The zero value is empty. Like a Go map, it refers to its entries: a copy that is made after
// the first Put shares them.
type Map[K comparable, V any] struct{ t *table[K, V] }

// Len returns the number of entries.
func (m Map[K, V]) Len() int {
	if m.t == nil {
		return 0
	}
	return m.t.slots.len() - len(m.t.holes)
}

// Lookup returns the value of a key, and whether the map has the key.
func (m Map[K, V]) Lookup(key K) (value V, found bool) {
	if m.Len() == 0 {
		return value, false
	}
	if s, _ := m.t.find(key, hashOf(key)); s != nil {
		return s.value, true
	}
	return value, false
}

// Get returns the value of a key, or the zero value.
func (m Map[K, V]) Get(key K) V {
	value, _ := m.Lookup(key)
	return value
}

// Has reports whether the map has a key.
func (m Map[K, V]) Has(key K) bool {
	_, found := m.Lookup(key)
	return found
}

// Put sets the value of a key, and reports whether the key is new.
func (m *Map[K, V]) Put(key K, value V) (added bool) {
	if m.t == nil {
		m.t = new(table[K, V])
	}
	hash := hashOf(key)
	if s, _ := m.t.find(key, hash); s != nil {
		s.value = value
		return false
	}
	m.t.insert(key, value, hash)
	return true
}

// Take removes a key, and returns what Lookup would have returned.
func (m Map[K, V]) Take(key K) (value V, found bool) {
	if m.Len() == 0 {
		return value, false
	}
	s, i := m.t.find(key, hashOf(key))
	if s == nil {
		return value, false
	}
	value = s.value
	m.t.remove(i)
	return value, true
}

// Delete removes a key, and reports whether the map had it.
func (m Map[K, V]) Delete(key K) (found bool) {
	_, found = m.Take(key)
	return found
}

// Clear replaces the map by an empty one. Copies, and iterations that have begun, keep the old entries.
func (m *Map[K, V]) Clear() { m.t = nil }

// Clone returns a copy that shares nothing with m.
func (m Map[K, V]) Clone() (c Map[K, V]) {
	for key, value := range m.All {
		c.Put(key, value)
	}
	return c
}

// At returns the entry at a position below Len. A new entry takes the last position, and a deletion moves the last
// entry to the position that becomes free. At must not be called during an iteration.
func (m Map[K, V]) At(i int) (K, V) {
	s := m.t.slots.at(i)
	return s.key, s.value
}

// All iterates over the entries. The loop may change the map: it does not visit the entries that it has deleted or
// added. Unlike that of a Go map, the order is not random, so a loop that stops early sees the same entries each time.
func (m Map[K, V]) All(yield func(K, V) bool) {
	if m.Len() == 0 {
		return
	}
	m.t.iterations++
	defer m.t.endIteration()
	for i := range m.t.slots.len() {
		if s := m.t.slots.at(i); s.next != hole && !yield(s.key, s.value) {
			return
		}
	}
}

// Keys is like All for the keys alone.
func (m Map[K, V]) Keys(yield func(K) bool) {
	m.All(func(key K, _ V) bool { return yield(key) })
}

// Values is like All for the values alone.
func (m Map[K, V]) Values(yield func(V) bool) {
	m.All(func(_ K, value V) bool { return yield(value) })
}

// MapBytes is the memory of a map without its entries.
const MapBytes = int(unsafe.Sizeof(table[int, int]{}))

// Bytes returns the memory of the map, without what its keys and values refer to.
func (m Map[K, V]) Bytes() int {
	if m.t == nil {
		return 0
	}
	return MapBytes + m.t.slots.bytes()
}

// View returns b as a string without copying it, to look up or delete a key. The string must not be stored.
func View(b []byte) string { return unsafe.String(unsafe.SliceData(b), len(b)) }
