package backend

import (
	"cmp"
	"slices"
	"time"
	"unsafe"

	"holdfast/backend/dense"
	"holdfast/backend/internal/maxmemory"
	"holdfast/backend/netio"
	"holdfast/conf"
)

// minClientLimit is the smallest effective value of maxmemory-clients, in bytes. A smaller limit, set
// by mistake, would close all clients, even those that could correct it (Redis: networking.c,
// getClientEvictionLimit).
const minClientLimit = 128 << 10

// configure applies maxmemory-clients from a new configuration.
func (t *clientTable) configure(cfg *conf.NodeConfig) {
	limit := cfg.MaxMemoryClients
	if limit < 0 {
		limit = cfg.MaxMemory * -limit / 100
	}
	if limit > 0 {
		limit = max(limit, minClientLimit)
	}
	t.memoryLimit.Store(limit)
	t.evictOverLimit()
}

// countName adjusts the client's memory use for a key, channel or prefix of the given length that it
// watches, subscribes to or tracks. sign is 1 to add the name and -1 to remove it.
func (s *session) countName(length int, sign int64) {
	const entry = 100 // estimated overhead in bytes: each name is an entry in two maps
	s.bufferedBytes.Add(sign * int64(length+entry))
}

// evictOverLimit closes the clients that use the most memory until the total is within
// maxmemory-clients (Redis: networking.c, evictClients). The engine lock is held.
func (t *clientTable) evictOverLimit() {
	limit, total := t.memoryLimit.Load(), t.ClientMemory.Load()
	if limit == 0 || total <= limit {
		return
	}
	var all []*session
	for c := range t.all.Values {
		if c.native { // a proxy's connection does not count, because the proxy applies the limit to its own clients
			total -= c.memory.Load()
		} else if !c.noEvict && !c.closing {
			all = append(all, c)
		}
	}
	slices.SortFunc(all, func(a, b *session) int { return cmp.Compare(b.memory.Load(), a.memory.Load()) })
	for _, c := range all {
		if total <= limit {
			return
		}
		t.Log.Info("Evicting client: "+c.describe(), "limit", limit)
		total -= t.evict(c)
	}
}

// evict closes a client and returns how many bytes that will free.
func (t *clientTable) evict(c *session) (size int64) {
	c.dropped.Store(true)
	size = c.memory.Swap(0)
	t.ClientMemory.Add(-size)
	t.Counters.Evicted++
	c.forget()
	c.conn.Loop().Post(c.conn.Close)
	return size
}

// evictReaders disconnects the clients with the largest output buffers until the given number of bytes
// is freed. Connections that a proxy shares among its clients are closed last. They are not exempt,
// because the kernel might otherwise kill the node for lack of memory. The engine lock is held.
func (t *clientTable) evictReaders(bytes int64) {
	var slow []*session
	for c := range t.all.Values {
		if c.unsent.Load() > maxmemory.LargeBuffer && !c.closing {
			slow = append(slow, c)
		}
	}
	blame := func(c *session) int64 {
		if c.linkShared {
			return 0
		}
		return c.unsent.Load()
	}
	slices.SortFunc(slow, func(a, b *session) int { return cmp.Compare(blame(b), blame(a)) })
	for _, c := range slow {
		if bytes <= 0 {
			return
		}
		t.Log.Warn("Low memory: closing a client that does not read its replies: " + c.describe())
		bytes -= t.evict(c)
	}
}

// recountLater schedules a recount of the client's memory for the end of the event loop iteration, after
// its output has been written.
func (p *perLoop) recountLater(s *session) {
	if s.recounts {
		return
	}
	s.recounts = true
	p.recount = append(p.recount, s)
}

// recount updates the memory use of the clients that were active in this event loop iteration, and
// evicts clients if the total exceeds maxmemory-clients.
func (t *clientTable) recount(p *perLoop) {
	if len(p.recount) == 0 {
		return
	}
	for _, s := range p.recount {
		s.recounts = false
		s.countMemory()
	}
	p.recount = dense.Reuse(p.recount)
	if limit := t.memoryLimit.Load(); limit > 0 && t.ClientMemory.Load() > limit {
		t.Mu.LockDuringScript()
		defer t.Mu.Unlock()
		t.evictOverLimit()
	}
}

// sessionBase is the memory of an idle client.
const sessionBase = int64(unsafe.Sizeof(session{})) + 1<<10 // plus an estimate for its connection

// countMemory recomputes this client's memory use and updates the total of all clients. It counts
// requests not yet executed, unsent replies, and state such as subscriptions. It runs on the client's
// event loop whenever the client has been active, and is cheap while the client has none of these.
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
		s.node.ClientMemory.Add(size - was)
		if was-size > maxmemory.LargeBuffer {
			s.node.memory.Guard.Dropped()
		}
	}
}

// sweep makes every event loop close its idle clients and recount the memory of the others, whose
// output buffers may have shrunk since they were last active.
func (t *clientTable) sweep(server *netio.Server) {
	if server == nil {
		return
	}
	for _, l := range server.Loops() {
		l.Post(func() {
			t.Mu.LockDuringScript()
			defer t.Mu.Unlock()
			now := time.Now()
			for s := range t.all.Values {
				if s.conn.Loop() == l {
					s.limitOutput() // the time allowed above the soft output limit may have run out
					s.closeIfIdle(now)
				}
			}
		})
	}
}
