// Package ackgate holds the data structures that keep a reply from exposing a write that could still be
// lost. KeyOffsets finds the replication offset that a reply must wait for, PendingReplies holds the
// reply until replicas have acknowledged that offset, and Lease limits how long a master serves when no
// acknowledgements are required.
package ackgate

import "hash/crc32"

// KeyOffsets records, for every key, the replication offset just after its last change. A reply that
// depends on the key (its value, its absence or a type error) waits until that offset is confirmed,
// that is, acknowledged by enough replicas to survive a failover. The rules:
//
//  1. A reply waits until the last changes of all keys that it depends on are confirmed. Keys are hashed into the slots
//     array, which holds one offset per slot. After a collision a reply may also wait for another key's change, but it
//     is never sent too early.
//  2. A change gets its offset when the command or transaction that makes it ends.
//  3. While writes need no confirmation, the slots are not updated. Each change only raises the floor
//     field, a lower bound for the offsets of all keys. Confirmation may become necessary at any time,
//     even within a batch of requests, and replies then wait for all earlier changes too.
//  4. Data that was confirmed once under the current master stays visible, even if the confirmed offset
//     falls because the set of acknowledging replicas changes: the old set's confirmations count until
//     the new set has confirmed as much.
//  5. All data that a promoted master starts with counts as one change, at the offset of the marker
//     that it writes to the replication stream when it takes over.
//  6. A replica also records the changes that it receives, unless all of its data is known to be
//     confirmed (repl.CommitInfo). A demoted master keeps its KeyOffsets until its data is replaced, so
//     it hides its unconfirmed writes until the new master reports them as confirmed.
//
// The caller of any KeyOffsets method must hold the engine lock, under which the node executes
// commands. No method allocates.
type KeyOffsets struct {
	slots     [slots]uint64
	floor     uint64
	latest    uint64 // offset of the last change to any key
	confirmed uint64 // highest offset that replicas have confirmed under the current master

	tracks  bool        // whether offsets are recorded per key in slots; true if writes needed replica confirmation when the last batch of requests began
	touched [256]uint16 // indexes into slots for the keys that the current command or transaction has changed
	n       int         // number of entries in touched
	all     bool        // the command or transaction in progress counts as changing all keys, for example because touched is full
}

const slots = 4096

var castagnoli = crc32.MakeTable(crc32.Castagnoli) // CRC-32C is hardware-accelerated

func slotOf(db int, key []byte) uint16 {
	const spread = 2654435761 // so that equal keys of two databases have different slots
	return uint16((crc32.Checksum(key, castagnoli) + uint32(db)*spread) % slots)
}

// Touch records that the current unit changes a key.
func (k *KeyOffsets) Touch(db int, key []byte) {
	if !k.tracks || k.n == len(k.touched) {
		k.all = true
		return
	}
	k.touched[k.n] = slotOf(db, key)
	k.n++
}

// TouchAll records that the command or transaction in progress changes all keys.
func (k *KeyOffsets) TouchAll() { k.all = true }

// Touched reports whether the command or transaction in progress has changed any key.
func (k *KeyOffsets) Touched() bool { return k.n > 0 || k.all }

// EndUnit finishes the current command or transaction. It records end, the replication offset after
// it, as the last change of every key that it touched.
func (k *KeyOffsets) EndUnit(end uint64) {
	k.latest = max(k.latest, end)
	if k.all {
		k.floor, k.all = max(k.floor, end), false
	}
	if k.n > 0 {
		k.endSlots(end)
	}
}

func (k *KeyOffsets) endSlots(end uint64) {
	for _, slot := range k.touched[:k.n] {
		k.slots[slot] = max(k.slots[slot], end)
	}
	k.n = 0
}

// Confirm records that replicas have acknowledged the replication stream up to offset.
func (k *KeyOffsets) Confirm(offset uint64) { k.confirmed = max(k.confirmed, min(offset, k.latest)) }

// Confirmed returns the highest offset that replicas have confirmed under the current master. The
// result never exceeds the offset of the last change to a key.
func (k *KeyOffsets) Confirmed() uint64 { return k.confirmed }

// Track sets whether offsets are recorded per key, which is needed only while replicas must confirm
// writes. While tracking is off, every change counts as a change to all keys.
func (k *KeyOffsets) Track(on bool) { k.tracks = on }

// Pending reports whether replicas have yet to confirm a change whose offset is greater than the given
// one.
func (k *KeyOffsets) Pending(past uint64) bool { return k.latest > k.confirmed && k.latest > past }

// Of returns the replication offset that replicas must acknowledge before a reply that depends on key
// may be sent.
func (k *KeyOffsets) Of(db int, key []byte) uint64 { return max(k.slots[slotOf(db, key)], k.floor) }

// Latest returns the replication offset of the last change to any key. A reply that depends on all
// keys is held until replicas have acknowledged that offset.
func (k *KeyOffsets) Latest() uint64 { return k.latest }

// Unconfirmed returns the given replication offset if replicas have yet to acknowledge it, and
// otherwise 0.
func (k *KeyOffsets) Unconfirmed(offset uint64) uint64 {
	if offset <= k.confirmed {
		return 0
	}
	return offset
}

// Inherit resets k when a new master takes over. All existing data then counts as one unconfirmed
// change at the given replication offset. If acks, the number of replicas that must confirm a write,
// is 0, nothing counts as unconfirmed.
func (k *KeyOffsets) Inherit(end uint64, acks int) {
	if acks == 0 {
		end = 0
	}
	*k = KeyOffsets{floor: end, latest: end}
}
