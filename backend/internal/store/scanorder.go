package store

import (
	"crypto/sha256"
	"encoding/binary"
	"strconv"

	"holdfast/backend/internal/store/types"
)

// ScanOrder holds the hash seed that determines the order in which SCAN and related commands visit
// keys and members. Stores with the same ScanOrder accept each other's cursors, on any machine and
// with tables of any size. The seed is secret, because it also determines which keys share a bucket.
// It is exposed only in snapshots.
//
// A cursor consists of a position in a hash table and a tag that identifies the ScanOrder:
//
//	bits  0 to 31  position
//	bits 32 to 52  tag, never 0
//
// A cursor has only 53 bits because some clients parse it as a double. Cursor 0 begins and ends an
// iteration.
type ScanOrder struct {
	key types.HashKey
	tag uint32
}

const (
	positionBits = 32
	tagBits      = 21
)

// NewScanOrder returns a random ScanOrder.
func NewScanOrder() ScanOrder { return scanOrderOf(types.NewHashKey()) }

// ParseScanOrder reads the form that Secret returns.
func ParseScanOrder(secret string) (ScanOrder, error) {
	k, err := types.ParseHashKey(secret)
	return scanOrderOf(k), err
}

// scanOrderOf returns the ScanOrder for hash seed k. The tag, which clients see in cursors, is derived
// with SHA-256 so that it does not reveal the seed.
func scanOrderOf(k types.HashKey) ScanOrder {
	digest := sha256.Sum256([]byte("holdfast-scan-order " + k.Secret()))
	return ScanOrder{k, 1 + binary.LittleEndian.Uint32(digest[:])%(1<<tagBits-1)}
}

// Secret returns the secret hash seed as text, to be saved in a snapshot.
func (o ScanOrder) Secret() string { return o.key.Secret() }

// Name returns a public identifier of the ScanOrder: the tag that its cursors contain, in decimal.
func (o ScanOrder) Name() string { return strconv.FormatUint(uint64(o.tag), 10) }

// Lineage returns a public identifier of the data set that has this ScanOrder. Snapshots and replicas
// inherit the order, and a store that starts empty gets a new one.
func (o ScanOrder) Lineage() string {
	digest := sha256.Sum256([]byte("holdfast-lineage " + o.key.Secret()))
	return strconv.FormatUint(binary.LittleEndian.Uint64(digest[:]), 16)
}

// ScanOrder returns the store's hash seed, which determines the order in which SCAN visits keys.
func (s *Store) ScanOrder() ScanOrder { return s.order }

// SetScanOrder replaces the store's hash seed. It does nothing unless the store is empty, because
// existing keys could not be found with another seed.
func (s *Store) SetScanOrder(o ScanOrder) {
	if s.Len() == 0 {
		s.order = o
		s.heap.arena.SetHashKey(o.key)
	}
}

// Cursor returns the cursor that encodes a position in a table of this store.
func (s *Store) Cursor(position uint64) uint64 {
	if position == 0 {
		return 0
	}
	return uint64(s.order.tag)<<positionBits | position
}

// Position returns the hash table position that a SCAN cursor encodes. For a cursor from a store with
// another hash seed it returns 0, which restarts the iteration: the client may see elements twice, but
// misses none.
func (s *Store) Position(cursor uint64) uint64 {
	if cursor>>positionBits != uint64(s.order.tag) {
		return 0
	}
	return cursor & (1<<positionBits - 1)
}
