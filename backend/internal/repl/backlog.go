package repl

import (
	"sync"
	"sync/atomic"
	"time"
)

// Bounds on the size of the backlog's chunks, in bytes. As in Redis (feedReplicationBuffer), a chunk
// is a sixteenth of the backlog, but at least 16 KiB. Only whole chunks are trimmed, so small chunks
// keep the backlog close to its configured size.
const (
	minChunk = 16 << 10
	maxChunk = 1 << 20
)

// Limits says how far a reader may fall behind before the backlog drops it (Redis's
// client-output-buffer-limit of the class replica). 0 means no limit. A limit below the backlog's
// size counts as that size, because those bytes are kept anyway.
type Limits struct {
	Hard    uint64        // lag in bytes beyond which a reader is dropped at once
	Soft    uint64        // lag in bytes that a reader may exceed for at most SoftFor
	SoftFor time.Duration // how long the lag may exceed Soft; 0 disables the soft limit
}

// Backlog keeps the last part of the replication stream in a list of chunks, addressed by position.
// One writer appends under the engine lock. Any number of Readers read the published part without a
// lock.
//
// The backlog always holds the last repl-backlog-size bytes. A chunk that a reader has not passed yet
// stays too, with all later ones. So a slow replica costs memory up to Limits, but replicas share that
// memory, as with the shared replication buffer of Redis 7. In a group, the backlog also keeps what
// the other nodes would need for a partial resync (see retention).
type Backlog struct {
	// Only the goroutine that appends, under the engine lock, uses the next three fields.
	tail    *chunk
	fill    int    // number of bytes written to the last chunk, including those not yet visible to readers
	written uint64 // stream offset just after the last appended byte

	end     atomic.Uint64 // stream offset up to which readers may read
	memory  atomic.Int64  // bytes of all chunks
	waiting atomic.Int32  // readers asleep in Wait

	mu      sync.Mutex // guards the fields below; the writer takes it once per chunk
	first   *chunk
	size    uint64
	chunk   int // size of the next new chunk
	spares  spares
	limits  Limits
	readers []*Reader

	retention retention
}

// chunk holds a contiguous part of the replication stream. Bytes that are visible to readers never
// change. The fields start and buf change only while no reader can reach the chunk.
type chunk struct {
	start        uint64 // replication offset of buf[0]
	buf          []byte
	next         atomic.Pointer[chunk]
	held         atomic.Int32 // readers whose position is in this chunk
	firstUnitEnd unitEnd      // the first point in the chunk at which a command or transaction ends; set only by the writer
	borrowed     bool         // buf must not be reused; see truncate
}

// NewBacklog returns an empty backlog of size bytes at position pos.
func NewBacklog(size, pos uint64) *Backlog {
	b := &Backlog{}
	b.Resize(size)
	b.Reset(pos)
	return b
}

// Reset empties the backlog, disconnects all of its readers, and restarts it at replication offset
// pos.
func (b *Backlog) Reset(pos uint64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.reset(pos)
}

func (b *Backlog) reset(pos uint64) {
	for _, r := range b.readers {
		r.drop(errHistoryReplaced)
	}
	b.first = b.newChunk(pos)
	b.tail, b.fill, b.written = b.first, 0, pos
	b.end.Store(pos)
	b.retention.reported, b.retention.floor = pos, 0
	b.measure()
}

// Renamed is called when the replication ID has changed. It disconnects the readers that serve
// replicas: a replica would attribute any further data to the old ID, and would later need a full
// resync. Readers marked Unlimited, such as the AOF writer's, stay.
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

// measure recomputes b.memory after chunks were added or removed. The caller holds b.mu.
func (b *Backlog) measure() {
	bytes := int64(b.tail.start) + int64(len(b.tail.buf)) - int64(b.first.start)
	b.memory.Store(bytes + int64(len(b.spares.chunks)*b.chunk))
}

// Resize sets the size of the backlog in bytes (repl-backlog-size). After a reduction, excess chunks
// are released as more data is appended.
func (b *Backlog) Resize(size uint64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.size = size
	b.chunk = int(min(max(size/16, minChunk), maxChunk))
	b.spares = spares{}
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

// Shrink drops the readers that lag by more than the given number of bytes, and releases chunks that
// nobody needs. Normally both happen only as data is appended. The writer calls Shrink when memory is
// short, since the stream may be idle then.
func (b *Backlog) Shrink(most uint64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, r := range b.readers {
		if !r.unlimited && b.written-r.pos.Load() > max(most, b.size) {
			r.drop(errOutputLimit)
		}
	}
	b.trim(b.written)
	b.spares = spares{}
	b.measure()
}

// Append adds p to the backlog. Readers do not see it until Publish. Only the backlog's single writer
// may call it.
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

// AppendString is like Append for a string.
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

// Written returns the replication offset after the last appended byte, which readers may not see yet.
// Only the goroutine that appends may call it.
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

// End returns the replication offset up to which readers may read, as set by the last Publish.
func (b *Backlog) End() uint64 { return b.end.Load() }

// Window returns the range of replication offsets that the backlog holds, and so where a new reader
// can start.
func (b *Backlog) Window() (first, end uint64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.first.start, b.end.Load()
}

// Size returns the configured size of the backlog in bytes (repl-backlog-size).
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

// trim releases the oldest chunks that no reader is reading, but keeps b.size bytes before the oldest
// offset that is still needed. The caller holds b.mu. Once the first chunk's reader count (held) is 0,
// no reader can enter that chunk: a new reader needs b.mu, and existing readers only move forward.
func (b *Backlog) trim(end uint64) {
	needed := min(b.retention.oldest(b.first.start, end), b.retention.forBackup(end), b.retention.forStandby(end))
	for b.first != b.tail && b.first.held.Load() == 0 {
		next := b.first.next.Load()
		if next.start+b.size > needed {
			return
		}
		if len(b.first.buf) == b.chunk && !b.first.borrowed {
			b.spares.put(b.first)
		}
		b.first = next
	}
}

func (b *Backlog) newChunk(start uint64) *chunk {
	if c := b.spares.take(); c != nil {
		c.start, c.firstUnitEnd = start, unitEnd{}
		return c
	}
	return &chunk{start: start, buf: make([]byte, b.chunk)}
}

// enforce disconnects the readers whose lag exceeds the hard limit, or has exceeded the soft limit for
// too long. It reads the clock only while a reader is beyond the soft limit.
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
