package maxmemory

import (
	"bytes"
	"math"
	"time"

	"holdfast/backend/internal/commands"
	"holdfast/backend/internal/role"
)

// The governor frees memory when the node approaches what the machine can give it, so that commands are
// refused only if nothing else helps. Evicting small keys leaves holes in the store's pages but frees
// no page, so eviction and compaction (defragmentation) work together:
//
//  1. With an eviction policy, the data size has a ceiling that works like maxmemory. The ceiling is
//     chosen so that a safety margin of memory is free once the holes are compacted. Fragmentation
//     therefore causes no evictions.
//  2. When fragmentation uses up half of the safety margin, compaction runs at maximum effort.
//  3. The node may temporarily exceed its memory budget by what eviction or compaction will recover (the
//     overdraft). Meanwhile, commands that allocate also perform compaction steps: the larger the
//     overdraft, the more steps.
//  4. A request that would still be refused waits while the node evicts and compacts for it.
//
// Compaction moves values only between commands, and keys are evicted only outside scripts and transactions.

const (
	maxAssist = 256             // maximum number of defragmentation steps that one command performs when memory is low
	maxRelief = 2 * time.Second // maximum time spent evicting and defragmenting to make room for one request
)

func (g *Governor) margin() int64 { return g.Guard.Limits().Everyday() / 4 }

// maxOverdraft returns the maximum number of bytes by which the node may temporarily exceed its memory
// budget. It is small enough that the node does not yet disconnect clients or stop replicating for
// lack of memory.
func (g *Governor) maxOverdraft() int64 { return g.margin() * 3 / 2 }

// overdraft returns how many bytes the node may use beyond its budget, because eviction or compaction can
// recover them.
func (g *Governor) overdraft() int64 {
	if g.mayEvict() && g.Store.Evictable() {
		return g.maxOverdraft()
	}
	return min(g.holes(), g.maxOverdraft())
}

func (g *Governor) mayEvict() bool {
	return g.evicts && g.Role.Kind == role.Master && !g.Loading.Load()
}

// holes returns how many bytes compaction would free, or 0 if that is too little to be worth
// compacting.
func (g *Governor) holes() int64 {
	if holes := g.Compactor.expected(time.Now()); holes >= g.margin()/4 {
		return holes
	}
	return 0
}

// overCeiling returns by how many bytes the data exceeds g.ceiling, the size above which keys are evicted.
func (g *Governor) overCeiling() int64 {
	if g.ceiling == 0 || !g.mayEvict() {
		return 0
	}
	return g.Store.UsedMemory() - g.ceiling
}

// relieve releases free pages and compacts the store if memory is low. The further the node is over
// its memory budget, the more it compacts. It returns the available bytes.
func (g *Governor) relieve() (room int64) {
	if room = g.Guard.Room(); room >= g.margin()/2 {
		return room
	}
	room += g.Store.Trim(g.margin() - room)
	if now := time.Now(); room < g.margin()/2 && g.holes() > 0 {
		g.Compactor.hurry(now)
		for steps := min(-room*maxAssist/max(g.maxOverdraft(), 1), maxAssist); steps > 0 && g.Compactor.step(now); {
			steps--
		}
		g.Store.Trim(g.margin() - room)
	}
	return g.Guard.Room()
}

// setCeiling computes g.ceiling, the data size above which keys are evicted, so that g.margin() bytes
// are free after compaction. The argument is the number of bytes available now. No ceiling is set if
// evicting every key would not free that much.
func (g *Governor) setCeiling(room int64) {
	if g.ceiling, g.tight = 0, false; g.mayEvict() {
		if guard := g.Guard; room+g.returning() < g.margin() {
			guard.Fits(g.margin()) // only triggers a garbage collection, so that keys are not evicted while Go's heap holds garbage
			room = guard.Room()
		}
		g.tight = room < -g.margin()
		g.ceiling = max(g.Store.UsedMemory()+room+g.returning()-g.margin(), 0)
	}
}

// returning returns the bytes that can be recovered without evicting keys: fragmentation, cached free
// pages, lazily deleted values and extra backlog.
func (g *Governor) returning() int64 {
	return g.Store.FragmentedMemory() + g.Store.SpareMemory() + g.Uncounted()
}

// Force evicts and compacts for a request to which Grant has denied the given number of bytes, and reports
// whether the request may start. The free memory is not checked again: the request may proceed even if other
// event loops have just used some of it.
func (g *Governor) Force(need int64) bool {
	freed := g.free(need)
	if freed {
		g.Guard.MakeWay(need)
	}
	return freed
}

// Demand returns an error if this replica lacks the memory for a large command or transaction from its
// master. It compacts first if necessary: the master may have evicted keys to make room, and on the
// replica those deletions have left only fragmented pages. The caller does not hold the engine lock.
func (g *Governor) Demand(need int64) error {
	if !g.Guard.Bears(need) {
		began := time.Now()
		g.Compactor.inSteps(100, func() (more bool) {
			return time.Since(began) < maxRelief && !g.Guard.Bears(need) && g.freeSome(1, math.MaxInt64)
		})
	}
	return g.Guard.Demand(need)
}

// Retry frees memory and reruns a command that failed for lack of memory and has changed nothing. The
// failed command's reply starts at x.Out[before]. direct is true if the command comes straight from a client;
// no other command is retried.
func (g *Governor) Retry(x *commands.Ctx, run commands.Handler, before int, direct bool) {
	for g.Wanted > 0 {
		need := g.Wanted
		g.Wanted = 0
		switch {
		case !direct || g.InExec || x.Dirty() > 0 || x.WasInterrupted():
			return
		case x.CutShort(): // the reply ran out of memory and its full size is unknown: try twice as much, up to a cap, so that a huge reply cannot evict every key
			if need *= 2; need > g.Guard.Limits().Budget/2 {
				return
			}
		case !bytes.HasPrefix(x.Out[before:], []byte("-OOM ")):
			return
		}
		occupied := g.Store.ResidentMemory()
		if !g.free(need) || g.Store.ResidentMemory() >= occupied { // unless memory was freed, the command would fail again
			return
		}
		g.denied = false
		x.Truncate(before)
		x.Begin(x.Args)
		run(x)
	}
}

// free evicts and compacts until the given number of bytes is available, and reports whether it
// succeeded. It evicts nothing for a request that would not fit even with an empty store, and stops if
// evicting does not help.
func (g *Governor) free(need int64) bool {
	missing := func() int64 { return need + g.margin()/8 - g.Guard.Room() - g.overdraft() }
	if g.Mu.Yielded() || missing() > g.Store.ResidentMemory()+g.Store.PendingMemory() {
		return false
	}
	floor := g.Store.UsedMemory() - 2*missing() - 4*g.margin()
	for began := time.Now(); missing() > 0; {
		if time.Since(began) > maxRelief || !g.freeSome(missing(), floor) {
			return false
		}
	}
	return true
}

// freeSome frees some memory in the cheapest available way, and returns false if there is no way left.
// missing is the number of bytes still needed. Keys are evicted only while the data is larger than
// floor bytes.
func (g *Governor) freeSome(missing, floor int64) bool {
	switch {
	case g.Store.Reclaim(TidySlice), g.Store.Trim(missing) > 0:
	case g.releaseRetention():
		g.Guard.Fits(g.Guard.Room() + missing) // triggers a garbage collection
	case g.Store.PendingMemory() >= g.margin()/4 && g.Store.ReleaseRetained():
	case g.holes() < missing+g.margin()/2 && g.Store.UsedMemory() > floor && g.evictBatch():
	case g.holes() >= missing:
		now := time.Now()
		g.Compactor.hurry(now)
		g.Compactor.step(now)
	default:
		return false
	}
	return true
}

// evictBatch evicts a few small keys or a large one, or continues a rehash as evictSome does. It reports any progress.
func (g *Governor) evictBatch() (evicted bool) {
	const enough = 64 << 10
	if !g.mayEvict() || g.evictionPaused() {
		return false
	}
	for goal := g.Store.UsedMemory() - enough; g.Store.UsedMemory() > goal && !g.Store.Reclaim(TidySlice); {
		if rehashing := g.Store.Rehash(TidySlice); rehashing || !g.Store.Evict() {
			return rehashing || evicted
		}
		g.Unit.Cut() // replicate the eviction on its own, even when Retry evicts in the middle of a command
		evicted = true
	}
	return evicted
}
