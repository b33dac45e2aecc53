package lua

import "unsafe"

// concat concatenates the values in l.stack[from:to+1], working from right to left.
func (l *Thread) concat(from, to int) Value {
	for from < to {
		if !l.isText(to-1) || !l.makeText(to) {
			l.stack[to-1] = l.concatOther(to - 1)
			to--
			continue
		}
		size := len(l.textAt(to))
		if size == 0 {
			l.makeText(to - 1)
			to--
			continue
		}
		first := to
		for first > from && l.makeText(first-1) {
			first--
			size += len(l.textAt(first))
		}
		l.take(size + valueSize)
		joined := make([]byte, 0, size)
		for at := first; at <= to; at++ {
			joined = append(joined, l.textAt(at)...)
		}
		l.stack[first] = Str(unsafe.String(unsafe.SliceData(joined), size)) // safe: joined has no other reference
		to = first
	}
	return l.stack[from]
}

func (l *Thread) textAt(at int) string { return l.stack[at].ref.(*String).s }

func (l *Thread) isText(at int) bool {
	k := l.stack[at].Kind()
	return k == StringKind || k == Number
}

// makeText converts a number on the stack to a string. It returns false if the value is neither a
// number nor a string.
func (l *Thread) makeText(at int) bool {
	switch l.stack[at].ref.(type) {
	case *String:
		return true
	case numberMark:
		l.stack[at] = Str(FormatNumber(l.stack[at].num))
		return true
	}
	return false
}
