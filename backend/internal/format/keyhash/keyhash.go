// Package keyhash computes a 64-bit sum for each key of a snapshot, so that nodes can compare their data.
// A sum covers the database, name, deadline, type and value. Expired keys and hash fields count until
// the master deletes them. The hash finds accidents, not differences that were made to collide.
//
// It leaves out what may differ between correct copies at one position of the replication stream:
//   - Encodings, the order of a set or hash, and the nodes of a list or stream: they depend on each
//     node's settings, and change when data is loaded.
//   - A key's idle time and access frequency: reads are not replicated.
//   - A HyperLogLog's bytes other than its registers: the encoding depends on hll-sparse-max-bytes, and
//     the cached count follows from the registers. A corrupt HyperLogLog is hashed as an ordinary string.
//   - The sign of a score of 0: a listpack stores -0 as 0.
//   - A consumer's idle and inactive times: each node takes them from its own clock.
//   - A stream's recorded-first-entry-id, which repeats the ID of its first entry, and the part of a
//     delivery count above 2^63-1: no command can restore them from an append-only file.
package keyhash

import (
	"bytes"
	"strings"

	"holdfast/backend/internal/rdb"
	"holdfast/backend/internal/store"
	"holdfast/backend/resp"
)

// Version identifies the hash function. Sums of different versions cannot be compared.
const Version = 1

// Functions is the database under which each function library is reported, with its name as the key.
const Functions = -1

// Encoder is a snapshot.Encoder that reports the sum of each key, and produces no output.
type Encoder struct {
	each func(db int, key []byte, sum uint64)
}

// NewEncoder returns an Encoder that calls each once for every key, under the engine lock. The key is
// valid only during the call.
func NewEncoder(each func(db int, key []byte, sum uint64)) *Encoder { return &Encoder{each: each} }

// Header reports the function libraries.
func (e *Encoder) Header(info rdb.Info) {
	for _, code := range info.Functions {
		e.report(Functions, libraryName(code), store.NoExpire, store.None, new(hasher).text(0, []byte(code)))
	}
}

// libraryName returns the name in the first line of a loaded library, "#!lua name=NAME".
func libraryName(code string) []byte {
	line, _, _ := strings.Cut(code, "\n")
	words, _ := resp.SplitArgs([]byte(line))
	_, name, _ := bytes.Cut(bytes.Join(words, nil), []byte("="))
	return name
}

// Entry reports a key without pausing. It may be called while Frozen is paused.
func (e *Encoder) Entry(db int, key []byte, v store.Value, expire int64) error {
	var h hasher
	h.value(&v)
	e.report(db, key, expire, v.Type, h.sum)
	return nil
}

// Frozen reports a large key. It pauses in k.Pace.
func (e *Encoder) Frozen(k store.FrozenKey) {
	h := hasher{pace: k.Pace}
	kind := h.frozen(k.Value)
	e.report(k.DB, k.Key, k.Expire, kind, h.sum)
}

func (e *Encoder) report(db int, key []byte, expire int64, kind store.Type, value uint64) {
	e.each(db, key, new(hasher).text(mix(mix(value, uint64(db)<<8|uint64(kind)), uint64(expire)), key))
}

// Limit does nothing, because no output is buffered.
func (*Encoder) Limit(int, func()) {}

// Take returns an empty piece.
func (*Encoder) Take(spare rdb.Piece) rdb.Piece { return spare.Empty() }

// Pending returns 0.
func (*Encoder) Pending() int { return 0 }

// Seal returns no bytes.
func (*Encoder) Seal(rdb.Piece, bool) []byte { return nil }
