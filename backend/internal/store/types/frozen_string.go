package types

// FrozenString is a point-in-time view of a long string, for a snapshot. The string is at the start of
// a Dict entry's value. To avoid copying the whole string on a write, the writer first calls
// Arena.BeforeWrite, which saves only the affected 4 KiB chunks. The string in the entry must not be
// shortened while the view exists.
type FrozenString struct {
	a      *Arena
	entry  Ref         // the Dict entry that holds the string; 0 after ReleaseStep
	bytes  []byte      // the string's bytes within the Dict entry, which commands may overwrite
	next   int         // index of the next chunk to read
	copies map[int]Ref // by chunk index, the saved content of chunks that were overwritten
}

// stringChunk is the unit in which a FrozenString is copied and read, in bytes.
const stringChunk = 4 << 10

// FreezeString returns a point-in-time view, for a snapshot, of the first n bytes of the value of
// entry e.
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

// Moved records that an entry's value was copied to a new entry that replaces the old one. A snapshot
// that is reading the string then switches to the new entry, so that the string is not kept in memory
// twice.
func (d *Dict) Moved(from, to Ref) {
	if f := d.a.shared.strings[from]; f != nil && from != to {
		f.detach()
		f.attach(to, d.Value(to)[:len(f.bytes)])
	}
}

// BeforeWrite must be called before bytes [from, to) of the string in entry e are modified. If a
// snapshot still has to read those bytes, it saves a copy of them. It returns false if there is no
// space for the copy.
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

// ReleaseStep implements Frozen. It frees the memory of this snapshot view in steps, and reports
// whether it has finished.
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
