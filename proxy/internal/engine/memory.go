package engine

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"time"
	"unsafe"

	"holdfast/backend/dense"
	"holdfast/backend/netio"
)

// The proxy closes the clients that use the most memory before the kernel kills the process:
//
//  1. All clients together get a quarter of the memory that the process may use. The rest is for the
//     copies made while a request or reply is forwarded, and for garbage.
//  2. maxmemory-clients is a second budget. As in Redis it spares clients with CLIENT NO-EVICT. It
//     does not count requests that wait for a node, which Redis would have executed already.
//  3. Memory grows only with traffic. The request path therefore only counts bytes, and the event loops
//     measure their clients' memory whenever the traffic adds up to a sixteenth of a budget.
//  4. Each event loop publishes its clients' total memory and the size of its largest client. When a
//     budget is exceeded, the loop that has the largest client closes it.

// budgetKind selects one of the two limits on the total memory of clients: a quarter of the process's
// memory, or maxmemory-clients.
type budgetKind int

const (
	processBudget budgetKind = iota
	configuredBudget
	budgetKinds
)

var budgetNames = [budgetKinds]string{"a quarter of the proxy's memory", "maxmemory-clients"}

const (
	minProcessBudget    = 8 << 20
	minConfiguredBudget = 128 << 10 // smallest effective maxmemory-clients; a lower limit would evict even the client that tries to raise it
	maxAuditStep        = 64 << 20
	auditStepPerClient  = 64 // minimum bytes of traffic per client between two measurements of memory use, which visit every client
	auditInterval       = 100 * time.Millisecond
)

// clientBudgets returns the limits on the total memory of all clients, in bytes, indexed by
// budgetKind. 0 means no limit.
func (eng *Engine) clientBudgets() (limits [budgetKinds]int64) {
	limits[processBudget] = max(eng.memory.Bytes()/4, minProcessBudget)
	if configured := eng.settings.Current().MaxMemoryClients; configured > 0 {
		limits[configuredBudget] = max(configured, minConfiguredBudget)
	}
	return limits
}

// memoryAudit measures the memory of one event loop's clients from time to time, which is called an
// audit, and closes the largest clients when a limit is exceeded. Other loops access only its atomic
// fields.
type memoryAudit struct {
	loop      *loop
	credit    int                   // bytes of traffic left until the clients' memory is measured again
	step      int                   // bytes of traffic allowed between two measurements, derived from the memory limits
	tight     bool                  // memory is scarce, so less input is buffered for clients whose requests have to wait
	receiving dense.Set[*queueConn] // connections that may hold the beginning of a large reply
	timer     *netio.Timer

	requested atomic.Bool // another event loop has already scheduled a call of run on this loop
	published [budgetKinds]struct{ total, largest atomic.Int64 }
}

// spend counts bytes of traffic and, once enough has accumulated, checks the clients' memory use. That
// check may close any client of the loop.
func (m *memoryAudit) spend(bytes int) {
	if m.credit -= bytes; m.credit < 0 {
		m.run()
	}
}

// expect makes conn preallocate its buffer for an incoming frame of size bytes, if the memory limits
// leave room. Otherwise the buffer grows as the data arrives, so that a memory check can intervene
// before it is complete.
func (m *memoryAudit) expect(conn *netio.Conn, size int) {
	if m.tight || size > m.step {
		return
	}
	if size > max(conn.Unread(), readSize) {
		m.credit -= size
	}
	conn.Expect(size)
}

// run measures the memory of the loop's clients, closes clients if a limit is exceeded, and decides
// when to measure next.
func (m *memoryAudit) run() {
	l := m.loop
	m.requested.Store(false)
	m.trimBuffers()
	overSoftLimit := m.recheckSoftLimits()
	usages, loops, step := m.measure(), l.engine.allLoops(), int64(maxAuditStep)
	limits, share := l.engine.clientBudgets(), int64(l.engine.LoopsInUse())
	for kind, limit := range limits {
		if limit > 0 {
			m.enforce(budgetKind(kind), limit, usages, loops)
			step = min(step, limit/16/share)
		}
	}
	m.step = int(step)
	m.credit = max(m.step, l.clients.Len()*auditStepPerClient)
	used := m.published[processBudget].total.Load()
	m.tight = used > limits[processBudget]/4/share
	l.engine.memory.MakeRoom(2 * (used + step))
	// Measure again after a delay, even without new traffic. Otherwise the buffers could drain
	// unnoticed, and the other event loops would keep using this loop's outdated memory total.
	if overSoftLimit || used-int64(len(usages))*clientOverhead > step {
		m.runSoon()
	}
}

// runSoon schedules a check of the clients' memory use within auditInterval.
func (m *memoryAudit) runSoon() { m.loop.arm(&m.timer, auditInterval, m.run) }

// recheckSoftLimits closes the clients that have been over their soft output limit for too long, and
// reports whether any client was over it.
func (m *memoryAudit) recheckSoftLimits() (found bool) {
	for c := range m.loop.clients.Values {
		if c.overSoftLimitSince != 0 {
			c.checkOutputLimit()
			found = true
		}
	}
	return found
}

// enforce closes this loop's largest clients while the clients of all loops together use more than
// limit bytes. If another loop has a larger client, that loop is asked to evict instead, unless this
// loop exceeds the limit on its own.
func (m *memoryAudit) enforce(kind budgetKind, limit int64, usages []clientUsage, loops []*loop) {
	own := m.publish(kind, usages)
	elsewhere, rivalSize, rival := m.otherLoops(kind, loops)
	if own+elsewhere <= limit {
		return
	}
	slices.SortFunc(usages, func(a, b clientUsage) int { return cmp.Compare(b.bytes[kind], a.bytes[kind]) })
	for i, u := range usages {
		size := u.bytes[kind]
		if size == 0 || own+elsewhere <= limit || size < rivalSize && own <= limit {
			break
		}
		m.loop.engine.counters.evicted.Add(1)
		dropClient(u.client, "closing the client that uses the most memory", "bytes", size, "limit", limit, "set-by", budgetNames[kind],
			"remedy", "raise that limit, or make the client send less at once and read its replies")
		own -= size
		clear(usages[i].bytes[:])
	}
	if m.publish(kind, usages)+elsewhere > limit && rival != nil && !rival.requested.Swap(true) {
		rival.loop.io.Post(rival.run)
	}
}

func (m *memoryAudit) publish(kind budgetKind, usages []clientUsage) (total int64) {
	var largest int64
	for _, u := range usages {
		total, largest = total+u.bytes[kind], max(largest, u.bytes[kind])
	}
	m.published[kind].total.Store(total)
	m.published[kind].largest.Store(largest)
	return total
}

// otherLoops returns the total memory of the other event loops' clients, the size of their largest
// client, and the memoryAudit of the loop that has that client.
func (m *memoryAudit) otherLoops(kind budgetKind, loops []*loop) (total, largest int64, owner *memoryAudit) {
	for _, l := range loops {
		if l == m.loop {
			continue
		}
		total += l.memory.published[kind].total.Load()
		if size := l.memory.published[kind].largest.Load(); size > largest {
			largest, owner = size, &l.memory
		}
	}
	return total, largest, owner
}

// clientUsage holds the number of bytes that one client counts toward each memory limit.
type clientUsage struct {
	client *client
	bytes  [budgetKinds]int64
}

// Estimated bookkeeping overhead, in bytes, per client, subscription name, queue entry and execPart.
const (
	clientOverhead = 512
	nameOverhead   = 100
	entryOverhead  = int(unsafe.Sizeof(entry{}))
	partOverhead   = int(unsafe.Sizeof(execPart{}))
)

// measure returns the memory of the loop's clients.
func (m *memoryAudit) measure() []clientUsage {
	queued, arriving := queuedBytes(m.loop.clients), m.arrivingBytes()
	usages := make([]clientUsage, 0, m.loop.clients.Len())
	for c := range m.loop.clients.Values {
		if c.closed {
			continue
		}
		c.conn.Trim()
		u := clientUsage{client: c}
		own := c.conn.Footprint() + c.requests.Footprint() + c.router.footprint() + sessionBytes(c) + arriving[c]
		// The limit on all clients' memory (processBudget) is deliberately low, because requests and
		// replies are copied while they are forwarded. A connection's TLS state is never copied, so
		// only a third of its size is counted.
		u.bytes[processBudget] = int64(own + queued[c] + c.conn.TLSFootprint()/3)
		if input := c.conn.Unread(); input > maxBacklog { // count large input twice: a request is copied more often than a reply
			u.bytes[processBudget] += int64(input)
		}
		if c.stalled && !c.blocked() {
			own -= c.conn.Unread()
		}
		if !c.NoEvict {
			u.bytes[configuredBudget] = int64(own)
		}
		usages = append(usages, u)
	}
	return usages
}

// trimBuffers frees unused buffer capacity in the event loop's node queues. That memory counts toward no client's
// limit, and there may be thousands of queues.
func (m *memoryAudit) trimBuffers() {
	if cap(m.loop.scratch) > keepLog {
		m.loop.scratch = nil
	}
	for s := range m.loop.pools {
		for _, nq := range s.queues() {
			if nq.fifo.trim(); nq.conn != nil {
				nq.conn.nc.Trim()
			}
		}
	}
}

// queuedBytes returns the size of each client's unanswered requests, and of the proxy's own replies
// that wait behind them.
func queuedBytes(clients dense.Map[int64, *client]) map[*client]int {
	sizes, inUse := map[*client]int{}, map[*nodeQueue]bool{}
	for c := range clients.Values {
		if c.current != nil {
			inUse[c.current] = true
		}
		for nq := range c.router.queues {
			inUse[nq] = true
		}
	}
	for nq := range inUse {
		for _, e := range nq.fifo.entries {
			if sizes[e.client] += entryOverhead + int(e.size); e.extra != nil {
				sizes[e.client] += len(e.extra.reply)
			}
			if e.large != nil {
				sizes[e.client] += max(len(e.large.frame), cap(e.large.buffer))
			}
		}
	}
	return sizes
}

// arrivingBytes returns the size of the incomplete large replies that are meant for each client.
func (m *memoryAudit) arrivingBytes() map[*client]int {
	sizes := map[*client]int{}
	for qc := range m.receiving.All {
		if qc.nodeQueue == nil || qc.large.recipients == nil {
			m.receiving.Delete(qc)
			continue
		}
		for _, c := range qc.large.recipients {
			sizes[c] += qc.nc.Unread() + qc.large.size
		}
	}
	return sizes
}

// sessionBytes estimates the memory of a client's name, library information, open transaction and
// subscriptions.
func sessionBytes(c *client) int {
	size := clientOverhead + len(c.Name) + len(c.LibName) + len(c.LibVersion)
	frames := min(cap(c.tx.frames), len(c.tx.frames)*5/4) // do not charge the client for an oversized pooled buffer
	size += max(c.tx.bytes, frames+cap(c.tx.replay)) + cap(c.tx.parts)*partOverhead
	if c.delayed != nil {
		size += cap(c.delayed.frames)
	}
	if x := c.completion; x != nil {
		size += cap(x.reply) + cap(x.last) + cap(x.messages)
	}
	if s := c.mirror(); s != nil {
		size += len(s.tracking.request)
		for _, set := range s.topics {
			size += namesBytes(set)
		}
	}
	for _, set := range c.shared.topics() {
		size += namesBytes(set)
	}
	return size
}

// namesBytes estimates the size of a set of names from a random sample, since a client may have millions.
func namesBytes[V any](set dense.Map[string, V]) (size int) {
	const sample = 32
	if set.Len() <= sample {
		for name := range set.Keys {
			size += len(name) + nameOverhead
		}
		return size
	}
	for range sample {
		name, _ := set.At(rand.IntN(set.Len()))
		size += len(name) + nameOverhead
	}
	return size / sample * set.Len()
}
