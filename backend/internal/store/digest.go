package store

import (
	"bytes"
	"crypto/sha1"
	"encoding/binary"
	"hash"
	"math"

	"holdfast/backend/internal/store/types"
)

// DigestSize is the length of a digest in bytes.
const DigestSize = sha1.Size

// Digest returns a hash of all data, for DEBUG DIGEST. Equal data has equal digests, here and in Redis
// (debug.c), regardless of encodings and of the order of writes. Unordered elements are combined by
// XOR, and ordered elements are hashed in sequence. The running time grows with the size of the data.
// Expired keys are included until they are deleted.
func (s *Store) Digest() [DigestSize]byte { return s.DigestUntil(nil) }

// DigestUntil is like Digest, but gives up once stop, which may be nil, reports true. The result is then meaningless.
func (s *Store) DigestUntil(stop func() bool) [DigestSize]byte {
	d := digester{sha: sha1.New(), stop: stop}
	var all [DigestSize]byte
	for _, db := range s.dbs {
		if db.Len() == 0 {
			continue
		}
		d.number(&all, uint32(db.index))
		db.ks.dict.Each(func(e types.Ref) bool {
			one := d.entry(db.ks.dict.Key(e), db.ks.value(e), db.ks.expireOf(e) != 0)
			d.xor(&all, one[:])
			return d.continues()
		})
	}
	return all
}

// DigestOf returns the digest of one value, for DEBUG DIGEST-VALUE. It is all zeroes if there is no
// such key. It gives up as DigestUntil does.
func (db *DB) DigestOf(key []byte, stop func() bool) (sum [DigestSize]byte) {
	if e := db.find(key); e != 0 {
		d := digester{sha: sha1.New(), stop: stop}
		d.value(&sum, db.ks.value(e), db.ks.expireOf(e) != 0)
	}
	return sum
}

type digester struct {
	sha  hash.Hash
	sum  [DigestSize]byte
	text [64]byte
	stop func() bool // may be nil
}

func (d *digester) continues() bool { return d.stop == nil || !d.stop() }

// xor XORs the SHA1 of data into sum, so the order of the calls does not affect the result.
func (d *digester) xor(sum *[DigestSize]byte, data []byte) {
	d.sha.Reset()
	d.sha.Write(data)
	for i, b := range d.sha.Sum(d.sum[:0]) {
		sum[i] ^= b
	}
}

// mix hashes data into sum, so that the order of the calls affects the result.
func (d *digester) mix(sum *[DigestSize]byte, data []byte) {
	d.xor(sum, data)
	d.sha.Reset()
	d.sha.Write(sum[:])
	d.sha.Sum(sum[:0])
}

func (d *digester) number(sum *[DigestSize]byte, n uint32) {
	d.mix(sum, binary.BigEndian.AppendUint32(d.text[:0], n))
}

// pair adds a pair of strings, such as a hash field and its value, to sum. The order of the pairs does
// not affect the result. expires is true for a hash field that has an expiry.
func (d *digester) pair(sum *[DigestSize]byte, a, b []byte, expires bool) {
	var one [DigestSize]byte
	d.mix(&one, a)
	d.mix(&one, b)
	if expires {
		d.xor(&one, []byte("!!hexpire!!"))
	}
	d.xor(sum, one[:])
}

// stream adds the entries of a stream to sum. As in Redis, consumer groups are ignored.
func (d *digester) stream(sum *[DigestSize]byte, s *types.Stream) {
	for e := s.Entries(types.StreamID{}, types.MaxStreamID, false); e.Next() && d.continues(); {
		id := e.ID.Append(d.text[:0])
		id[bytes.IndexByte(id, '-')] = '.'
		d.mix(sum, id)
		for range e.Fields {
			field, value := e.Pair()
			d.mix(sum, field)
			d.mix(sum, value)
		}
	}
}

// redisType returns the number that Redis uses for type t. Redis lists the types in the same order as
// this package, except that its module type comes before streams.
func redisType(t Type) uint32 {
	if t == Stream {
		return 6
	}
	return uint32(t - String)
}

func (d *digester) entry(key []byte, v Value, expires bool) (sum [DigestSize]byte) {
	d.mix(&sum, key)
	d.value(&sum, v, expires)
	return sum
}

func (d *digester) value(sum *[DigestSize]byte, v Value, expires bool) {
	d.number(sum, redisType(v.Type))
	switch v.Type {
	case String:
		d.mix(sum, v.Bytes)
	case List:
		l := v.List()
		l.Each(0, math.MaxInt, types.Tail, func(e []byte) bool { d.mix(sum, e); return d.continues() })
	case Set:
		s := v.Set()
		s.Each(func(m []byte) bool { d.xor(sum, m); return d.continues() })
	case ZSet:
		z := v.ZSet()
		z.Each(0, z.Len(), false, func(m []byte, score float64) bool {
			d.pair(sum, m, types.AppendDouble(d.text[32:32], score), false)
			return d.continues()
		})
	case Hash:
		h := v.Hash()
		h.EachWithExpiry(func(f, v []byte, at int64) bool { d.pair(sum, f, v, at != 0); return d.continues() })
	case Stream:
		s := v.Stream()
		d.stream(sum, &s)
	case Damaged:
		d.mix(sum, v.Damaged())
	}
	if expires {
		d.xor(sum, []byte("!!expire!!"))
	}
}
