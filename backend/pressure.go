package backend

import (
	"bytes"
	"math"
	"time"

	"holdfast/backend/internal/commands"
	"holdfast/backend/internal/engine"
	"holdfast/backend/internal/role"
)

// pressure frees memory when the node approaches what the machine can give it, so that commands are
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
// The engine lock guards the fields. Compaction moves values only between commands, and keys are
// evicted only outside scripts and transactions.
type pressure struct {
	ceiling int64 // data size in bytes above which keys are evicted; 0 means none
	wanted  int64 // size in bytes of the memory reservation that the last command was denied; 0 if none
	tight   bool  // eviction has fallen behind: memory use exceeds the budget by more than margin()

	*engine.State
	headroom  *headroom
	memory    *memoryState
	compactor *compactor
	client    *commands.Ctx // the context in which the commands of clients run
	current   *current

	// These functions are called only for large requests, when memory is low, or when it is measured.
	grantMemory     func(bytes int64) bool
	remeasure       func()
	uncountedMemory func() int64
}

const (
	maxAssist = 256             // maximum number of defragmentation steps that one command performs when memory is low
	maxRelief = 2 * time.Second // maximum time spent evicting and defragmenting to make room for one request
)

func (p *pressure) margin() int64 { return p.headroom.guard.Limits().Everyday() / 4 }

// maxOverdraft returns the maximum number of bytes by which the node may temporarily exceed its memory
// budget. It is small enough that the node does not yet disconnect clients or stop replicating for
// lack of memory.
func (p *pressure) maxOverdraft() int64 { return p.margin() * 3 / 2 }

// overdraft returns how many bytes the node may use beyond its budget, because eviction or compaction can
// recover them.
func (p *pressure) overdraft() int64 {
	if p.evicts() && p.Store.Evictable() {
		return p.maxOverdraft()
	}
	return min(p.holes(), p.maxOverdraft())
}

func (p *pressure) evicts() bool {
	return p.memory.evicts && p.Role.Kind == role.Master && !p.Loading.Load()
}

// holes returns how many bytes compaction would free, or 0 if that is too little to be worth
// compacting.
func (p *pressure) holes() int64 {
	if holes := p.compactor.Expected(p.Store, time.Now()); holes >= p.margin()/4 {
		return holes
	}
	return 0
}

// excess returns by how many bytes the data exceeds p.ceiling, the size above which keys are evicted.
func (p *pressure) excess() int64 {
	if p.ceiling == 0 || !p.evicts() {
		return 0
	}
	return p.Store.UsedMemory() - p.ceiling
}

// relieve releases free pages and compacts the store if memory is low. The further the node is over
// its memory budget, the more it compacts. It returns the available bytes.
func (p *pressure) relieve() (room int64) {
	if room = p.headroom.guard.Room(); room >= p.margin()/2 {
		return room
	}
	room += p.Store.Trim(p.margin() - room)
	if now := time.Now(); room < p.margin()/2 && p.holes() > 0 {
		p.compactor.Hurry(now)
		for steps := min(-room*maxAssist/max(p.maxOverdraft(), 1), maxAssist); steps > 0 && p.compactor.Step(p.Store, now); {
			steps--
		}
		p.Store.Trim(p.margin() - room)
	}
	return p.headroom.guard.Room()
}

// setCeiling computes p.ceiling, the data size above which keys are evicted, so that p.margin() bytes
// are free after compaction. The argument is the number of bytes available now. No ceiling is set if
// evicting every key would not free that much.
func (p *pressure) setCeiling(room int64) {
	if p.ceiling, p.tight = 0, false; p.evicts() {
		if guard := p.headroom.guard; room+p.returning() < p.margin() {
			guard.Fits(p.margin()) // only triggers a garbage collection, so that keys are not evicted while Go's heap holds garbage
			room = guard.Room()
		}
		p.tight = room < -p.margin()
		p.ceiling = max(p.Store.UsedMemory()+room+p.returning()-p.margin(), 0)
	}
}

// returning returns the bytes that can be recovered without evicting keys: fragmentation, cached free
// pages, lazily deleted values and extra backlog.
func (p *pressure) returning() int64 {
	return p.Store.FragmentedMemory() + p.Store.SpareMemory() + p.uncountedMemory()
}

// beforeCommand frees memory in advance when it is low, and before a large transaction, because scripts and
// transactions cannot evict while they run.
func (p *pressure) beforeCommand(s *session) {
	if (p.tight || p.headroom.short) && p.free(p.margin()) {
		p.remeasure()
	}
	if s.multi != nil && s.multi.bytes > largeRequest && s.last.cmd.Name == "exec" {
		p.free(copiesOfRequest * int64(s.multi.bytes))
	}
}

// grant reserves the given number of bytes for the current client's request before it starts, and
// reports whether it succeeded. Unlike grantMemory, it evicts and compacts if necessary.
func (p *pressure) grant(need int64) bool {
	if p.grantMemory(need) {
		return true
	}
	freed := p.free(need)
	p.client.Out = append(p.client.Out, p.current.afterReply...) // send the client-side caching invalidations for the evicted keys before the reply
	p.current.afterReply = p.current.afterReply[:0]
	if freed { // do not check the free memory again: the request may proceed even if other event loops have just used some of it
		p.headroom.guard.MakeWay(need)
	}
	return freed
}

// demand returns an error if this replica lacks the memory for a large command or transaction from its
// master. It compacts first if necessary: the master may have evicted keys to make room, and on the
// replica those deletions have left only fragmented pages. The caller does not hold the engine lock.
func (p *pressure) demand(need int64) error {
	if !p.headroom.guard.Bears(need) {
		began := time.Now()
		p.compactor.inSteps(func() (more bool) {
			return time.Since(began) < maxRelief && !p.headroom.guard.Bears(need) && p.freeSome(1, math.MaxInt64)
		})
	}
	return p.headroom.guard.Demand(need)
}

// retry frees memory and reruns a command that failed for lack of memory and has changed nothing. The
// last argument is the offset in x.Out at which the failed command's reply starts.
func (p *pressure) retry(x *commands.Ctx, h *handler, before int) {
	for p.wanted > 0 {
		need := p.wanted
		p.wanted = 0
		switch {
		case x != p.client || p.InExec || x.Dirty() > 0:
			return
		case x.CutShort(): // the reply ran out of memory and its full size is unknown: try twice as much, up to a cap, so that a huge reply cannot evict every key
			if need *= 2; need > p.headroom.guard.Limits().Budget/2 {
				return
			}
		case !bytes.HasPrefix(x.Out[before:], []byte("-OOM ")):
			return
		}
		occupied := p.Store.ResidentMemory()
		if !p.free(need) || p.Store.ResidentMemory() >= occupied { // unless memory was freed, the command would fail again
			return
		}
		x.Truncate(before)
		x.Begin(x.Args)
		h.data(x)
	}
}

// free evicts and compacts until the given number of bytes is available, and reports whether it
// succeeded. It evicts nothing for a request that would not fit even with an empty store, and stops if
// evicting does not help.
func (p *pressure) free(need int64) bool {
	missing := func() int64 { return need + p.margin()/8 - p.headroom.guard.Room() - p.overdraft() }
	if p.Mu.Yielded() || missing() > p.Store.ResidentMemory()+p.Store.PendingMemory() {
		return false
	}
	floor := p.Store.UsedMemory() - 2*missing() - 4*p.margin()
	for began := time.Now(); missing() > 0; {
		if time.Since(began) > maxRelief || !p.freeSome(missing(), floor) {
			return false
		}
	}
	return true
}

// freeSome frees some memory in the cheapest available way, and returns false if there is no way left.
// missing is the number of bytes still needed. Keys are evicted only while the data is larger than
// floor bytes.
func (p *pressure) freeSome(missing, floor int64) bool {
	switch {
	case p.Store.Reclaim(tidySlice), p.Store.Trim(missing) > 0:
	case p.headroom.releaseRetention(p.Stream.Backlog()):
		p.headroom.guard.Fits(p.headroom.guard.Room() + missing) // triggers a garbage collection
	case p.Store.PendingMemory() >= p.margin()/4 && p.Store.ReleaseRetained():
	case p.holes() < missing+p.margin()/2 && p.Store.UsedMemory() > floor && p.evictSome():
	case p.holes() >= missing:
		now := time.Now()
		p.compactor.Hurry(now)
		p.compactor.Step(p.Store, now)
	default:
		return false
	}
	return true
}

// evictSome evicts a few small keys or a large one, and reports whether there were any.
func (p *pressure) evictSome() (evicted bool) {
	const enough = 64 << 10
	if !p.evicts() || p.evictionPaused() {
		return false
	}
	for goal := p.Store.UsedMemory() - enough; p.Store.UsedMemory() > goal && !p.Store.Reclaim(tidySlice) && p.Store.Evict(); {
		p.Unit.Cut() // replicate the eviction on its own, even when pressure.retry evicts in the middle of a command
		evicted = true
	}
	return evicted
}
