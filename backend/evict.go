package backend

import (
	"math"
	"strings"
	"time"

	"holdfast/backend/internal/commands"
	"holdfast/backend/internal/role"
	"holdfast/backend/internal/store"
	"holdfast/conf"
)

// overLimit measures for how long maxmemory has been exceeded.
type overLimit struct {
	since time.Time // when memory use went over maxmemory; zero while it is within the limit
	past  time.Duration
}

func (e *overLimit) current(now time.Time) time.Duration {
	if e.since.IsZero() {
		return 0
	}
	return now.Sub(e.since)
}

func (e *overLimit) total(now time.Time) time.Duration { return e.past + e.current(now) }

// note records whether maxmemory was exceeded at a moment.
func (e *overLimit) note(over bool, now time.Time) {
	switch {
	case over && e.since.IsZero():
		e.since = now
	case !over && !e.since.IsZero():
		e.past, e.since = e.total(now), time.Time{}
	}
}

// eviction returns how the store chooses the keys to evict.
func eviction(cfg *conf.NodeConfig) store.Eviction {
	scope, order, _ := strings.Cut(cfg.MaxMemoryPolicy, "-")
	orders := map[string]store.Order{"lru": store.LRU, "lfu": store.LFU, "ttl": store.TTL, "random": store.Random}
	return store.Eviction{
		Order: orders[order], Volatile: scope == "volatile", Samples: cfg.MaxMemorySamples,
		LogFactor: cfg.LFULogFactor, DecayTime: cfg.LFUDecayTime,
	}
}

// limitMemory applies maxmemory from a new configuration. If the limit is exceeded, the cron
// goroutine begins to evict after the current command.
func (n *Node) limitMemory(cfg *conf.NodeConfig) {
	n.memory.limit, n.memory.full = cfg.MaxMemory, false
	n.memory.evicts = cfg.MaxMemoryPolicy != "noeviction"
	n.limitTables()
	if n.memory.limit > 0 && n.excess() > 0 {
		n.memory.evictLater()
	}
}

// limitTables keeps hash tables from growing past maxmemory, which would cause evictions (Redis:
// dict.c, dictTypeExpandAllowed).
func (n *Node) limitTables() {
	switch {
	case n.debug.rigidTables:
		n.Store.SetTableLimit(1)
	case n.memory.limit == 0:
		n.Store.SetTableLimit(0)
	default:
		n.Store.SetTableLimit(max(n.memory.limit-n.overhead(), 1))
	}
}

// limited reports whether memory must be checked before commands: either maxmemory is set, or the
// policy allows eviction when the machine runs low on memory.
func (m *memoryState) limited() bool { return m.limit > 0 || m.evicts }

// excess returns how many bytes must be evicted.
func (n *Node) excess() int64 { return max(n.overMaxMemory(), n.pressure.excess()) }

// overMaxMemory returns by how many bytes maxmemory is exceeded.
func (n *Node) overMaxMemory() int64 {
	if n.memory.limit == 0 {
		return 0
	}
	over := n.usedMemory() - n.memory.limit
	if over > 0 {
		over -= n.uncountedMemory()
	}
	return over
}

// makeRoomFor evicts keys before a command and records whether enough memory was freed. Commands inside a
// script or transaction reuse that result, because no eviction happens between them.
func (n *Node) makeRoomFor(s *session, x *commands.Ctx) {
	if !n.memory.limited() && !n.headroom.short || n.Mu.Yielded() {
		return
	}
	n.pressure.beforeCommand(s)
	n.memory.full = !n.makeRoom() && n.overMaxMemory() > 0
	if s.replyMode == replyOn { // send the CLIENT TRACKING invalidations for evicted keys before the command's reply
		x.Out = append(x.Out, n.current.afterReply...)
		n.current.afterReply = n.current.afterReply[:0]
	}
}

// evictionSlice is how many keys are evicted before the time limit for eviction is checked again.
const evictionSlice = 16

// makeRoom frees lazily deleted values and then evicts keys, until memory use is within the limit.
// When the time allowed by maxmemory-eviction-tenacity is up, the cron goroutine does the rest.
// makeRoom returns false if the limit is still exceeded and no more keys may be evicted. The engine
// lock is held.
func (n *Node) makeRoom() (ok bool) {
	if n.excess() <= 0 {
		n.memory.overLimit.note(false, n.Began)
		return true
	}
	cfg := n.Config()
	if n.Role.Kind != role.Master && cfg.ReplicaIgnoreMaxMemory || n.pressure.evictionPaused() {
		return true
	}
	defer func(began int64) {
		n.NoteLatency("eviction-cycle", time.Duration(n.Uptime()-began))
	}(n.Uptime())
	limit := tenacity(cfg.MaxMemoryTenacity)
	for began := time.Now(); ; {
		more, freed := n.evictSome()
		now := time.Now()
		if n.excess() <= 0 {
			n.memory.overLimit.note(false, now)
			return true
		}
		n.memory.overLimit.note(true, now)
		if !more {
			return false
		}
		if now.Sub(began) > limit && freed {
			n.memory.evictLater()
			return true
		}
	}
}

// evictionPaused reports whether eviction is suspended because the data must not change: during CLIENT
// PAUSE, or while the master hands over its role.
func (p *pressure) evictionPaused() bool { return p.Role.Draining || p.PausedUntil != 0 }

// evictSome frees part of the lazily deleted values, or evicts a few keys if there are no such values.
// The first result is false when nothing is left to free.
func (n *Node) evictSome() (more, freed bool) {
	if n.Store.Reclaim(tidySlice) {
		return true, true
	}
	if !n.memory.evicts {
		return false, false
	}
	for range evictionSlice {
		if n.excess() <= 0 || !n.Store.Evict() {
			return freed, freed
		}
		freed = true
		if n.Store.Reclaim(tidySlice) { // a large evicted value counts as used memory until it is freed, so stop evicting for now
			break
		}
	}
	return true, true
}

// tenacity returns how long one eviction cycle may take (evict.c, evictionTimeLimitUs).
func tenacity(setting int) time.Duration {
	switch {
	case setting <= 10:
		return time.Duration(setting) * 50 * time.Microsecond
	case setting < 100:
		return time.Duration(500 * math.Pow(1.15, float64(setting-10)) * float64(time.Microsecond))
	default:
		return math.MaxInt64
	}
}

// evictLater asks the cron goroutine to continue evicting.
func (m *memoryState) evictLater() {
	select {
	case m.evictMore <- struct{}{}:
	default: // already signaled
	}
}

// evictNow continues to evict between commands.
func (n *Node) evictNow() {
	n.Mu.Lock()
	if !n.Stopped && n.memory.limited() {
		n.tick()
		n.makeRoom()
	}
	wake := n.Unit.Publish()
	n.Mu.Unlock()
	if wake {
		n.Stream.Wake()
	}
}

// evicted replicates the eviction of a key as a separate DEL or UNLINK, and publishes its keyspace
// event. The store calls keyChanged for the same key right afterward.
func (n *Node) evicted(db int, key []byte) {
	n.Unit.AddAlone(db, [][]byte{deletionWord(n.Config().LazyEviction), key})
	if n.hub.events.keyspace || n.hub.events.keyevent {
		n.hub.notify(commands.Evicted, "evicted", db, key)
	}
}
