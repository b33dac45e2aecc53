package dense

import "unsafe"

const pageLen = 256

// array is a sequence that grows and shrinks at its end.
type array[T any] struct {
	full []*[pageLen]T
	tail []T // the last page, which may be smaller than the others
}

func (a *array[T]) len() int { return len(a.full)*pageLen + len(a.tail) }

// at returns the address of an element, which is valid until the next push or pop.
func (a *array[T]) at(i int) *T {
	page, offset := uint(i)/pageLen, uint(i)%pageLen
	if page < uint(len(a.full)) {
		return &a.full[page][offset]
	}
	return &a.tail[offset]
}

func (a *array[T]) push(v T) {
	if len(a.tail) == pageLen {
		a.full = push(a.full, (*[pageLen]T)(a.tail))
		a.tail = nil
	}
	a.tail = push(a.tail, v)
}

func (a *array[T]) pop() {
	if len(a.tail) == 0 {
		a.tail = a.full[len(a.full)-1][:]
		a.full = pop(a.full)
	}
	a.tail = pop(a.tail)
}

func (a *array[T]) bytes() int {
	return (len(a.full)*pageLen+cap(a.tail))*sizeOf[T]() + cap(a.full)*sizeOf[*T]()
}

// push appends v to s, and doubles the capacity of s if it is full.
func push[T any](s []T, v T) []T {
	if len(s) == cap(s) {
		s = resize(s, max(2*cap(s), 1))
	}
	return append(s, v)
}

// pop removes the last element of s, and halves the capacity of s if only a quarter remains in use.
func pop[T any](s []T) []T {
	last := len(s) - 1
	clear(s[last:])
	s = s[:last]
	if cap(s) > 2 && len(s) <= cap(s)/4 {
		s = resize(s, cap(s)/2)
	}
	return s
}

func resize[T any](s []T, capacity int) []T { return append(make([]T, 0, capacity), s...) }

// maxReused is the size in bytes of the largest slice that Reuse keeps.
const maxReused = 64 << 10

// Reuse empties a scratch slice for its next use. It returns nil for a slice that a burst has made large.
func Reuse[T any](s []T) []T {
	if cap(s)*sizeOf[T]() > maxReused {
		return nil
	}
	clear(s)
	return s[:0]
}

func sizeOf[T any]() int {
	var v T
	return int(unsafe.Sizeof(v))
}
