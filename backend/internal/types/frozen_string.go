package types

// FrozenString is the Frozen of a long string, which lies at the beginning of the value of a Dict's
// entry. The string is one block, so it is not copied as a whole like other shared blocks. Whoever
// writes into it calls Arena.BeforeWrite, which copies only the chunks concerned. Nobody shortens it.
type FrozenString struct {
	a      *Arena
	entry  Ref         // 0 after ReleaseStep
	bytes  []byte      // the string in entry
	next   int         // the chunks before this one were read
	copies map[int]Ref // former content of the chunks that were written to
}

// stringChunk is the unit in which a FrozenString is copied and read, bytes.
const stringChunk = 4 << 10

// FreezeString returns the first n bytes of the value of entry e as they are now.
func (d *Dict) FreezeString(e Ref, n int) *FrozenString {
	f := &FrozenString{a: d.a, copies: map[int]Ref{}}
	f.attach(e, d.Value(e)[:n])
	return f
}

func (f *FrozenString) attach(e Ref, bytes []byte) {
	s := &f.a.shared
	if s.strings == nil {
		s.strings = map[Ref]*FrozenString{}
	}
	f.entry, f.bytes, s.strings[e] = e, bytes, f
	f.a.share(e)
}

func (f *FrozenString) detach() {
	delete(f.a.shared.strings, f.entry)
	f.a.disown(f.entry)
	f.entry = 0
}

// Moved says that the value of an entry was copied to the entry to, which takes its place. A
// FrozenString then continues there, so that the string does not stay in memory twice.
func (d *Dict) Moved(from, to Ref) {
	if f := d.a.shared.strings[from]; f != nil && from != to {
		f.detach()
		f.attach(to, d.Value(to)[:len(f.bytes)])
	}
}

// BeforeWrite prepares for a change of the string in entry e, from one offset up to another. It
// returns false if there is no space.
func (a *Arena) BeforeWrite(e Ref, from, to int) bool {
	for i := from / stringChunk; i*stringChunk < to && a.mustCopy(e); i++ {
		if !a.shared.strings[e].copyChunk(i) {
			return false
		}
	}
	return true
}

func (f *FrozenString) copyChunk(i int) bool {
	if i < f.next || i*stringChunk >= len(f.bytes) || f.copies[i] != 0 {
		return true
	}
	r := f.a.Alloc(stringChunk)
	if r == 0 {
		return false
	}
	copy(f.a.Bytes(r, stringChunk), f.bytes[i*stringChunk:])
	f.a.retain(r)
	f.copies[i] = r
	return true
}

// Len returns the number of bytes.
func (f *FrozenString) Len() int { return len(f.bytes) }

// AppendChunk appends the next few kilobytes of the string to dst, and reports whether more follow.
func (f *FrozenString) AppendChunk(dst []byte) (out []byte, more bool) {
	rest := f.bytes[f.next*stringChunk:]
	n := min(len(rest), stringChunk)
	if r := f.copies[f.next]; r != 0 {
		dst = append(dst, f.a.Bytes(r, n)...)
		f.dropCopy(f.next)
	} else {
		dst = append(dst, rest[:n]...)
	}
	f.next++
	return dst, n < len(rest)
}

func (f *FrozenString) dropCopy(i int) {
	f.a.disown(f.copies[i])
	delete(f.copies, i)
}

// ReleaseStep implements Frozen.
func (f *FrozenString) ReleaseStep(n int) (done bool) {
	if f.entry != 0 {
		f.detach()
	}
	for i := range f.copies {
		if n--; n < 0 {
			return false
		}
		f.dropCopy(i)
	}
	return true
}
