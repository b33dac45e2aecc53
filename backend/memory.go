package backend

import (
	"runtime/metrics"
	"sync/atomic"
	"unsafe"

	"holdfast/backend/internal/info"
	"holdfast/backend/internal/memory"
)

// This file counts a node's memory, for maxmemory and INFO. The data is in the store's arena, which
// counts every byte. The memory that clients take is counted as it changes. The rest (code, tables,
// caches of Go's heap) is measured once, at the start. So the sum changes only when something was
// added or freed, and not with the garbage collector.

// memoryState is the memory that the node uses and may use. The engine lock guards all but the atomic
// fields and evictMore.
type memoryState struct {
	limit     int64     // maxmemory in bytes; 0: none
	evicts    bool      // maxmemory-policy is not noeviction
	full      bool      // eviction could not make room before the current command
	overLimit overLimit // for how long maxmemory has been exceeded
	atStart   int64     // bytes in use before there was any data
	oomScore  memory.Score
	evictMore chan struct{} // tells the cron goroutine that a command had no time to evict enough

	clients     atomic.Int64 // bytes that clients take
	clientLimit atomic.Int64 // maxmemory-clients in bytes; 0: none
}

// usedMemory returns used_memory in bytes. The engine lock is held.
func (n *Node) usedMemory() int64 {
	return n.store.UsedMemory() + n.store.PendingMemory() + n.overhead()
}

// overhead returns the bytes that are used beside the data. The engine lock is held.
func (n *Node) overhead() int64 {
	return n.memory.atStart + n.memory.clients.Load() + n.stream.Backlog().Memory() + n.scriptMemory()
}

// uncountedMemory returns the bytes that maxmemory does not count. One part is what the node keeps
// for slow replicas: evictions are sent to them, too, and would only add to it. The other part are
// deleted values that are about to be freed.
func (n *Node) uncountedMemory() int64 {
	log := n.stream.Backlog()
	return max(log.Memory()-int64(log.Size()), 0) + n.store.PendingMemory()
}

// sessionBase is the memory of an idle client.
const sessionBase = int64(unsafe.Sizeof(session{})) + 1<<10 // for its connection in gnet

// countMemory updates the node's sum with the memory of this client: its requests that were not executed,
// its unread replies, and what the node keeps for it. It runs on the client's loop whenever the
// client has been active, and is cheap while the client takes no such memory.
func (s *session) countMemory() {
	size, unsent := int64(0), int64(0)
	if !s.conn.Closed() && !s.dropped.Load() {
		unsent = int64(s.conn.Untaken() + s.pending.Cap())
		size = sessionBase + unsent + int64(max(s.conn.Unread(), s.unread)) + s.bufferedBytes.Load()
	}
	if s.unsent.Load() != unsent {
		s.unsent.Store(unsent)
	}
	if was := s.memory.Load(); size != was && s.memory.CompareAndSwap(was, size) {
		s.node.memory.clients.Add(size - was)
		if was-size > largeReply {
			s.node.headroom.guard.Dropped()
		}
	}
}

// countClients makes every loop count the memory of its clients again. The kernel may have taken
// output since the clients were last active.
func (n *Node) countClients() {
	if n.ports.server == nil {
		return
	}
	for _, l := range n.ports.server.Loops() {
		l.Post(func() {
			n.mu.LockDuringScript()
			defer n.mu.Unlock()
			for _, s := range n.clients.all {
				if s.conn.Loop() == l {
					s.limitOutput() // the soft limit depends on the time
				}
			}
		})
	}
}

// scriptMemory returns the size of the cached scripts and functions in bytes.
func (n *Node) scriptMemory() int64 {
	s := n.scripts.Stats()
	return int64(s.Bytes + s.FunctionBytes)
}

// memoryFigures returns the figures that need the engine lock, which is held.
func (n *Node) memoryFigures() info.Memory {
	log := n.stream.Backlog()
	m := info.Memory{
		Used: n.usedMemory(), Dataset: n.store.UsedMemory(), Overhead: n.overhead(),
		Startup: n.memory.atStart, Uncounted: n.uncountedMemory(),
		Clients: n.memory.clients.Load(), ReplBuffers: log.Memory(), Backlog: min(log.Memory(), int64(log.Size())),
		Active: n.store.ActiveMemory(), Resident: n.store.ResidentMemory(),
		RSS: n.headroom.guard.Resident(), Left: max(n.headroom.guard.Room(), 0), Pending: n.store.PendingObjects(),
		Keys: n.store.Len(), Scripts: n.scripts.Stats(), DefragShare: n.compactor.Share(),
	}
	m.Peak = m.Used
	m.Replicas = min(log.Memory()-m.Backlog, int64(n.feeds.Behind()))
	return m
}

// heapBytes returns the size of the objects in Go's heap. It does not stop the world for that.
func heapBytes() int64 {
	sample := []metrics.Sample{{Name: "/memory/classes/heap/objects:bytes"}}
	metrics.Read(sample)
	if sample[0].Value.Kind() != metrics.KindUint64 {
		return 0
	}
	return int64(sample[0].Value.Uint64())
}
