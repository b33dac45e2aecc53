package maxmemory

import "strings"

// MatchesSource reports whether a standby has its source's eviction policy, and at least its maxmemory.
func (g *Governor) MatchesSource() bool {
	limit := g.SourceMemory.Max
	return limit > 0 && g.limit >= limit && g.SourceMemory.Policy == g.Config().MaxMemoryPolicy
}

// Overfull reports whether a standby, which takes all that its source sends, would serve worse than the source once it
// enforces maxmemory. Two servers never use quite the same memory, so the copy of a full one may exceed an equal limit:
// by a tenth, and by the node's own overhead, which matters under a small limit.
func (g *Governor) Overfull() bool {
	over, source, allKeys := g.overMaxMemory(), g.SourceMemory, strings.HasPrefix(g.Config().MaxMemoryPolicy, "allkeys-")
	switch {
	case !g.MatchesSource(): // even a volatile policy may find nothing to evict
		return over > g.limit/10 || over > 0 && !allKeys
	case over > g.limit/10+min(g.Overhead(), 4<<20):
		return true
	case allKeys, source.Max-source.Used <= min(g.limit/50, 1<<20): // the source is full, but for buffers that come and go
		return false
	case !g.evicts:
		return over > 0
	}
	volatile := 0
	for db := range g.Store.Databases() {
		volatile += g.Store.DB(db).Expires()
	}
	return over > g.Store.UsedMemory()/int64(max(g.Store.Len(), 1))*int64(volatile) // about what can be evicted
}
