package backend

import (
	"bytes"
	"math"
	"time"

	"holdfast/backend/internal/commands"
)

// pressure makes room when the data approaches the memory that the machine leaves the node, so that
// headroom refuses commands only if nothing else helps. Evicting small keys leaves holes and frees
// no page, so eviction and compaction work together:
//
//  1. With an eviction policy the data has a ceiling, which works like maxmemory. It leaves a margin
//     of room once the holes are compacted. Holes therefore cost no keys.
//  2. When holes use up half of the margin, compaction runs at its greatest effort.
//  3. Room that eviction or compaction will bring back may be overdrawn. Meanwhile the commands that
//     take memory help to compact, and the more so the deeper the overdraft is.
//  4. A request that would still be refused waits while the node evicts and compacts for it.
//
// The engine lock guards it. Blocks move only between commands, and keys are evicted only outside
// scripts and transactions.
type pressure struct {
	n       *Node
	ceiling int64 // of the data, bytes; 0: none
	wanted  int64 // bytes that the last command was refused; 0: none
	tight   bool  // eviction has fallen behind, and most of the overdraft is used
}

const (
	maxAssist = 256             // steps of compaction that a command contributes at the deepest overdraft
	maxRelief = 2 * time.Second // for which one request may evict and compact
)

func (p *pressure) margin() int64 { return p.n.headroom.guard.Limits().Everyday() / 4 }

// maxOverdraft ends before the point at which clients are closed and replicas give up.
func (p *pressure) maxOverdraft() int64 { return p.margin() * 3 / 2 }

// overdraft returns by how many bytes the room may be exceeded now.
func (p *pressure) overdraft() int64 {
	if p.evicts() && p.n.store.Evictable() {
		return p.maxOverdraft()
	}
	return min(p.holes(), p.maxOverdraft())
}

func (p *pressure) evicts() bool {
	return p.n.memory.evicts && p.n.role.kind == roleMaster && !p.n.loading.Load()
}

// holes returns how many bytes compaction would free, 0 if they are not worth a pass.
func (p *pressure) holes() int64 {
	if holes := p.n.compactor.Expected(p.n.store, time.Now()); holes >= p.margin()/4 {
		return holes
	}
	return 0
}

// excess returns by how many bytes the data exceeds the ceiling.
func (p *pressure) excess() int64 {
	if p.ceiling == 0 || !p.evicts() {
		return 0
	}
	return p.n.store.UsedMemory() - p.ceiling
}

// relieve applies rules 2 and 3 and returns the room that is left then.
func (p *pressure) relieve() (room int64) {
	n := p.n
	if room = n.headroom.guard.Room(); room >= p.margin()/2 {
		return room
	}
	room += n.store.Trim(p.margin() - room)
	if now := time.Now(); room < p.margin()/2 && p.holes() > 0 {
		n.compactor.Hurry(now)
		for steps := min(-room*maxAssist/max(p.maxOverdraft(), 1), maxAssist); steps > 0 && n.compactor.Step(n.store, now); {
			steps--
		}
		n.store.Trim(p.margin() - room)
	}
	return n.headroom.guard.Room()
}

// setCeiling applies rule 1. There is no ceiling if even an empty store would leave no room.
func (p *pressure) setCeiling(room int64) {
	if p.ceiling, p.tight = 0, false; p.evicts() {
		if guard := p.n.headroom.guard; room+p.returning() < p.margin() {
			guard.Fits(p.margin()) // collects garbage, such as a released backlog, which must cost no keys
			room = guard.Room()
		}
		p.tight = room < -p.margin()
		p.ceiling = max(p.n.store.UsedMemory()+room+p.returning()-p.margin(), 0)
	}
}

// returning returns the bytes that are occupied now and come back without eviction.
func (p *pressure) returning() int64 {
	return p.n.store.FragmentedMemory() + p.n.store.SpareMemory() + p.n.uncountedMemory()
}

// beforeCommand applies rule 4 while memory is short or nearly so, because a script cannot evict
// half-way, and before a large transaction.
func (p *pressure) beforeCommand(s *session) {
	if (p.tight || p.n.headroom.short) && p.free(p.margin()) {
		p.n.remeasure()
	}
	if s.multi != nil && s.multi.bytes > largeRequest && s.last.cmd.Name == "exec" {
		p.free(copiesOfRequest * int64(s.multi.bytes))
	}
}

// grant is grantMemory with rule 4, for a request of the current client that has not begun.
func (p *pressure) grant(need int64) bool {
	n := p.n
	if n.grantMemory(need) {
		return true
	}
	freed := p.free(need)
	n.ctx.client.Out = append(n.ctx.client.Out, n.current.afterReply...) // invalidations of evicted keys
	n.current.afterReply = n.current.afterReply[:0]
	if freed { // measuring again could fail, because other loops fill their buffers meanwhile
		n.headroom.guard.MakeWay(need)
	}
	return freed
}

// demand is Guard.Demand for a large unit of a master's stream. The master may have evicted and
// compacted for it, which has left only holes here. The caller does not hold the engine lock.
func (p *pressure) demand(need int64) error {
	n := p.n
	if !n.headroom.guard.Bears(need) {
		began := time.Now()
		n.compactor.inSteps(func() (more bool) {
			return time.Since(began) < maxRelief && !n.headroom.guard.Bears(need) && p.freeSome(1, math.MaxInt64)
		})
	}
	return n.headroom.guard.Demand(need)
}

// retry applies rule 4 to a command that found out by itself that it needs more memory, and has
// changed nothing: it runs the command again. The reply begins at before.
func (p *pressure) retry(x *commands.Ctx, h *handler, before int) {
	for p.wanted > 0 {
		need := p.wanted
		p.wanted = 0
		switch {
		case x != &p.n.ctx.client || p.n.inExec || x.Dirty() > 0:
			return
		case x.CutShort(): // the size of the reply is unknown, and an endless one must not empty the store
			if need *= 2; need > p.n.headroom.guard.Limits().Budget/2 {
				return
			}
		case !bytes.HasPrefix(x.Out[before:], []byte("-OOM ")):
			return
		}
		occupied := p.n.store.ResidentMemory()
		if !p.free(need) || p.n.store.ResidentMemory() >= occupied { // otherwise the same would happen again
			return
		}
		x.Out = x.Out[:before]
		x.Begin(x.Args)
		h.data(x)
	}
}

// free evicts and compacts until need bytes can be granted, and reports whether they can. It evicts
// nothing for a request that would not fit into an empty store, and stops if evicting does not help.
func (p *pressure) free(need int64) bool {
	n := p.n
	missing := func() int64 { return need + p.margin()/8 - n.headroom.guard.Room() - p.overdraft() }
	if n.mu.Yielded() || missing() > n.store.ResidentMemory()+n.store.PendingMemory() {
		return false
	}
	floor := n.store.UsedMemory() - 2*missing() - 4*p.margin()
	for began := time.Now(); missing() > 0; {
		if time.Since(began) > maxRelief || !p.freeSome(missing(), floor) {
			return false
		}
	}
	return true
}

// freeSome takes the cheapest step toward the missing bytes, and returns false if there is none.
// Eviction stops when the data has shrunk to floor.
func (p *pressure) freeSome(missing, floor int64) bool {
	n := p.n
	switch {
	case n.store.Reclaim(tidySlice), n.store.Trim(missing) > 0:
	case n.headroom.releaseRetention(n.stream.Backlog()):
		n.headroom.guard.Fits(n.headroom.guard.Room() + missing) // collects it
	case n.store.PendingMemory() >= p.margin()/4 && n.store.ReleaseRetained():
	case p.holes() < missing+p.margin()/2 && n.store.UsedMemory() > floor && p.evictSome():
	case p.holes() >= missing:
		now := time.Now()
		n.compactor.Hurry(now)
		n.compactor.Step(n.store, now)
	default:
		return false
	}
	return true
}

// evictSome evicts a few small keys or a large one, and reports whether there were any.
func (p *pressure) evictSome() (evicted bool) {
	const enough = 64 << 10
	n := p.n
	if !p.evicts() || n.evictionPaused() {
		return false
	}
	for goal := n.store.UsedMemory() - enough; n.store.UsedMemory() > goal && !n.store.Reclaim(tidySlice) && n.store.Evict(); {
		n.unit.Cut() // retry runs inside the unit of its command
		evicted = true
	}
	return evicted
}
