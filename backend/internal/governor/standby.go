package governor

import "strings"

// MatchesSource reports whether a standby has its source's eviction policy, and at least its maxmemory.
func (g *Governor) MatchesSource() bool {
	limit := g.SourceMemory.Int("maxmemory")
	return limit > 0 && g.limit >= limit && g.SourceMemory["maxmemory_policy"] == g.Config().MaxMemoryPolicy
}

// Overfull reports whether a standby, which takes all that its source sends, would serve worse than the source once it
// enforces maxmemory. Two servers never use quite the same memory, so the copy of a full one may exceed an equal limit.
func (g *Governor) Overfull() bool {
	over, source := g.overMaxMemory(), g.SourceMemory
	sourceFull := source.Int("used_memory")-source.Int("mem_not_counted_for_evict") >= source.Int("maxmemory")/20*19
	switch {
	case strings.HasPrefix(g.Config().MaxMemoryPolicy, "allkeys-"):
		return over > g.limit/10 && !g.MatchesSource()
	case !g.MatchesSource(): // even a volatile policy may find nothing to evict
		return over > 0
	case !g.evicts:
		return over > 0 && !sourceFull
	}
	volatile := 0
	for db := range g.Store.Databases() {
		volatile += g.Store.DB(db).Expires()
	}
	evictable := g.Store.UsedMemory() / int64(max(g.Store.Len(), 1)) * int64(volatile) // an estimate
	return over > evictable && (!sourceFull || over > g.limit/10)
}
