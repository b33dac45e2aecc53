package lua

import "iter"

// Next returns the key that follows key, and its value. A nil key starts the iteration, and a nil
// result ends it. ok is false if key is not in the table.
func (t *Table) Next(key Value) (k, v Value, ok bool) {
	from := 0
	if !key.IsNil() {
		slot := t.slotOf(key)
		if slot == none {
			return nilValue, nilValue, false
		}
		from = slot + 1
	}
	if slot := t.seek(from); slot != none {
		return t.keyAt(slot), t.valueAt(slot), true
	}
	return nilValue, nilValue, true
}

// All goes through the keys and values in the order of Next. The table must not change
// meanwhile.
func (t *Table) All() iter.Seq2[Value, Value] {
	return func(yield func(k, v Value) bool) {
		for slot := 0; slot < t.slots(); slot++ {
			if t.valueAt(slot).IsNil() {
				slot = t.seek(slot)
			}
			if slot == none || !yield(t.keyAt(slot), t.valueAt(slot)) {
				return
			}
		}
	}
}

// seek returns the first slot with a value, starting at from, or none.
func (t *Table) seek(from int) int {
	for slot := from; slot < t.slots(); slot++ {
		if !t.valueAt(slot).IsNil() {
			return slot
		}
		if slot-from == longGap {
			return t.seekFar(slot)
		}
	}
	return none
}

// slotOf returns the slot of a key other than nil, or none.
func (t *Table) slotOf(key Value) int {
	if i := t.arrayIndex(key); i != none {
		return i
	}
	if at := t.find(key); at != none {
		return len(t.array) + at
	}
	return none
}

func (t *Table) slots() int { return len(t.array) + len(t.nodes) }

func (t *Table) keyAt(slot int) Value {
	if slot < len(t.array) {
		return Int(slot + 1)
	}
	return t.nodes[slot-len(t.array)].key
}

func (t *Table) valueAt(slot int) Value {
	if slot < len(t.array) {
		return t.array[slot]
	}
	return t.nodes[slot-len(t.array)].value
}
