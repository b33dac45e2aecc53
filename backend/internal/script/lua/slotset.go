package lua

import "math/bits"

// slotSet is a set of small integers that finds the next member in logarithmic time.
type slotSet struct {
	words   []uint64 // a bit for each integer
	summary *slotSet // the indexes of the words that are not 0; nil if there is only one word
}

// newSlotSet returns an empty set for the integers below size.
func newSlotSet(size int) *slotSet {
	s := &slotSet{words: make([]uint64, (size+63)/64)}
	if len(s.words) > 1 {
		s.summary = newSlotSet(len(s.words))
	}
	return s
}

func (s *slotSet) add(i int) {
	if s.words[i/64] == 0 && s.summary != nil {
		s.summary.add(i / 64)
	}
	s.words[i/64] |= 1 << (i % 64)
}

func (s *slotSet) remove(i int) {
	s.words[i/64] &^= 1 << (i % 64)
	if s.words[i/64] == 0 && s.summary != nil {
		s.summary.remove(i / 64)
	}
}

// next returns the smallest member that is at least from, or none.
func (s *slotSet) next(from int) int {
	word := from / 64
	if word >= len(s.words) {
		return none
	}
	if rest := s.words[word] >> (from % 64); rest != 0 {
		return from + bits.TrailingZeros64(rest)
	}
	if s.summary == nil {
		return none
	}
	word = s.summary.next(word + 1)
	if word == none {
		return none
	}
	return word*64 + bits.TrailingZeros64(s.words[word])
}
