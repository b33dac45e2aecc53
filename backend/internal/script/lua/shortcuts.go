package lua

// A table has the layout of Lua 5.1, because scripts see it in the order of pairs. That layout makes two searches
// long: for a key, when many keys collide (as the multiples of 65535 do), and for the next value, when most have been
// removed. A table that meets such a search builds a shortcut, which changes neither its layout nor any result.

const (
	longChain = 32 // nodes of a collision chain that are compared before the keyIndex is asked
	longGap   = 64 // empty slots that are skipped before the slotSet is asked
)

// shortcuts holds the indexes that a table has needed since it was last resized. Either may be nil.
type shortcuts struct {
	keys *keyIndex
	used *slotSet // has every slot with a value, and some that have been emptied
}

// needShortcuts returns the table's shortcuts, which it creates if necessary.
func (t *Table) needShortcuts() *shortcuts {
	if t.shortcuts == nil {
		t.shortcuts = new(shortcuts)
	}
	return t.shortcuts
}

// keyIndex returns the index of the table's keys, which it builds on first use.
func (t *Table) keyIndex() *keyIndex {
	s := t.needShortcuts()
	if s.keys == nil {
		s.keys = &keyIndex{texts: map[string]int32{}, others: map[Value]int32{}}
		for at := range t.nodes {
			s.keys.set(t.nodes[at].key, at)
		}
	}
	return s.keys
}

// seekFar is like seek, but skips any number of empty slots in a few steps.
func (t *Table) seekFar(from int) int {
	s := t.needShortcuts()
	if s.used == nil {
		s.used = newSlotSet(t.slots())
		for slot := range t.slots() {
			if !t.valueAt(slot).IsNil() {
				s.used.add(slot)
			}
		}
	}
	slot := s.used.next(from)
	for slot != none && t.valueAt(slot).IsNil() {
		s.used.remove(slot)
		slot = s.used.next(slot)
	}
	return slot
}

// noteWrite records that a slot is about to be assigned.
func (t *Table) noteWrite(slot int) {
	if s := t.shortcuts; s != nil && s.used != nil {
		s.used.add(slot)
	}
}

// noteKey records that key replaces old, which may be nil, in the node with the index at.
func (s *shortcuts) noteKey(old, key Value, at int) {
	if s.keys != nil {
		s.keys.remove(old)
		s.keys.set(key, at)
	}
}

// keyIndex finds the node of a key by Go's hash function, for which no family of keys collides.
type keyIndex struct {
	texts  map[string]int32 // 1 + the index of the node, for strings
	others map[Value]int32  // the same for other keys
}

// find returns the index of the node of a key that is not a string, or none.
func (x *keyIndex) find(key Value) int { return int(x.others[key]) - 1 }

// findText returns the index of the node of a string, or none.
func (x *keyIndex) findText(key string) int { return int(x.texts[key]) - 1 }

func (x *keyIndex) set(key Value, at int) {
	if text, is := key.AsString(); is {
		x.texts[text] = int32(at + 1)
	} else if !key.IsNil() {
		x.others[key] = int32(at + 1)
	}
}

func (x *keyIndex) remove(key Value) {
	if text, is := key.AsString(); is {
		delete(x.texts, text)
	} else {
		delete(x.others, key)
	}
}
