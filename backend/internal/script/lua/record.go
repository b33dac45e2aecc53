package lua

import "slices"

// Records builds tables from key-value pairs. If a table has the same keys in the same order as the
// previous one, as is common in a list of objects, it copies that table's layout. The tables must not
// be used until the last one is built.
type Records struct {
	keys []Value
	last *Table
}

// New builds a table from alternating string keys and values, as if they were assigned one by one.
func (r *Records) New(pairs []Value) *Table {
	t := new(Table)
	if r.fits(pairs) {
		t.nodes, t.lastFree, t.hasLongKey = slices.Clone(r.last.nodes), r.last.lastFree, r.last.hasLongKey
		for i := 0; i < len(pairs); i += 2 {
			t.nodes[t.find(pairs[i])].value = pairs[i+1]
		}
		return t
	}
	r.keys, r.last = r.keys[:0], t
	for i := 0; i < len(pairs); i += 2 {
		t.Set(pairs[i], pairs[i+1])
		r.keys = append(r.keys, pairs[i])
	}
	return t
}

// fits reports whether pairs has the same keys, in the same order, as the previously built table.
func (r *Records) fits(pairs []Value) bool {
	if r.last == nil || len(pairs) != 2*len(r.keys) {
		return false
	}
	for i, key := range r.keys {
		if !key.Equal(pairs[2*i]) {
			return false
		}
	}
	return true
}
