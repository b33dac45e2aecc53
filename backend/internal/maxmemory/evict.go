package maxmemory

import (
	"math"
	"time"

	"holdfast/backend/internal/role"
	"holdfast/conf"
)

// Excess measures for how long maxmemory has been exceeded.
type Excess struct {
	since time.Time // when memory use went over maxmemory; zero while it is within the limit
	past  time.Duration
}

// Current returns for how long the limit has been exceeded now.
func (e *Excess) Current(now time.Time) time.Duration {
	if e.since.IsZero() {
		return 0
	}
	return now.Sub(e.since)
}

// Total returns for how long the limit has been exceeded in all.
func (e *Excess) Total(now time.Time) time.Duration { return e.past + e.Current(now) }

// note records whether maxmemory was exceeded at a moment.
func (e *Excess) note(over bool, now time.Time) {
	switch {
	case over && e.since.IsZero():
		e.since = now
	case !over && !e.since.IsZero():
		e.past, e.since = e.Total(now), time.Time{}
	}
}

// Configure applies maxmemory from a new configuration. If the limit is exceeded, the node
// begins to evict after the current command.
func (g *Governor) Configure(cfg *conf.NodeConfig) {
	g.limit, g.Full = cfg.MaxMemory, false
	g.evicts = cfg.MaxMemoryPolicy != "noeviction"
	g.LimitTables()
	if g.limit > 0 && g.excess() > 0 {
		g.EvictLater()
	}
}

// LimitTables keeps hash tables from growing past maxmemory, which would cause evictions (Redis:
// dict.c, dictTypeExpandAllowed).
func (g *Governor) LimitTables() {
	switch {
	case g.RigidTables:
		g.Store.SetTableLimit(1)
	case g.limit == 0:
		g.Store.SetTableLimit(0)
	default:
		g.Store.SetTableLimit(max(g.limit-g.Overhead(), 1))
	}
}

// Limited reports whether memory must be checked before commands: either maxmemory is set, or the
// policy allows eviction when the machine runs low on memory.
func (g *Governor) Limited() bool { return g.limit > 0 || g.evicts }

// excess returns how many bytes must be evicted.
func (g *Governor) excess() int64 { return max(g.overMaxMemory(), g.overCeiling()) }

// overMaxMemory returns by how many bytes maxmemory is exceeded.
func (g *Governor) overMaxMemory() int64 {
	if g.limit == 0 {
		return 0
	}
	over := g.Used() - g.limit
	if over > 0 {
		over -= g.Uncounted()
	}
	return over
}

// BeforeCommand evicts keys before a command, and sets g.Full. Commands inside a script or transaction reuse
// that result, because no eviction happens between them. For the same reason it frees memory in advance: when
// memory is low, and the given number of bytes before a large transaction.
func (g *Governor) BeforeCommand(execNeeds int64) {
	if (g.tight || g.Short) && g.free(g.margin()) {
		g.Remeasure()
	}
	if execNeeds > 0 {
		g.free(execNeeds)
	}
	g.Full = !g.MakeRoom() && g.overMaxMemory() > 0
}

// evictionSlice is how many keys are evicted before the time limit for eviction is checked again.
const evictionSlice = 16

// MakeRoom frees lazily deleted values and then evicts keys, until memory use is within the limit.
// When the time allowed by maxmemory-eviction-tenacity is up, the node does the rest in the background.
// MakeRoom returns false if the limit is still exceeded and no more keys may be evicted.
func (g *Governor) MakeRoom() (ok bool) {
	cfg := g.Config()
	if g.Role.Kind != role.Master && cfg.ReplicaIgnoreMaxMemory || g.excess() <= 0 {
		g.OverLimit.note(false, g.Began)
		return true
	}
	if g.evictionPaused() {
		return true
	}
	defer func(began int64) {
		g.NoteLatency("eviction-cycle", time.Duration(g.Uptime()-began))
	}(g.Uptime())
	limit := tenacity(cfg.MaxMemoryTenacity)
	for began := time.Now(); ; {
		more, freed := g.evictSome()
		now := time.Now()
		if g.excess() <= 0 {
			g.OverLimit.note(false, now)
			return true
		}
		g.OverLimit.note(true, now)
		if !more {
			return false
		}
		if now.Sub(began) > limit && freed {
			g.EvictLater()
			return true
		}
	}
}

// evictionPaused reports whether eviction is suspended because the data must not change: during CLIENT
// PAUSE, while the master hands over its role, and in a standby.
func (g *Governor) evictionPaused() bool {
	return g.Role.Draining || g.PausedUntil != 0 || !g.IsPrimary()
}

// evictSome frees part of the lazily deleted values, or else continues a rehash, or else evicts a few keys.
// The first result is false when nothing is left to free.
func (g *Governor) evictSome() (more, freed bool) {
	if g.Store.Reclaim(TidySlice) {
		return true, true
	}
	if !g.evicts || !g.Store.Evictable() {
		return false, false
	}
	// Mass eviction shrinks the table of keys, and the old table counts as used until its last bucket has moved.
	// It can be larger than all the keys that should remain.
	if g.Store.Rehash(TidySlice) {
		return true, true
	}
	for range evictionSlice {
		if g.excess() <= 0 || !g.Store.Evict() {
			return freed, freed
		}
		freed = true
		if g.Store.Reclaim(TidySlice) { // a large evicted value counts as used memory until it is freed, so stop evicting for now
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
