package backend

import (
	"fmt"
	"strings"

	"holdfast/backend/dense"
	"holdfast/backend/internal/commands"
	"holdfast/backend/internal/store/types"
)

var memoryRows = []row{
	{"memory|doctor", func(s *session, x *commands.Ctx) { x.Out = appendText(x, s.node.diagnose()) }},
	{"memory|malloc-stats", func(s *session, x *commands.Ctx) { x.Out = appendText(x, s.node.allocatorText()) }},
	{"memory|purge", func(s *session, x *commands.Ctx) { s.node.memory.Compactor.Purge(); x.OK() }},
	{"memory|stats", memoryStats},
	{"memory|usage", memoryUsage},
}

// maxSamples bounds the time of MEMORY USAGE, which cannot be interrupted. More samples would hardly change its estimate.
const maxSamples = 1 << 23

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
	if samples == 0 || samples > maxSamples {
		samples = maxSamples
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
	return n.infoStats.Load().memory.Diagnose(n.clients.all.Len())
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

// tableBytes returns the memory of the tables that clients share. Each client's own entries count as that client's
// memory (session.countName).
func (n *Node) tableBytes() int64 {
	return int64(n.tracker.table.Bytes() + n.hub.Bytes() + n.watchers.Bytes() + n.blocking.Bytes())
}

// makeRoomFor evicts keys before a command, if memory is limited or low.
func (n *Node) makeRoomFor(s *session, x *commands.Ctx) {
	if !n.memory.Limited() && !n.memory.Short || n.Mu.Yielded() {
		return
	}
	var execNeeds int64
	if s.multi != nil && s.multi.bytes > largeRequest && s.last.cmd.Name == "exec" {
		execNeeds = copiesOfRequest * int64(s.multi.bytes)
	}
	n.memory.BeforeCommand(execNeeds)
	if s.replyMode == replyOn {
		n.current.sendPushes(x)
	}
}

// reserve reserves the given number of bytes for the session's request before it starts, and reports whether
// it succeeded. It evicts and compacts if necessary.
func (s *session) reserve(need int64) bool {
	n := s.node
	if n.memory.Grant(need) {
		return true
	}
	freed := n.memory.Force(need)
	n.current.sendPushes(&n.ctx.client)
	return freed
}

// sendPushes puts the invalidations for evicted keys (CLIENT TRACKING) before the reply to the next command.
func (c *current) sendPushes(x *commands.Ctx) {
	x.Out = append(x.Out, c.afterReply...)
	c.afterReply = dense.Reuse(c.afterReply)
}
