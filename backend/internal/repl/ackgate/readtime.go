package ackgate

import (
	"sync/atomic"
	"time"
)

// ReadTime is the time until which no successor of this master can serve, so that a read needs no proof of its own. A
// proof is a record in the replication stream that enough holders have confirmed. The rules:
//
//  1. The time counts from when the record was appended, because the holders cannot have received it earlier. It has
//     the clock and the margin of a Lease.
//  2. A read that finds less than two thirds of the time left asks for the next proof, unless one is under way.
//  3. The time is valid for only one epoch.
//
// The engine lock guards it, except for Extend and Until. All times are results of Now.
type ReadTime struct {
	until atomic.Int64
	epoch uint64

	proof      uint64 // the offset at which the unconfirmed record ends; 0 if there is none
	appendedAt int64
}

// Update applies rules 1 and 3. The holders of the given epoch have confirmed the stream up to the given offset.
func (t *ReadTime) Update(epoch, confirmed uint64, length time.Duration) {
	switch {
	case epoch != t.epoch:
		t.epoch, t.proof = epoch, 0
		t.until.Store(0)
	case t.proof != 0 && t.proof <= confirmed:
		t.proof = 0
		t.Extend(EndOf(t.appendedAt, length))
	}
}

// WantsProof applies rule 2.
func (t *ReadTime) WantsProof(now int64, length time.Duration) bool {
	return t.proof == 0 && t.Until()-now < int64(length)*2/3
}

// AwaitProof records that no replica has yet received the record that ends at the given offset.
func (t *ReadTime) AwaitProof(offset uint64, now int64) { t.proof, t.appendedAt = offset, now }

// Extend moves the end of the time to until, if that is later. Of two concurrent calls, either may prevail.
func (t *ReadTime) Extend(until int64) {
	if until > t.Until() {
		t.until.Store(until)
	}
}

// Until returns the end of the time.
func (t *ReadTime) Until() int64 { return t.until.Load() }
