package aof

import (
	"math"
	"sync"
	"sync/atomic"
)

// Policy says when written bytes are synced to the disk (appendfsync).
type Policy int32

// The policies correspond to appendfsync everysec, always and no.
const (
	EverySecond Policy = iota
	Always             // sync before the reply to a write is sent
	Never              // leave flushing to the kernel
)

// PolicyOf returns the policy for a value of appendfsync.
func PolicyOf(word string) Policy {
	switch word {
	case "always":
		return Always
	case "no":
		return Never
	}
	return EverySecond
}

// DurableOffset is the offset up to which the replication stream is synced to the append-only file. It
// outlives the Logs that update it. Only the most recently started Log may update it, because the
// final sync of an earlier Log may report an offset from a different replication history.
type DurableOffset struct {
	synced     atomic.Uint64
	releasable atomic.Uint64
	awaited    atomic.Bool // see AwaitWrites

	mu    sync.Mutex // held while the other fields change
	owner atomic.Pointer[Log]
}

// NewDurableOffset returns a DurableOffset in its initial state, in which no reply to a client has to
// wait for an fsync.
func NewDurableOffset() *DurableOffset {
	d := new(DurableOffset)
	d.releasable.Store(math.MaxUint64)
	return d
}

// Releasable returns the replication offset up to which writes may be answered. With appendfsync
// always, that is the offset synced to disk. With the other policies replies do not wait for a sync,
// and the result is math.MaxUint64 or, after AwaitWrites, the offset written to the file.
func (d *DurableOffset) Releasable() uint64 {
	if l := d.Awaited(); l != nil {
		return min(d.releasable.Load(), l.Pos())
	}
	return d.releasable.Load()
}

// ReleasableBySync is Releasable while replies wait for a sync, and Synced otherwise.
func (d *DurableOffset) ReleasableBySync() uint64 {
	if offset := d.releasable.Load(); offset != math.MaxUint64 {
		return offset
	}
	return d.Synced()
}

// AwaitWrites sets whether replies wait until their writes are in the file, whatever the policy.
func (d *DurableOffset) AwaitWrites(on bool) { d.awaited.Store(on) }

// Awaited returns the Log whose writes the replies wait for, or nil.
func (d *DurableOffset) Awaited() *Log {
	if !d.awaited.Load() {
		return nil
	}
	return d.owner.Load()
}

// Synced returns the replication offset up to which the append-only file is synced to disk, and so
// survives even a power failure.
func (d *DurableOffset) Synced() uint64 { return d.synced.Load() }

// CatchUp appends the unwritten part of the replication stream to the file. Call it before sending
// replies, so that the answered writes survive a crash of the process. CatchUp never waits for a sync,
// so while a sync is running or a rewrite is starting, replies may be sent before their writes are in
// the file, unless AwaitWrites holds them back. With appendfsync always it does nothing, because replies then wait for Releasable.
func (d *DurableOffset) CatchUp() {
	if l := d.owner.Load(); l != nil {
		l.catchUp()
	}
}

// Release is called when the append-only file is no longer written. It detaches the file's writer from
// d, resets the synced offset, and lets replies to clients be sent without waiting for an fsync.
func (d *DurableOffset) Release() { d.attach(nil) }

// attach makes l the only Log that may update d, and resets the synced offset to 0.
func (d *DurableOffset) attach(l *Log) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.owner.Store(l)
	d.synced.Store(0)
	d.releasable.Store(math.MaxUint64)
}

// update calls f to change the offsets in d, but only if l is the Log attached to d. It reports
// whether either offset changed.
func (d *DurableOffset) update(l *Log, f func()) (moved bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.owner.Load() != l {
		return false
	}
	synced, gate := d.synced.Load(), d.releasable.Load()
	f()
	return d.synced.Load() != synced || d.releasable.Load() != gate
}
