package types

import (
	"errors"
	"math/rand/v2"
)

// Hash is a handle for reading and changing a Redis hash. The hash is stored as a listpack of
// alternating fields and values while it is within hash-max-listpack-entries and
// hash-max-listpack-value. A larger hash is stored as a Dict.
type Hash struct {
	sp   *Space
	root Root
	now  int64 // fields that expired before this time are hidden; see HideExpired
}

// NewHash makes an empty hash.
func (sp *Space) NewHash() Hash {
	return Hash{sp: sp, root: Root{Encoding: EncodingListpack, Ref: sp.newListpack(0)}}
}

// OpenHash returns a handle for the stored hash that r refers to.
func (sp *Space) OpenHash(r Root) Hash { return Hash{sp: sp, root: r} }

// LoadHash makes a hash from an untrusted listpack, after checking it.
func (sp *Space) LoadHash(listpack []byte) (Hash, error) {
	if !ValidListpack(listpack, 2) {
		return Hash{}, corrupt("a hash's listpack", listpack)
	}
	h := Hash{sp: sp, root: Root{Encoding: EncodingListpack, Ref: sp.store(listpack)}}
	if lp := h.lp(); lp.Len()/2 > sp.Limits.HashMaxListpackEntries || longest(lp) > sp.Limits.HashMaxListpackValue {
		n := h.Len()
		if h.convert(); h.Len() != n {
			h.Free()
			return Hash{}, errors.New("types: a hash's listpack with dup elements: the value is corrupt, because a field occurs twice")
		}
	}
	return h, nil
}

// longest returns the length of the longest string in lp.
func longest(lp Listpack) int {
	size := 0
	for p := lp.First(); p >= 0; p = lp.Next(p) {
		if str, ok := lp.stringAt(p); ok {
			size = max(size, len(str))
		}
	}
	return size
}

// Root returns the hash's encoding and location, which the keyspace stores under the key.
func (h *Hash) Root() Root { return h.root }

// Encoding returns listpack, listpackex or hashtable.
func (h *Hash) Encoding() Encoding { return h.root.Encoding }

// Free frees the hash's memory. h must not be used afterwards.
func (h *Hash) Free() { h.sp.Free(h.root) }

// Bytes returns the listpack of a hash with EncodingListpack, and otherwise nil.
func (h *Hash) Bytes() []byte {
	if h.root.Encoding != EncodingListpack {
		return nil
	}
	return h.lp()
}

func (h *Hash) large() bool  { return h.root.Large != nil }
func (h *Hash) dict() *Dict  { return h.root.Large.(*Dict) }
func (h *Hash) lp() Listpack { return h.sp.listpack(h.root.Ref) }

// Len returns the number of stored fields, including those that have expired.
func (h *Hash) Len() int {
	if h.large() {
		return h.root.Large.Len()
	}
	if h.timed() {
		return h.lp().Len() / 3
	}
	return h.lp().Len() / 2
}

// Get returns the value of field.
func (h *Hash) Get(field []byte) (value []byte, ok bool) {
	if h.large() {
		e := h.findEntry(field)
		if e == 0 {
			return nil, false
		}
		return h.dict().fieldValue(e), true
	}
	lp := h.lp()
	p := h.position(lp, field)
	if p < 0 || h.timed() && h.expired(h.decode(lp, p).at) {
		return nil, false
	}
	return h.sp.text(1, lp, lp.Next(p)), true
}

// GetPinned is like Get, but may also pin a long value of up to limit bytes, so that the value can be
// sent without copying. If pin is not nil, value stays valid and unchanged until the caller releases
// the pin.
func (h *Hash) GetPinned(field []byte, limit int) (value []byte, pin *Pin, ok bool) {
	if !h.large() {
		value, ok = h.Get(field)
		return value, nil, ok
	}
	d, e := h.dict(), h.findEntry(field)
	if e == 0 {
		return nil, nil, false
	}
	value = d.fieldValue(e)
	return value, d.a.PinLong(e, len(value), limit), true
}

// Has reports whether field exists.
func (h *Hash) Has(field []byte) bool {
	_, ok := h.Expiry(field)
	return ok
}

// Set sets field to value, removes its expiry, and reports whether the field is new.
func (h *Hash) Set(field, value []byte) (added bool) {
	if h.timed() {
		return h.SetWithExpiry(field, value, 0)
	}
	limits := &h.sp.Limits
	if !h.large() && max(len(field), len(value)) > limits.HashMaxListpackValue {
		h.convert()
	}
	if h.large() {
		h.noteShortening(field, value)
		e, added := h.dict().Put(field, value)
		if e == 0 {
			panic(ErrNoSpace)
		}
		return added
	}
	lp := h.lp()
	el := encodeString(value)
	if p := lp.Find(lp.First(), field, 1); p >= 0 {
		p = lp.Next(p)
		h.sp.splice(&h.root.Ref, p, lp.spanAt(p), &el, 0)
		return false
	}
	name := encodeString(field)
	lp = h.sp.splice(&h.root.Ref, lp.End(), 0, &name, 1)
	lp = h.sp.splice(&h.root.Ref, lp.End(), 0, &el, 1)
	if lp.Len()/2 > limits.HashMaxListpackEntries {
		h.convert()
	}
	return true
}

// Expect prepares for about n fields, so that a large hash is created directly as a Dict of its final
// size.
func (h *Hash) Expect(n int) {
	if !h.large() && n > h.sp.Limits.HashMaxListpackEntries {
		h.convert()
		h.dict().Expand(n)
		h.dict().shrunk = true // the fields may turn out to be duplicates
	}
}

// Delete removes field and reports whether it existed. The caller removes a hash that has no fields
// left.
func (h *Hash) Delete(field []byte) bool {
	if h.large() {
		e := h.findEntry(field)
		if e != 0 {
			h.dict().removeField(e)
		}
		return e != 0
	}
	f, ok := h.findPacked(field)
	if !ok || h.expired(f.at) {
		return false
	}
	h.removePacked(f)
	return true
}

// Each calls visit for each field until it returns false. visit must not make changes.
func (h *Hash) Each(visit func(field, value []byte) bool) {
	if h.timed() {
		h.EachWithExpiry(func(field, value []byte, _ int64) bool { return visit(field, value) })
		return
	}
	if h.large() {
		d := h.dict()
		d.Each(func(e Ref) bool { return visit(d.Key(e), d.Value(e)) })
		return
	}
	lp := h.lp()
	for p := lp.First(); p >= 0; {
		q := lp.Next(p)
		if !visit(h.sp.text(0, lp, p), h.sp.text(1, lp, q)) {
			return
		}
		p = lp.Next(q)
	}
}

// Scan visits about count fields starting at cursor, with SCAN's guarantees, and returns the next
// cursor. A compact hash is visited as a whole.
func (h *Hash) Scan(cursor uint64, count int, visit func(field, value []byte)) uint64 {
	if h.large() {
		d := h.dict()
		return scanDict(d, cursor, count, func(e Ref) {
			if !h.expired(d.fieldExpiry(e)) {
				visit(d.Key(e), d.fieldValue(e))
			}
		})
	}
	h.Each(func(field, value []byte) bool {
		visit(field, value)
		return true
	})
	return 0
}

// scanDict scans d until it has visited count entries or ScanBuckets*count buckets, and returns the next cursor.
func scanDict(d *Dict, cursor uint64, count int, visit func(e Ref)) uint64 {
	visited := 0
	for buckets := 0; buckets < ScanBuckets*count; buckets++ {
		cursor = d.Scan(cursor, func(e Ref) {
			visited++
			visit(e)
		})
		if cursor == 0 || visited >= count {
			break
		}
	}
	return cursor
}

// Random returns a random field with its value. LiveLen must not be 0.
func (h *Hash) Random() (field, value []byte) {
	if h.large() {
		d := h.dict()
		e := h.randomEntry()
		return d.Key(e), d.fieldValue(e)
	}
	return h.At(h.Len() - 1 - rand.IntN(h.LiveLen())) // the expired fields come first
}

// At returns the i-th field of a compact hash with its value.
func (h *Hash) At(i int) (field, value []byte) {
	lp := h.lp()
	p := lp.Seek(h.width() * i)
	return h.sp.text(0, lp, p), h.sp.text(1, lp, lp.Next(p))
}

// convert converts the hash from a listpack to a Dict. It formats integers in local buffers, because
// an argument of the current operation may point into the shared buffer Space.digits.
func (h *Hash) convert() {
	d := NewDict(h.sp.Arena)
	lp := h.lp()
	d.Expand(h.Len() + 1)
	var field, value [MaxIntLen]byte
	for f := range h.packedFields {
		d.putField(lp.At(f.name).Bytes(&field), lp.At(f.value).Bytes(&value), f.at)
	}
	h.sp.Arena.Free(h.root.Ref)
	h.root = Root{Encoding: EncodingHashtable, Large: d}
}

// Clone returns a copy of the hash with its own memory.
func (h *Hash) Clone() Hash {
	if !h.large() {
		return Hash{sp: h.sp, root: Root{Encoding: h.root.Encoding, Ref: h.sp.store(h.lp())}}
	}
	return Hash{sp: h.sp, root: Root{Encoding: EncodingHashtable, Large: cloneDict(h.dict())}}
}

func cloneDict(from *Dict) *Dict {
	d := NewDict(from.Arena())
	d.Expand(from.Len())
	d.shrunk = from.shrunk
	from.Each(func(e Ref) bool {
		copied := d.Insert(from.Key(e), len(from.Value(e)))
		if copied == 0 {
			panic(ErrNoSpace)
		}
		at := from.fieldExpiry(e)
		d.writeField(copied, from.fieldValue(e), at)
		d.expiries.Add(at, copied)
		return true
	})
	return d
}

// MemoryUsage returns the size of the hash in bytes. For a large hash it extrapolates from the given
// number of sampled fields; 0 measures all fields.
func (h *Hash) MemoryUsage(samples int) int {
	if h.large() {
		return dictMemory(h.dict(), samples)
	}
	return h.sp.Arena.Cap(h.root.Ref)
}

func dictMemory(d *Dict, samples int) int {
	seen, bytes := 0, 0
	d.Each(func(e Ref) bool {
		bytes += d.Size(e)
		seen++
		return seen != samples
	})
	if seen > 0 {
		bytes = int(float64(bytes) / float64(seen) * float64(d.Len()))
	}
	if d.expiries != nil {
		bytes += d.expiries.Overhead()
	}
	return d.Overhead() + bytes
}
