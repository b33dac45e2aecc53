package backend

import (
	"fmt"

	"holdfast/backend/internal/commands"
	"holdfast/backend/internal/info"
	"holdfast/backend/internal/memory"
	"holdfast/backend/internal/types"
)

// headroom is the memory that the machine leaves the node to grow. maxmemory limits the data only.
// headroom keeps the kernel from killing the process, whatever takes the memory:
//
//  1. A request that needs much more memory than its own size asks first (affords). It is refused
//     if there is not enough.
//  2. Memory that grows in small steps is measured each time it has grown by an eighth of the
//     remaining room. When no room is left, commands that take more memory are refused, unless
//     eviction or compaction makes room (pressure).
//  3. Between two measurements it costs only a comparison.
//
// The engine lock guards all but guard.
type headroom struct {
	guard      *memory.Guard
	memory     commands.Memory // how much can be granted before the next measurement
	dataLimit  int64           // size of the data at which memory is measured again
	pagesLimit int64           // the same for its pages, which also grow when new values do not fit the holes of old ones
	clients    int64           // size of the clients' memory at which it is measured again
	backlog    int64           // size of the backlog at the last measurement
	short      bool            // no room is left
}

// watchMemory begins to watch the memory of this process.
func (n *Node) watchMemory() {
	n.pressure.n, n.compactor.n = n, n
	system := memory.OpenSystem("/")
	system.Mapped = types.Mapped
	n.headroom.guard = memory.NewGuard(system, types.Occupied)
	n.headroom.memory.Ask = func(bytes int64) (refusal string) {
		if n.grantMemory(bytes) {
			return ""
		}
		n.pressure.wanted = bytes
		return n.headroom.refusal(bytes)
	}
	n.scripts.Memory = func(bytes int64) bool {
		fits := n.measureMemory(bytes)
		if !fits {
			n.headroom.guard.Dropped() // the script ends, and its memory becomes garbage
		}
		return fits
	}
	for _, x := range n.allContexts() {
		if x != &n.ctx.replay { // a replica has to do what its master has done
			x.Memory = &n.headroom.memory
		}
	}
}

// grantMemory reports whether a request may take so many bytes.
func (n *Node) grantMemory(bytes int64) bool {
	n.headroom.memory.Ample -= bytes
	return n.headroom.memory.Ample >= 0 || n.measureMemory(bytes)
}

// measureMemory is affords for memory that nobody has counted since the last measurement.
func (n *Node) measureMemory(bytes int64) bool {
	h := &n.headroom
	h.memory.Ample = 0
	for !h.guard.Fits(bytes - n.pressure.overdraft()) {
		if !n.reclaim(bytes) && !h.yieldRetention(n.stream.Backlog(), bytes) {
			return false
		}
	}
	h.memory.Ample = max(h.guard.Room()-bytes, 0) / 2
	return true
}

// reclaim frees about so many bytes of deleted values that still wait for it. It returns false if
// there are none.
func (n *Node) reclaim(bytes int64) (freed bool) {
	before := types.Occupied()
	for more := true; more && before-types.Occupied() < bytes; {
		more = n.store.Reclaim(tidySlice)
	}
	return types.Occupied() < before
}

// refusal returns the error for a request that may not take so many bytes.
func (h *headroom) refusal(bytes int64) string {
	return fmt.Sprintf("OOM this needs %s of memory, which the node does not have: it may use %s in all",
		info.Human(bytes), info.Human(h.guard.Limits().Most))
}

// remeasure measures how much room is left. It is called every second, and when the data, or the memory
// that clients take, has grown as much as it may between two measurements. It may move blocks, so it
// must not run inside a command.
func (n *Node) remeasure() {
	h := &n.headroom
	room, limits := n.pressure.relieve(), h.guard.Limits()
	if n.role.managed {
		h.boundRetention(n.stream.Backlog(), n.cfg().ReplBacklogMaxSize)
	}
	if room < 0 && (h.guard.Fits(0) || n.reclaim(-room)) { // the missing memory was garbage
		room = h.guard.Room()
	}
	if room < 0 { // a replica must go on, or its master could not serve
		n.stream.Backlog().Shrink(uint64(limits.Everyday()))
	}
	if most := limits.Everyday() / 2; room < -most {
		n.evictReaders(-room - most)
	}
	n.pressure.setCeiling(room)
	usable := room + n.pressure.overdraft()
	if short := usable < 0 || h.short && usable < limits.Everyday()/8; short != h.short { // with a margin, so that the state does not flip at every turn
		h.short = short
		n.refreshFlags()
		n.logShort(limits)
	}
	step := max(room/8, 1<<20)
	h.guard.MakeWay(step)
	h.pagesLimit = n.store.ActiveMemory() + step
	h.memory.Ample, h.dataLimit, h.clients = max(room, 0)/2, n.store.UsedMemory()+step, n.memory.clients.Load()+step
}

// staysShort measures again before a command is refused, because something may have been deleted.
func (n *Node) staysShort() bool {
	n.store.Reclaim(tidySlice)
	if n.headroom.guard.Room() > 0 {
		n.remeasure()
	}
	return n.headroom.short
}

// exhausted returns why not even the commands of a master or a file can be executed, nil if they
// can.
func (h *headroom) exhausted() error {
	if !h.short {
		return nil
	}
	return h.guard.Demand(0)
}

func (n *Node) logShort(limits memory.Limits) {
	if n.headroom.short {
		n.log.Warn("Memory is short: commands that take more are refused with -OOM. Delete keys, or give the node more",
			"limit", info.Human(limits.Most), "set-by", limits.Source, "left-by-others", info.Human(limits.Budget), "data", info.Human(n.store.UsedMemory()))
		return
	}
	n.log.Info("Memory is no longer short")
}

const shortText = "OOM command not allowed: the node has used up the memory that the machine leaves it."

// refreshMemory runs every second. It reads the limits again, which may change as other processes do,
// and returns the memory of large replies to the system.
func (n *Node) refreshMemory() {
	guard := n.headroom.guard
	guard.Refresh()
	n.mu.Lock()
	ending, held := n.shutdown.stopped, n.overhead()
	if !ending {
		held += n.store.ActiveMemory() // deleting much data leaves garbage, too
		n.remeasure()
	}
	n.mu.Unlock()
	if !ending {
		guard.Tidy(held)
	}
}
