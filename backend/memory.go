package backend

import (
	"errors"
	"fmt"
	"runtime/metrics"
	"strings"

	"holdfast/backend/internal/commands"
	"holdfast/backend/internal/memory"
	"holdfast/backend/internal/role"
	"holdfast/backend/internal/types"
	"holdfast/conf"
)

// This file counts a node's memory, for maxmemory and INFO. The data is in the store's arena, which
// counts every byte. The memory that clients take is counted as it changes. The rest (code, tables,
// caches of Go's heap) is measured once, at the start. So the sum changes only when something was
// added or freed, and not with the garbage collector.

// memoryState tracks the node's memory usage and limit. The engine lock guards all fields except the
// atomic ones and evictMore.
type memoryState struct {
	limit     int64     // maxmemory in bytes; 0 means none
	evicts    bool      // maxmemory-policy is not noeviction
	full      bool      // eviction could not make room before the current command
	overLimit overLimit // for how long maxmemory has been exceeded
	atStart   int64     // bytes in use before there was any data
	oomScore  memory.Score
	evictMore chan struct{} // asks the cron goroutine to continue evicting keys when a command ran out of time to do so

}

// usedMemory returns used_memory in bytes. The engine lock is held.
func (n *Node) usedMemory() int64 {
	return n.Store.UsedMemory() + n.Store.PendingMemory() + n.overhead()
}

// overhead returns the bytes used for everything but keys and values: the memory at startup, clients,
// the replication backlog and cached scripts. The caller holds the engine lock.
func (n *Node) overhead() int64 {
	return n.memory.atStart + n.ClientMemory.Load() + n.Stream.Backlog().Memory() + n.scripts.cacheSize()
}

// uncountedMemory returns the bytes that do not count toward maxmemory: deleted values that are about
// to be freed, and the extra backlog kept for slow replicas. Evicting keys would only enlarge that
// backlog, because evictions are replicated too.
func (n *Node) uncountedMemory() int64 {
	log := n.Stream.Backlog()
	return max(log.Memory()-int64(log.Size()), 0) + n.Store.PendingMemory()
}

// cacheSize returns the size of the cached scripts and functions in bytes.
func (r *scriptRunner) cacheSize() int64 {
	s := r.Stats()
	return int64(s.Bytes + s.FunctionBytes)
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

var memoryRows = []row{
	{"memory|doctor", func(s *session, x *commands.Ctx) { x.Out = appendText(x, s.node.diagnose()) }},
	{"memory|malloc-stats", func(s *session, x *commands.Ctx) { x.Out = appendText(x, s.node.allocatorText()) }},
	{"memory|purge", func(s *session, x *commands.Ctx) { s.node.compactor.purge(); x.OK() }},
	{"memory|stats", memoryStats},
	{"memory|usage", memoryUsage},
}

func memoryUsage(_ *session, x *commands.Ctx) {
	samples := 5
	for i := 3; i < len(x.Args); i += 2 {
		if !equalFold(string(x.Args[i]), "samples") || i+1 == len(x.Args) {
			x.Err(errSyntax)
			return
		}
		n, ok := types.ParseInt(x.Args[i+1])
		if !ok {
			x.Err(errNotInt)
			return
		}
		if n < 0 {
			x.Err(errSyntax)
			return
		}
		samples = int(n)
	}
	bytes, ok := x.DB.MemoryUsage(x.Args[2], samples)
	if !ok {
		x.Null()
		return
	}
	x.Int(int64(bytes))
}

func memoryStats(s *session, x *commands.Ctx) {
	n := s.node
	n.collectStats()
	f := n.infoStats.Load()
	f.memory.ReplyStats(x, f.keyspace, func(db int) (keys, expires int) { return n.Store.DB(db).Overhead() })
}

func (n *Node) diagnose() string {
	n.collectStats()
	return n.infoStats.Load().memory.Diagnose(len(n.clients.all))
}

// allocatorText returns the reply to MEMORY MALLOC-STATS: the totals of the store's allocator and a
// table of its size classes.
func (n *Node) allocatorText() string {
	var b strings.Builder
	fmt.Fprintf(&b, "allocated: %d\nactive: %d\nresident: %d\n\n%8s %8s %10s %10s\n",
		n.Store.UsedMemory(), n.Store.ActiveMemory(), n.Store.ResidentMemory(), "size", "slabs", "blocks", "used")
	n.Store.MemoryClasses(func(size, slabs, blocks, used int) {
		fmt.Fprintf(&b, "%8d %8d %10d %10d\n", size, slabs, blocks, used)
	})
	return b.String()
}

// applyScore sets the process's oom_score_adj, which guides the kernel's OOM killer, to the value
// configured for the given role (Redis: server.c, setOOMScoreAdj). The engine lock is held.
func (n *Node) applyScore(cfg *conf.NodeConfig, as role.Kind) error {
	if cfg.OOMScoreAdj == "no" {
		return n.memory.oomScore.Restore()
	}
	score := cfg.OOMScores[0]
	if as != role.Master {
		score = cfg.OOMScores[1]
	}
	return n.memory.oomScore.Set(score, cfg.OOMScoreAdj != "absolute")
}

var errScore = errors.New("Failed to set current oom_score_adj. Check server logs.")

// changeScore updates oom_score_adj for CONFIG SET. On failure it restores the previous value and
// returns the error for the client.
func (n *Node) changeScore(next *conf.NodeConfig) error {
	err := n.applyScore(next, n.Role.Kind)
	if err == nil {
		return nil
	}
	n.Log.Warn("Unable to write oom_score_adj: " + err.Error())
	_ = n.applyScore(n.Config(), n.Role.Kind) // restores the former score
	return &conf.SetError{Name: "oom-score-adj", Err: errScore}
}

// scoreRole sets the process's oom_score_adj for the role that the node is about to take.
func (n *Node) scoreRole(next role.Kind) {
	if next != n.Role.Kind || !n.memory.oomScore.Changed() {
		if err := n.applyScore(n.Config(), next); err != nil {
			n.Log.Warn("Unable to write oom_score_adj: " + err.Error())
		}
	}
}
