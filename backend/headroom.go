package backend

import (
	"fmt"

	"holdfast/backend/internal/commands"
	"holdfast/backend/internal/info"
	"holdfast/backend/internal/memory"
	"holdfast/backend/internal/repl"
	"holdfast/backend/internal/types"
)

// headroom tracks how much more memory the process can use. While maxmemory limits only the data,
// headroom covers all uses of memory, so that the kernel does not kill the process:
//
//  1. A request that needs much more memory than its own size reserves it first (grantMemory). It is
//     refused if there is not enough.
//  2. For memory that grows in small steps, the free memory is measured again each time an eighth of it
//     has been used. When none is left, commands that take more memory are refused, unless eviction or
//     defragmentation makes room (see the pressure type).
//  3. Between two measurements, the check only compares memory use with a stored threshold.
//
// The engine lock protects all fields except headroom.guard.
type headroom struct {
	guard      *memory.Guard
	memory     commands.Memory // memory that commands may reserve before the next measurement
	dataLimit  int64           // free memory is measured again when the data exceeds this many bytes
	pagesLimit int64           // free memory is measured again when the store's allocated pages, including fragmentation, exceed this many bytes
	clients    int64           // free memory is measured again when the clients use more than this many bytes
	backlog    int64           // size of the replication backlog at the last measurement, in bytes
	short      bool            // memory is used up, so commands that allocate are refused
}

// watchMemory begins to watch the memory of this process.
func (n *Node) watchMemory() {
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
			n.headroom.guard.Dropped() // the script will be aborted, so tell the guard that its memory can be garbage collected
		}
		return fits
	}
	for _, x := range n.allContexts() {
		if x != &n.ctx.replay { // replayed commands get no memory limit, because a replica must apply every write of its master
			x.Memory = &n.headroom.memory
		}
	}
}

// grantMemory reports whether a request may take the given number of bytes.
func (n *Node) grantMemory(bytes int64) bool {
	n.headroom.memory.Ample -= bytes
	return n.headroom.memory.Ample >= 0 || n.measureMemory(bytes)
}

// measureMemory is the slow path of grantMemory: it measures the available memory, and frees some if
// necessary.
func (n *Node) measureMemory(bytes int64) bool {
	h := &n.headroom
	h.memory.Ample = 0
	for !h.guard.Fits(bytes - n.pressure.overdraft()) {
		if !n.reclaim(bytes) && !h.yieldRetention(n.Stream.Backlog(), bytes) {
			return false
		}
	}
	h.memory.Ample = max(h.guard.Room()-bytes, 0) / 2
	return true
}

// reclaim frees about the given number of bytes from the lazy-free queue. It reports whether it freed any.
func (n *Node) reclaim(bytes int64) (freed bool) {
	before := types.Occupied()
	for more := true; more && before-types.Occupied() < bytes; {
		more = n.Store.Reclaim(tidySlice)
	}
	return types.Occupied() < before
}

// refusal returns the error for a request that may not take the given number of bytes.
func (h *headroom) refusal(bytes int64) string {
	return fmt.Sprintf("OOM this needs %s of memory, which the node does not have: it may use %s in all",
		info.Human(bytes), info.Human(h.guard.Limits().Most))
}

// remeasure measures how much more memory the process may use. It is called every second, and when the
// data or the clients' memory has grown past the threshold set by the previous call. It may defragment
// the store, which moves values, so it must not run inside a command.
func (n *Node) remeasure() {
	h := &n.headroom
	room, limits := n.pressure.relieve(), h.guard.Limits()
	if n.Role.Managed {
		h.boundRetention(n.Stream.Backlog(), n.Config().ReplBacklogMaxSize)
	}
	if room < 0 && (h.guard.Fits(0) || n.reclaim(-room)) { // garbage collection or lazy freeing has recovered memory
		room = h.guard.Room()
	}
	if room < 0 { // shrink the backlog so that a replica can keep replicating; otherwise its master's writes would block
		n.Stream.Backlog().Shrink(uint64(limits.Everyday()))
	}
	if most := limits.Everyday() / 2; room < -most {
		n.clients.evictReaders(-room - most)
	}
	n.pressure.setCeiling(room)
	usable := room + n.pressure.overdraft()
	if short := usable < 0 || h.short && usable < limits.Everyday()/8; short != h.short { // the low-memory state ends only once a margin is free, so that it does not flap
		h.short = short
		n.refreshFlags()
		n.logShort(limits)
	}
	step := max(room/8, 1<<20)
	h.guard.MakeWay(step)
	h.pagesLimit = n.Store.ActiveMemory() + step
	h.memory.Ample, h.dataLimit, h.clients = max(room, 0)/2, n.Store.UsedMemory()+step, n.ClientMemory.Load()+step
}

// staysShort reports whether the node is still out of memory. It checks again before a command is
// refused, because keys may have been deleted since the last measurement.
func (n *Node) staysShort() bool {
	n.Store.Reclaim(tidySlice)
	if n.headroom.guard.Room() > 0 {
		n.remeasure()
	}
	return n.headroom.short
}

// exhausted returns an error if memory is too low even to replay commands from the master or the AOF.
func (h *headroom) exhausted() error {
	if !h.short {
		return nil
	}
	return h.guard.Demand(0)
}

func (n *Node) logShort(limits memory.Limits) {
	if n.headroom.short {
		n.Log.Warn("Low memory: commands that allocate are refused with -OOM. Delete keys or give the node more memory",
			"limit", info.Human(limits.Most), "set-by", limits.Source, "left-by-others", info.Human(limits.Budget), "data", info.Human(n.Store.UsedMemory()))
		return
	}
	n.Log.Info("Memory is no longer low: the node has stopped refusing commands for lack of system memory")
}

const shortText = "OOM command not allowed: the node has used up the memory that the machine leaves it."

// refreshMemory runs every second. It rereads the system's memory limits, which depend on what other
// processes use, and returns the memory of large replies to the operating system.
func (n *Node) refreshMemory() {
	guard := n.headroom.guard
	guard.Refresh()
	n.Mu.Lock()
	ending, held := n.Stopped, n.overhead()
	if !ending {
		held += n.Store.ActiveMemory() // the store's pages count too, because deleting a lot of data also leaves garbage on the Go heap
		n.remeasure()
	}
	n.Mu.Unlock()
	if !ending {
		guard.Tidy(held)
	}
}

// In a group, the replication backlog grows beyond repl-backlog-size to keep what lagging replicas
// need (repl.Backlog.Retain). It may use only memory that nothing else needs: a full resync of a
// replica is better than a refused write or an evicted key.

// boundRetention limits how far the replication backlog may grow for lagging replicas. The limit is
// the smallest of the given size (repl-backlog-max-size), a quarter of the process's memory budget,
// and slightly more than what fits in free memory.
func (h *headroom) boundRetention(log *repl.Backlog, most int64) {
	if !h.guard.Fits(0) {
		h.releaseRetention(log)
		return
	}
	// guard.Room underestimates the free memory, because it counts uncollected garbage as used. So
	// allow the replication backlog to grow by slightly more than guard.Room until the next
	// measurement.
	limits := h.guard.Limits()
	fits := log.Memory() + max(h.guard.Room(), 0) + limits.Everyday()/4
	log.BoundRetention(uint64(min(most, limits.Budget/4, fits)))
	if h.backlog-log.Memory() > largeReply {
		h.guard.Dropped()
	}
	h.backlog = log.Memory()
}

// yieldRetention frees the extra replication backlog that is kept for lagging replicas, if that makes
// room for a request of the given size. It reports whether it freed anything.
func (h *headroom) yieldRetention(log *repl.Backlog, bytes int64) bool {
	return bytes <= h.guard.Room()+log.Memory() && h.releaseRetention(log)
}

func (h *headroom) releaseRetention(log *repl.Backlog) bool {
	released := log.BoundRetention(0)
	if released {
		h.guard.Dropped()
	}
	return released
}
