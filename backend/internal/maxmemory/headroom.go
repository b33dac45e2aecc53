package maxmemory

import (
	"fmt"
	"time"

	"holdfast/backend/internal/info"
	"holdfast/backend/internal/store/types"
)

// While maxmemory limits only the data, the headroom covers all uses of memory, so that the kernel does not
// kill the process:
//
//  1. A request that needs much more memory than its own size reserves it first (Grant). It is
//     refused if there is not enough.
//  2. For memory that grows in small steps, the free memory is measured again each time an eighth of it
//     has been used. When none is left, commands that take more memory are refused, unless eviction or
//     defragmentation makes room (pressure.go).
//  3. Between two measurements, the check only compares memory use with a stored threshold.

// Grant reports whether a request may take the given number of bytes.
func (g *Governor) Grant(bytes int64) bool {
	g.Allowance.Ample -= bytes
	return g.Allowance.Ample >= 0 || g.measure(bytes)
}

// measure is the slow path of Grant: it measures the available memory, and frees some if
// necessary.
func (g *Governor) measure(bytes int64) bool {
	g.Allowance.Ample = 0
	for !g.Guard.Fits(bytes - g.overdraft()) {
		if !g.reclaim(bytes) && !g.yieldRetention(bytes) {
			return false
		}
	}
	g.Allowance.Ample = max(g.Guard.Room()-bytes, 0) / 2
	return true
}

// reclaim frees about the given number of bytes of free pages and of the lazy-free queue. It reports whether it freed any.
func (g *Governor) reclaim(bytes int64) (freed bool) {
	before := types.Occupied()
	for more := true; more && before-types.Occupied() < bytes; {
		more = g.Store.Reclaim(TidySlice)
		more = g.Store.Trim(bytes-(before-types.Occupied())) > 0 || more
	}
	return types.Occupied() < before
}

// Refusal returns the error for a request that may not take the given number of bytes.
func (g *Governor) Refusal(bytes int64) string {
	g.denied = true
	return fmt.Sprintf("OOM this needs %s of memory, which the node does not have: it may use %s in all",
		info.Human(bytes), info.Human(g.Guard.Limits().Most))
}

// Remeasure measures how much more memory the process may use. It is called every second, and when the
// data, the backlog or the clients' memory has grown past the threshold set by the previous call. It may defragment
// the store, which moves values, so it must not run inside a command.
func (g *Governor) Remeasure() {
	room, limits := g.relieve(), g.Guard.Limits()
	if g.Role.Managed || g.Config().BackupURL != "" {
		g.boundRetention()
	}
	if room < 0 {
		room = g.recoverRoom(room)
	}
	if room < 0 { // shrink the backlog so that a replica can keep replicating; otherwise its master's writes would block
		g.Stream.Backlog().Shrink(uint64(limits.Everyday()))
	}
	if most := limits.Everyday() / 2; room < -most {
		g.EvictReaders(-room - most)
	}
	g.setCeiling(room)
	usable := room + g.overdraft()
	if short := usable < 0 || g.Short && usable < limits.Everyday()/8; short != g.Short { // the low-memory state ends only once a margin is free, so that it does not flap
		g.Short = short
		g.RefreshFlags()
		g.noteLimits(time.Now())
	}
	step := max(room/8, 1<<20)
	g.Guard.MakeWay(step)
	g.dataLimit, g.pagesLimit = g.written()+step, g.Store.ResidentMemory()+step
	g.Allowance.Ample, g.ClientsLimit = max(room, 0)/2, g.ClientMemory.Load()+step
}

// recoverRoom collects garbage and frees deleted values while the room is negative, and returns the room afterwards.
func (g *Governor) recoverRoom(room int64) int64 {
	if !g.Short && room+g.overdraft() < 0 {
		g.Guard.Dropped() // lifts the collector's rate limit, so that garbage does not start the refusals
	}
	if !g.Guard.Fits(0) {
		g.reclaim(-room)
	}
	return g.Guard.Room()
}

// Outgrown reports whether commands have taken so much memory that Remeasure is due.
func (g *Governor) Outgrown() bool {
	return g.written() > g.dataLimit || g.Store.ResidentMemory() > g.pagesLimit
}

// written returns the bytes that writes occupy. While the disk or a replica is slow, the backlog grows with each
// write, even if the data does not.
func (g *Governor) written() int64 { return g.Store.UsedMemory() + g.Stream.Backlog().Memory() }

// StaysShort reports whether the node is still out of memory. It checks again before a command is
// refused, because keys may have been deleted since the last measurement.
func (g *Governor) StaysShort() bool {
	g.Store.Reclaim(TidySlice)
	if g.Guard.Room() > 0 {
		g.Remeasure()
	}
	return g.Short
}

// Exhausted returns an error if memory is too low even to replay commands from the master or the AOF.
func (g *Governor) Exhausted() error {
	if !g.Short {
		return nil
	}
	return g.Guard.Demand(0)
}

// ShortText is the error for a command that is refused while Governor.Short is set.
const ShortText = "OOM command not allowed: the node has used up the memory that the machine leaves it."

// In a group, the replication backlog grows beyond repl-backlog-size to keep what lagging replicas
// need (repl.Backlog.Retain), and on any node to keep what the backup lacks. It may use only memory
// that nothing else needs: a full resync or a gap is better than a refused write or an evicted key.

// boundRetention limits how far the replication backlog may grow for lagging replicas. The limit is
// the smallest of repl-backlog-max-size, a quarter of the process's memory budget, and slightly more than
// what fits in free memory.
func (g *Governor) boundRetention() {
	log, most := g.Stream.Backlog(), g.Config().ReplBacklogMaxSize
	if !g.Guard.Fits(0) {
		g.releaseRetention()
		return
	}
	// guard.Room underestimates the free memory, because it counts uncollected garbage as used. So
	// allow the replication backlog to grow by slightly more than guard.Room until the next
	// measurement.
	limits := g.Guard.Limits()
	fits := log.Memory() + max(g.Guard.Room(), 0) + limits.Everyday()/4
	log.BoundRetention(uint64(min(most, limits.Budget/4, fits)))
	g.Feeds.DropLaggingStandby()
	if g.backlog-log.Memory() > LargeBuffer {
		g.Guard.Dropped()
	}
	g.backlog = log.Memory()
}

// yieldRetention frees the extra replication backlog that is kept for lagging replicas, if that makes
// room for a request of the given size. It reports whether it freed anything.
func (g *Governor) yieldRetention(bytes int64) bool {
	return bytes <= g.Guard.Room()+g.Stream.Backlog().Memory() && g.releaseRetention()
}

func (g *Governor) releaseRetention() bool {
	released := g.Stream.Backlog().BoundRetention(0)
	g.Feeds.DropLaggingStandby()
	if released {
		g.Guard.Dropped()
	}
	return released
}

// FitsCopy reports whether there is enough memory to load a data set that takes the given number of
// bytes on the master. It needs no lock.
func (g *Governor) FitsCopy(size int64) bool { return g.Guard.Bears(size + size/8) }
