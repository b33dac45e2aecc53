package ackgate

import (
	"time"

	"holdfast/backend/netio/bufpool"
)

// PendingReplies holds the replies to one client that cannot be sent until replicas have confirmed some
// replication offset. Replies are sent in order, so all later replies to the client wait as well. Only
// the client's event loop may use it.
type PendingReplies struct {
	out     []byte
	head    int     // out[:head] has been sent
	batches []batch // oldest first
}

// batch is a sequence of replies that are sent together.
type batch struct {
	end     int // end offset in PendingReplies.out
	offset  uint64
	replies int
	since   time.Time

	proof  uint64 // see ProofOnly; 0 if the batch needs none
	readAt int64  // with a proof: when the batch began to wait, as a result of Now
}

const proofOnly = 1 << 63

// ProofOnly marks an offset for Add. The replies show only confirmed data, and need the offset as proof that the node
// is still the master. A ReadTime that ends after the call of Add is as good. The result is above any real offset.
func ProofOnly(offset uint64) uint64 { return offset | proofOnly }

// ProofCheck reports whether the given offset is confirmed, or the ReadTime ends after readAt.
type ProofCheck func(proof uint64, readAt int64) bool

func (b *batch) isReady(confirmed uint64, isProven ProofCheck) bool {
	return b.offset <= confirmed && (b.proof <= confirmed || isProven(b.proof, b.readAt))
}

// Empty reports whether no reply waits.
func (p *PendingReplies) Empty() bool { return len(p.batches) == 0 }

// Len returns the total size in bytes of the replies that have not been sent yet.
func (p *PendingReplies) Len() int { return len(p.out) - p.head }

// Cap returns the size of the buffer.
func (p *PendingReplies) Cap() int { return cap(p.out) }

// Drop removes all replies.
func (p *PendingReplies) Drop() { *p = PendingReplies{} }

// UseBuffer makes p store replies in buf. No replies may be pending. If the bytes passed to the next
// Add are already at the start of buf, they need not be copied.
func (p *PendingReplies) UseBuffer(buf []byte) { p.out = buf[:0] }

// Add queues the encoded replies in b until the replication stream is confirmed up to offset. The last
// parameter is the number of replies in b. Add returns the offset that they actually wait for: replies
// are sent in order, so it is never lower than the offset of earlier replies.
func (p *PendingReplies) Add(b []byte, offset uint64, replies int) uint64 {
	p.out = append(bufpool.Grow(p.out, len(b)), b...)
	next := batch{end: len(p.out), offset: p.WaitsFor(), replies: replies, since: time.Now()}
	if offset&proofOnly != 0 {
		next.proof, next.readAt = offset&^proofOnly, Now()
	} else {
		next.offset = max(next.offset, offset)
	}
	p.batches = append(p.batches, next)
	return max(next.offset, next.proof)
}

// WaitsFor returns the highest offset of the data that the waiting replies show, or 0.
func (p *PendingReplies) WaitsFor() uint64 {
	if p.Empty() {
		return 0
	}
	return p.batches[len(p.batches)-1].offset
}

// Ready returns the queued replies that wait for the given confirmed replication offset or a lower
// one, and so may be sent now. It also returns how many batches they make up.
func (p *PendingReplies) Ready(confirmed uint64, isProven ProofCheck) (out []byte, batches int) {
	for batches < len(p.batches) && p.batches[batches].isReady(confirmed, isProven) {
		batches++
	}
	if batches == 0 {
		return nil, 0
	}
	return p.out[p.head:p.batches[batches-1].end], batches
}

// First returns the oldest batch of pending replies: its bytes, the replication offset that it waits
// for, the number of replies in it, and the time at which it began to wait. p must not be empty.
func (p *PendingReplies) First() (out []byte, offset uint64, replies int, since time.Time) {
	b := &p.batches[0]
	return p.out[p.head:b.end], b.offset, b.replies, b.since
}

// keepBuffer is the largest capacity in bytes of a reply buffer that is kept once it is empty. Larger
// buffers return to the pool.
const keepBuffer = 64 << 10

// Shift removes the oldest n batches. It invalidates the results of Ready and First.
func (p *PendingReplies) Shift(n int) {
	p.head = p.batches[n-1].end
	p.batches = p.batches[:copy(p.batches, p.batches[n:])]
	if p.Len() > p.head { // moving the unsent bytes to the front would copy more bytes than it frees
		return
	}
	for i := range p.batches {
		p.batches[i].end -= p.head
	}
	p.out, p.head = p.out[:copy(p.out, p.out[p.head:])], 0
	if p.Empty() && cap(p.out) > keepBuffer {
		bufpool.Put(p.out)
		p.out = nil
	}
}
