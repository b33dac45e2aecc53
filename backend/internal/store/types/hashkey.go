package types

import (
	"crypto/rand"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"math/bits"
)

// HashKey is the secret seed of a Dict's hash function. An attacker who does not know the seed cannot
// choose keys that collide. Tables with the same seed have the same order on every machine, so a
// cursor of Dict.Scan is valid in all of them.
type HashKey [4]uint64

// NewHashKey returns a random key.
func NewHashKey() (k HashKey) {
	var b [8 * len(k)]byte
	_, _ = rand.Read(b[:]) // never fails
	for i := range k {
		k[i] = binary.LittleEndian.Uint64(b[8*i:])
	}
	return k
}

// ParseHashKey parses a hash seed from the hexadecimal text that HashKey.Secret returns.
func ParseHashKey(text string) (k HashKey, err error) {
	b, err := hex.DecodeString(text)
	if err != nil || len(b) != 8*len(k) {
		return k, fmt.Errorf("invalid hash table seed (SCAN order): a hash key must be %d hex digits", 16*len(k)) // omit the text, which is secret
	}
	for i := range k {
		k[i] = binary.LittleEndian.Uint64(b[8*i:])
	}
	return k, nil
}

// Secret returns the seed as hexadecimal text, as it is stored in snapshots.
func (k HashKey) Secret() string {
	b := make([]byte, 0, 8*len(k))
	for _, word := range k {
		b = binary.LittleEndian.AppendUint64(b, word)
	}
	return hex.EncodeToString(b)
}

// String hides the key from logs.
func (HashKey) String() string { return "secret" }

// hash returns the hash of b, seeded with k. It is optimized for inputs of up to 16 bytes, because
// most keys are short.
func (k *HashKey) hash(b []byte) uint64 {
	n := len(b)
	var x, y uint64
	switch {
	case n > 16:
		return k.hashLong(b)
	case n >= 8: // x and y overlap if n is less than 16
		x, y = binary.LittleEndian.Uint64(b), binary.LittleEndian.Uint64(b[n-8:])
	case n >= 4:
		x, y = uint64(binary.LittleEndian.Uint32(b)), uint64(binary.LittleEndian.Uint32(b[n-4:]))
	case n > 0:
		x = uint64(b[0])<<16 | uint64(b[n/2])<<8 | uint64(b[n-1])
	}
	return k.finish(x, y^k[1], n)
}

// hashLong hashes an input of more than 16 bytes, in chunks of 16 bytes. The last chunk may overlap
// the previous chunk.
func (k *HashKey) hashLong(b []byte) uint64 {
	n, last, h := len(b), b[len(b)-16:], k[1]
	for ; len(b) > 16; b = b[16:] {
		h = fold(binary.LittleEndian.Uint64(b)^k[0], binary.LittleEndian.Uint64(b[8:])^h)
	}
	return k.finish(binary.LittleEndian.Uint64(last), binary.LittleEndian.Uint64(last[8:])^h, n)
}

func (k *HashKey) finish(x, y uint64, n int) uint64 {
	return fold(fold(x^k[0], y)^k[2], uint64(n)^k[3])
}

// scatter hashes the low bits of a hash again.
func (k *HashKey) scatter(low uint32) uint64 { return fold(uint64(low)^k[2], k[3]) }

// fold multiplies to 128 bits and mixes the halves.
func fold(x, y uint64) uint64 {
	hi, lo := bits.Mul64(x, y)
	return hi ^ lo
}
