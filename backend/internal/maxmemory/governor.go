package maxmemory

import (
	"runtime/metrics"

	"holdfast/backend/internal/commands"
	"holdfast/backend/internal/engine"
	"holdfast/backend/internal/memory"
	"holdfast/backend/internal/script"
	"holdfast/backend/internal/store/types"
)

// Deps is what a Governor needs from its node.
type Deps struct {
	*engine.State
	Scripts      *script.Engine
	TableBytes   func() int64      // returns the memory of the tables of tracked, watched and awaited keys, and of channels
	EvictReaders func(bytes int64) // disconnects clients with unsent replies of that total size
	EvictLater   func()            // has the node call MakeRoom again soon, because it ran out of time
}

// Governor keeps a node's memory within its limits. The engine lock guards it, except for Guard,
// and callers hold that lock unless a method says otherwise. For an ordinary request, the node only
// reads fields; it calls a method if they show a need.
type Governor struct {
	Deps
	Guard     *memory.Guard // measures what the machine leaves to the process
	Compactor Compactor

	// The node calls Remeasure when one of these limits is exceeded.
	dataLimit    int64 // bytes of data and replication backlog
	pagesLimit   int64 // bytes of the store's pages, including fragmentation and free pages
	ClientsLimit int64 // bytes that clients use

	Allowance commands.Memory // memory that commands may reserve before the next measurement
	Wanted    int64           // size in bytes of the reservation that the last command was denied, or 0; see Retry
	Short     bool            // the machine's memory is used up, so commands that allocate are refused
	Full      bool            // maxmemory is exceeded, and eviction could not make room before the current command

	OverLimit   Excess // for how long maxmemory has been exceeded
	AtStart     int64  // bytes in use before there was any data
	RigidTables bool   // DEBUG DICT-RESIZING 0: hash tables grow only when they must

	limit    int64 // maxmemory in bytes; 0 means none
	evicts   bool  // maxmemory-policy is not noeviction
	ceiling  int64 // data size in bytes above which keys are evicted; 0 means none
	tight    bool  // eviction has fallen behind: memory use exceeds the budget by more than margin()
	backlog  int64 // size of the replication backlog at the last measurement, in bytes
	oomScore memory.Score

	denied    bool // a request was denied memory, and its error has not been counted yet
	shortages [causes]shortage
}

const (
	// TidySlice is the number of elements that lazy freeing releases, or of hash buckets that rehashing
	// moves, between two checks of the time or the memory.
	TidySlice = 128
	// LargeBuffer is a size in bytes. When memory is low, releasing this much is worth a garbage collection.
	LargeBuffer = 1 << 20
)

// Init prepares the governor. It performs no I/O.
func (g *Governor) Init(deps Deps) {
	g.Deps = deps
	g.Compactor.init(deps.State)
	g.Allowance.Ask = func(bytes int64) (refusal string) {
		if g.Grant(bytes) {
			return ""
		}
		g.Wanted = bytes
		return g.Refusal(bytes)
	}
	g.Scripts.Memory = func(bytes int64) bool {
		fits := g.measure(bytes)
		if !fits {
			g.denied = true
			g.Guard.Dropped() // the script will be aborted, so its memory can be garbage collected
		}
		return fits
	}
}

// Watch begins to watch the memory of this process. The node calls it once, before it has any data.
func (g *Governor) Watch() {
	g.AtStart = heapBytes() - g.Stream.Backlog().Memory()
	system := memory.OpenSystem("/")
	system.Mapped = types.Mapped
	g.Guard = memory.NewGuard(system, types.Occupied)
	if g.Config().BackupURL != "" { // the append-only file may be replayed before the first Tick
		g.boundRetention()
	}
}

// Tick runs every second, without the engine lock. It rereads the system's memory limits, which
// depend on what other processes use. It also returns free pages and the memory of large replies to the system.
func (g *Governor) Tick() {
	g.Compactor.decay()
	g.Stream.Backlog().Decay()
	guard := g.Guard
	guard.Refresh()
	g.Mu.Lock()
	ending, held := g.Stopped, g.Overhead()
	if !ending {
		held += g.Store.ActiveMemory() // the store's pages count too, because deleting a lot of data also leaves garbage on the Go heap
		g.Remeasure()
	}
	g.Mu.Unlock()
	if !ending {
		guard.Tidy(held)
	}
}

// Used returns used_memory in bytes.
func (g *Governor) Used() int64 {
	return g.Store.UsedMemory() + g.Store.PendingMemory() + g.Overhead()
}

// Overhead returns the bytes used for everything but keys and values: the memory at startup, clients and
// their tables, the replication backlog and cached scripts.
func (g *Governor) Overhead() int64 {
	scripts := g.Scripts.Stats()
	return g.AtStart + g.ForClients() + g.Stream.Backlog().Memory() + int64(scripts.Bytes+scripts.FunctionBytes)
}

// ForClients returns the bytes used for clients: their own memory and the tables that they share.
func (g *Governor) ForClients() int64 { return g.ClientMemory.Load() + g.TableBytes() }

// Uncounted returns the bytes that do not count toward maxmemory: deleted values that are about
// to be freed, and the extra backlog kept for slow replicas. Evicting keys would only enlarge that
// backlog, because evictions are replicated too.
func (g *Governor) Uncounted() int64 {
	log := g.Stream.Backlog()
	return max(log.Memory()-int64(log.Size()), 0) + g.Store.PendingMemory()
}

// heapBytes returns the size of the objects in Go's heap. It does not stop the world for that.
func heapBytes() int64 {
	sample := []metrics.Sample{{Name: "/memory/classes/heap/objects:bytes"}}
	metrics.Read(sample)
	if sample[0].Value.Kind() != metrics.KindUint64 {
		return 0
	}
	return int64(sample[0].Value.Uint64())
}
