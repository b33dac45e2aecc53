package repl

import (
	"sync"
	"sync/atomic"
	"time"
)

// Sizes of the backlog's chunks in bytes. Redis uses a sixteenth of the backlog, but at least 16 KiB
// (feedReplicationBuffer): since whole chunks are trimmed, the window then stays close to its size.
const (
	minChunk = 16 << 10
	maxChunk = 1 << 20
)

// How much of what was trimmed is kept to be used again: as a rule, and after Retain.
const (
	spareChunks   = 2
	maxSpareBytes = 32 << 20
)

// Limits says how far a reader may fall behind before the backlog drops it (Redis's
// client-output-buffer-limit of the class replica). 0 means no limit. A limit below the backlog's
// size counts as that size, because those bytes are kept anyway.
type Limits struct {
	Hard    uint64        // bytes
	Soft    uint64        // bytes, may be exceeded for SoftFor
	SoftFor time.Duration // 0: the soft limit is off
}

// Backlog keeps the last part of the replication stream in a list of chunks, addressed by position.
// One writer appends under the engine lock. Any number of Readers read the published part without a
// lock.
//
// The window always holds the last size bytes. A chunk that a reader has not passed yet stays too,
// with all later ones. So a slow replica costs memory up to Limits, but replicas share it, and none
// has a copy of its own. Redis 7 does the same with its shared replication buffer. In a group
// the backlog also keeps what other members need (retention).
type Backlog struct {
	// Only the writer uses these.
	tail    *chunk
	fill    int    // bytes of tail in use, published or not
	written uint64 // position after them

	end     atomic.Uint64 // readers may read up to here
	memory  atomic.Int64  // bytes of all chunks
	waiting atomic.Int32  // readers asleep in Wait

	mu      sync.Mutex // guards the fields below; the writer takes it once per chunk
	first   *chunk
	size    uint64
	chunk   int      // size of the next new chunk
	spare   []*chunk // trimmed chunks to use again
	limits  Limits
	readers []*Reader

	retention retention
}

// chunk holds a part of the stream. Published bytes in it never change. start and buf change only
// while no reader can reach the chunk.
type chunk struct {
	start        uint64 // position of buf[0]
	buf          []byte
	next         atomic.Pointer[chunk]
	held         atomic.Int32 // readers whose position is in this chunk
	firstUnitEnd unitEnd      // the first end of a unit in it; only the writer sets it
}

// NewBacklog returns an empty backlog of size bytes at position pos.
func NewBacklog(size, pos uint64) *Backlog {
	b := &Backlog{}
	b.Resize(size)
	b.Reset(pos)
	return b
}

// Reset drops everything, and every reader, and continues at position pos.
func (b *Backlog) Reset(pos uint64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, r := range b.readers {
		r.drop(errHistoryReplaced)
	}
	b.first = b.newChunk(pos)
	b.tail, b.fill, b.written = b.first, 0, pos
	b.end.Store(pos)
	b.retention.reported = pos
	b.measure()
}

// Renamed drops the readers that serve replicas, because the stream has a new name. If such a
// replica got one more byte, it would count the byte to the old name and need a full resync.
// Unlimited readers stay.
func (b *Backlog) Renamed() {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, r := range b.readers {
		if !r.unlimited {
			r.drop(errHistoryRenamed)
		}
	}
}

// Memory returns the bytes that the chunks take. It exceeds Size while readers are behind.
func (b *Backlog) Memory() int64 { return b.memory.Load() }

// measure updates memory after chunks were added or removed. The caller holds b.mu.
func (b *Backlog) measure() {
	bytes := int64(b.tail.start) + int64(len(b.tail.buf)) - int64(b.first.start)
	b.memory.Store(bytes + int64(len(b.spare)*b.chunk))
}

// Resize sets the size of the window in bytes. A smaller window releases chunks as the stream goes
// on.
func (b *Backlog) Resize(size uint64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.size = size
	b.chunk = int(min(max(size/16, minChunk), maxChunk))
	b.spare = nil
	if b.tail != nil {
		b.measure()
	}
}

// SetLimits changes how far readers may fall behind.
func (b *Backlog) SetLimits(l Limits) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.limits = l
}

// Shrink drops the readers that are more than most bytes behind and releases chunks that nobody
// needs. Otherwise both happen only when the stream goes on. The writer calls Shrink when memory is
// short, and the stream may stand still then.
func (b *Backlog) Shrink(most uint64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, r := range b.readers {
		if !r.unlimited && b.written-r.pos.Load() > max(most, b.size) {
			r.drop(errOutputLimit)
		}
	}
	b.trim(b.written)
	b.measure()
}

// Append adds p without publishing it. Only the writer calls it.
func (b *Backlog) Append(p []byte) {
	for {
		n := copy(b.tail.buf[b.fill:], p)
		b.fill += n
		b.written += uint64(n)
		if p = p[n:]; len(p) == 0 {
			return
		}
		b.grow()
	}
}

// AppendString is Append for a string.
func (b *Backlog) AppendString(s string) {
	for {
		n := copy(b.tail.buf[b.fill:], s)
		b.fill += n
		b.written += uint64(n)
		if s = s[n:]; len(s) == 0 {
			return
		}
		b.grow()
	}
}

// reserve returns the free rest of the tail chunk if that has at least n bytes, otherwise nil. The
// writer encodes a command there in place, and then calls commit with the number of bytes it has
// used.
func (b *Backlog) reserve(n int) []byte {
	if len(b.tail.buf)-b.fill < n {
		return nil
	}
	return b.tail.buf[b.fill:b.fill:len(b.tail.buf)]
}

func (b *Backlog) commit(n int) {
	b.fill += n
	b.written += uint64(n)
}

// Written returns the position after everything appended. Only the writer calls it.
func (b *Backlog) Written() uint64 { return b.written }

// Publish lets readers see everything appended so far. It costs one atomic store. Sleeping readers
// notice only at the next Wake.
func (b *Backlog) Publish() { b.end.Store(b.written) }

// Wake wakes the readers that wait for published bytes. Any goroutine may call it. It costs one
// atomic load while no reader waits.
func (b *Backlog) Wake() {
	if b.waiting.Load() == 0 {
		return
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, r := range b.readers {
		if end := b.end.Load(); end > r.pos.Load() {
			r.nudge()
		}
	}
}

// End returns the position up to which the stream is published.
func (b *Backlog) End() uint64 { return b.end.Load() }

// Window returns the positions between which a reader can start.
func (b *Backlog) Window() (first, end uint64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.first.start, b.end.Load()
}

// Size returns the configured size of the window in bytes.
func (b *Backlog) Size() uint64 {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.size
}

// grow adds a chunk after the full tail.
func (b *Backlog) grow() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.enforce()
	b.trim(b.written)
	c := b.newChunk(b.written)
	b.tail.next.Store(c)
	b.tail, b.fill = c, 0
	b.measure()
}

// trim releases the oldest chunks that no reader is in, as long as the window up to end stays full.
// A reader gets into the first chunk only through Reader, which takes the same mutex, or from an
// earlier chunk, and there is none. So held == 0 stays true.
func (b *Backlog) trim(end uint64) { b.trimKeeping(end, spareChunks) }

// trimKeeping is trim with the number of spare chunks to keep.
func (b *Backlog) trimKeeping(end uint64, spares int) {
	needed := b.retention.oldest(b.first.start, end)
	for b.first != b.tail && b.first.held.Load() == 0 {
		next := b.first.next.Load()
		if next.start+b.size > needed {
			return
		}
		if len(b.spare) < spares && len(b.first.buf) == b.chunk {
			b.first.next.Store(nil) // or it would keep all later chunks from the garbage collector
			b.spare = append(b.spare, b.first)
		}
		b.first = next
	}
}

func (b *Backlog) newChunk(start uint64) *chunk {
	if n := len(b.spare); n > 0 {
		c := b.spare[n-1]
		b.spare[n-1], b.spare = nil, b.spare[:n-1]
		c.start, c.firstUnitEnd = start, unitEnd{}
		return c
	}
	return &chunk{start: start, buf: make([]byte, b.chunk)}
}

// enforce drops the readers beyond the limits. It reads the clock only while a reader is beyond the
// soft limit.
func (b *Backlog) enforce() {
	hard, soft := b.limits.Hard, b.limits.Soft
	if hard > 0 {
		hard = max(hard, b.size)
	}
	if soft > 0 {
		soft = max(soft, b.size)
	}
	for _, r := range b.readers {
		lag := b.written - r.pos.Load()
		switch {
		case r.unlimited, r.member && lag <= b.retention.bound:
			r.softSince = time.Time{}
		case hard > 0 && lag > hard:
			r.drop(errOutputLimit)
		case soft == 0 || b.limits.SoftFor == 0 || lag <= soft:
			r.softSince = time.Time{}
		case r.softSince.IsZero():
			r.softSince = time.Now()
		case time.Since(r.softSince) > b.limits.SoftFor:
			r.drop(errOutputLimit)
		}
	}
}
